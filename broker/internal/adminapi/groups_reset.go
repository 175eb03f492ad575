package adminapi

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/names"
)

// A reset does what Kafka's tool does with OffsetFetch, ListOffsets and OffsetCommit, and needs their rights.

// mayReset checks the rights to the group, and to the topics that a request names or has planned. It comes before the
// topics are looked up, or the error would tell which of them exist.
func (s groupsService) mayReset(ctx context.Context, r group.Reset, named []string) error {
	v := s.viewer(callerOf(ctx))
	var topics []string
	for _, text := range named {
		given, _, _ := strings.Cut(text, ":")
		topics = append(topics, names.KafkaTopic(given))
	}
	for _, c := range r.Planned {
		topics = append(topics, c.Topic)
	}
	err := v.need(groupResource(string(r.Group)), access.Describe)
	for i := 0; i < len(topics) && err == nil; i++ {
		err = v.need(topicResource(topics[i]), access.Read, access.Describe)
	}
	return s.refuse(v.caller, err)
}

// narrowToVisible has a reset without topics name the committed partitions that the caller sees, and checks the rights
// to them. Left as it is, the reset would also move an offset that is committed after the check.
func (s groupsService) narrowToVisible(ctx context.Context, r *group.Reset) error {
	v := s.viewer(callerOf(ctx))
	if !v.state.Enabled || len(r.Topics) > 0 {
		return nil
	}
	o, err := s.backend.Overview(ctx, r.Group)
	if err != nil {
		return err
	}
	for _, p := range v.visibleOverview(o).Positions {
		if p.Committed == nil || v.im.TopicByKafkaName(p.Topic) == nil {
			continue
		}
		if r.Partitions[p.Topic] == nil {
			r.Topics = append(r.Topics, p.Topic)
		}
		r.Partitions[p.Topic] = append(r.Partitions[p.Topic], p.Partition)
	}
	if len(r.Topics) == 0 {
		r.Planned = []group.Changed{} // No topics would mean all, while an empty plan means none.
	}
	return s.mayReset(ctx, *r, r.Topics)
}

// narrowReset reads the topics of a reset. As in Kafka's tool, TOPIC:0,2 stands for some partitions of a topic. A topic
// that is named several times gets all that is named.
func (s groupsService) narrowReset(r *group.Reset, topics []string) error {
	r.Partitions = map[string][]int32{}
	var whole []string
	for _, text := range topics {
		given, list, hasList := strings.Cut(text, ":")
		t, err := s.topic(given)
		if err != nil {
			return err
		}
		name := t.Name.Kafka()
		if !slices.Contains(r.Topics, name) {
			r.Topics = append(r.Topics, name)
		}
		if !hasList {
			whole = append(whole, name)
			continue
		}
		for word := range strings.SplitSeq(list, ",") {
			index, err := strconv.ParseUint(word, 10, 31)
			if err != nil || int(index) >= len(t.Partitions) {
				expected := fmt.Sprintf("partitions from 0 to %d after the colon, as in %s:0", len(t.Partitions)-1, given)
				return invalid("topics", strconv.Quote(text), expected)
			}
			r.Partitions[name] = append(r.Partitions[name], int32(index))
		}
	}
	for _, name := range whole {
		delete(r.Partitions, name)
	}
	return nil
}

// resetAsPreviewed is ResetOffsets of the backend, but with a preview it sets exactly the offsets of that.
func (s groupsService) resetAsPreviewed(
	ctx context.Context, r group.Reset, previewed []*adminv1.ResetPosition,
) ([]group.Changed, error) {
	if len(previewed) == 0 {
		return s.backend.ResetOffsets(ctx, r)
	}
	isDryRun := r.DryRun
	r.DryRun = true
	changes, err := s.backend.ResetOffsets(ctx, r)
	if err != nil {
		return nil, err
	}
	// Only the new offsets may differ from the preview: the end of a log moves while a person reads.
	isSameStart := func(now, then *adminv1.ResetPosition) bool {
		isSamePartition := now.GetTopic() == then.GetTopic() && now.GetPartition() == then.GetPartition()
		return isSamePartition && proto.Equal(now.GetFrom(), then.GetFrom())
	}
	if !slices.EqualFunc(s.resetResponse(changes, true).GetPositions(), previewed, isSameStart) {
		return nil, refusal.New(refusal.StaleRevision, refusal.OfGroup(r.Group),
			"the group's offsets have changed since the preview, so nothing was reset", "preview the reset again")
	}
	for i, p := range previewed {
		if p.GetTo() < 0 {
			return nil, invalid("previewed", "a negative offset", "the positions of a dry run")
		}
		changes[i].To = model.Offset(p.GetTo())
	}
	return s.backend.ResetOffsets(ctx, group.Reset{Group: r.Group, Planned: changes, DryRun: isDryRun})
}
