package kafka

import (
	"context"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

func init() {
	register(api{
		key: kmsg.AlterReplicaLogDirs, name: "AlterReplicaLogDirs", min: 1, max: 2, flexible: 2, bytesMax: 2 << 20,
		rights: rights{check: mayAlterLogDirs, note: "alter placement"},
		start:  small(alterLogDirs),
	})
}

// alterLogDirs answers a plan of kafka-reassign-partitions that names directories. A node has one, so a replica is
// either there already or cannot get there.
func alterLogDirs(
	_ context.Context, l *listener, req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse,
) {
	v, own := l.backend.View(), filepath.Clean(l.backend.Storage().Dir)
	answerLogDirs(req, resp, func(dir string, topic string, index int32) int16 {
		var p *metadata.Partition
		if t := v.Image.TopicByKafkaName(topic); t != nil {
			p = v.Image.Partition(model.Partition{Topic: t.ID, Index: index})
		}
		switch {
		case filepath.Clean(dir) != own:
			return kerr.LogDirNotFound.Code
		case p == nil:
			return kerr.UnknownTopicOrPartition.Code
		case !model.HasNode(p.Replicas, v.Self):
			return kerr.ReplicaNotAvailable.Code // The tool asks again until the move has begun.
		}
		return 0
	})
}

func answerLogDirs(
	req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse,
	code func(dir, topic string, index int32) int16,
) {
	for _, dir := range req.Dirs {
		for _, t := range dir.Topics {
			out := kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.Topic}
			for _, index := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{
					Partition: index, ErrorCode: code(dir.Dir, t.Topic, index),
				})
			}
			resp.Topics = append(resp.Topics, out)
		}
	}
}

// mayAlterLogDirs refuses each partition by itself, since the answer has no error of its own and another shape than
// the request.
func mayAlterLogDirs(q *question) *access.Permission {
	needed := mayCluster(access.Alter, access.PlacementPart)
	if q.has(needed) {
		return nil
	}
	resp := q.resp.Addr().Interface().(*kmsg.AlterReplicaLogDirsResponse)
	answerLogDirs(q.asked.(*kmsg.AlterReplicaLogDirsRequest), resp, func(string, string, int32) int16 {
		return kerr.ClusterAuthorizationFailed.Code
	})
	return &needed
}
