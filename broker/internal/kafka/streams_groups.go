package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// StreamsGroups is the part of Groups that serves the groups of Kafka Streams (KIP-1071).
type StreamsGroups interface {
	// StreamsHeartbeat keeps parts of the heartbeat. The response counts only without an error.
	StreamsHeartbeat(h *group.StreamsHeartbeat, done func(group.StreamsHeartbeatResponse, error))
	// DescribeStreamsGroup gives GROUP_NOT_FOUND for groups of other kinds too.
	DescribeStreamsGroup(id group.ID) (group.StreamsDescription, error)
}

// unlistedStreamsKeys are the group settings that Kafka takes, but describes only where they are set.
var unlistedStreamsKeys = []string{
	metadata.KeyStreamsRecoveryLag, metadata.KeyStreamsTaskOffsets,
	"streams.assignor.offload.enable", "streams.num.warmup.replicas",
}

// streamsSettings are the settings in force for a streams group.
func streamsSettings(im *metadata.Image, id string) group.Settings {
	return group.Settings{
		Session:        im.GroupDuration(id, metadata.KeyStreamsSession),
		Heartbeat:      im.GroupDuration(id, metadata.KeyStreamsHeartbeat),
		AssignInterval: new(im.GroupDuration(id, metadata.KeyStreamsAssignment)),
		Streams: group.StreamsSettings{
			AssignorOptions: group.AssignorOptions{
				Standbys: im.GroupNumber(id, metadata.KeyStreamsStandbys),
				Tags:     im.StreamsTags(id),
			},
			InitialDelay:       im.GroupDuration(id, metadata.KeyStreamsInitialDelay),
			TaskOffsetInterval: im.GroupDuration(id, metadata.KeyStreamsTaskOffsets),
			RecoveryLag:        int64(im.GroupNumber(id, metadata.KeyStreamsRecoveryLag)),
		},
	}
}

// convertEach converts a list. Nil stays nil and empty stays empty, since the protocol tells them apart.
func convertEach[From, To any](list []From, one func(From) To) []To {
	if list == nil {
		return nil
	}
	return xslices.Map(list, one)
}

// taskIDs is never nil, which would say that the tasks have not changed.
func taskIDs(tasks group.Tasks) []kmsg.TaskIDs {
	return xslices.Map(tasks.Runs(), func(run group.TaskRun) kmsg.TaskIDs {
		return kmsg.TaskIDs{SubtopologyID: run.Subtopology, Partitions: run.Partitions}
	})
}
