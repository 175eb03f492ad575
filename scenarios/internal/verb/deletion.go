package verb

import (
	"context"
	"maps"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// changingAdmin is the command of a step with these inputs, if it is an admin step that changes something.
func changingAdmin(use string, with map[string]any) (line adminLine, changes bool) {
	var in commandInputs
	if use != adminVerb || spec.FromValue(with, &in) != nil {
		return line, false
	}
	line, err := parseAdmin(in.Command)
	return line, err == nil && line.risk() != spec.ReadOnly
}

// DeletedBy lists the topics that a step with these inputs deletes, as Kafka clients name them.
func DeletedBy(use string, with map[string]any) []string {
	if use == "topic.delete" { // It names its topics as topic.create does.
		count, isGiven := with["count"]
		if !isGiven {
			count = int64(1)
		}
		return TopicsOf("topic.create", map[string]any{"name": with["name"], "count": count})
	}
	if line, changes := changingAdmin(use, with); changes && line.path == "topics delete" {
		return xslices.Map(line.arguments(), names.KafkaTopic)
	}
	return nil
}

// DeletedIn lists the topics that `topics delete` with several names reports as deleted, by its outputs.
func DeletedIn(outputs map[string]any) (topics []string) {
	for _, one := range objectsIn(outputs["json"], "results") {
		if one["result"] != nil {
			topics = append(topics, names.KafkaTopic(spec.Format(one["name"])))
		}
	}
	return topics
}

// BeginDeletion has the clients of the run make ready for the deletion of topics, after which a read covers all that
// those topics ever got. The function that it returns is told which were deleted. Loads, groups and streams that
// have other topics then go on with those.
func (e *TrafficEnv) BeginDeletion(ctx context.Context, topics []string, waits bool) (end func(deleted []string)) {
	draining, cancel := context.WithCancel(ctx)
	defer cancel()
	if !waits {
		cancel()
	}
	var undos []func()
	for _, l := range e.loadsInCluster() {
		undos = append(undos, l.Withhold(draining, topics))
	}
	for _, g := range e.allGroups() {
		undos = append(undos, g.ExpectDeletion(topics))
	}
	return func(deleted []string) {
		// Loads forget first, so that the undo has them send only to the topics that are left.
		for _, l := range e.loadsInCluster() {
			l.Forget(deleted)
		}
		if len(deleted) < len(topics) {
			for _, undo := range undos {
				undo()
			}
		}
		if len(deleted) == 0 {
			return
		}
		e.mu.Lock()
		e.deletions++
		e.mu.Unlock()
		for _, g := range e.allGroups() {
			g.ExpectDeletion(deleted)
			g.Forget()
		}
		for _, s := range e.allStreams() {
			s.Forget(deleted)
		}
	}
}

// WriteToDeleted has the loads send to their deleted topics again, or stop that.
func (e *TrafficEnv) WriteToDeleted(writes bool) {
	for _, l := range e.loadsInCluster() {
		l.WriteToDeleted(writes)
	}
}

// loadsInCluster leaves out the loads that write to Apache Kafka, whose topics no step deletes.
func (e *TrafficEnv) loadsInCluster() []*load.Load {
	e.mu.Lock()
	defer e.mu.Unlock()
	return xslices.Filter(e.loads, func(l *load.Load) bool {
		_, isInKafka := e.inKafka[l.ID()]
		return !isInKafka
	})
}

func (e *TrafficEnv) allGroups() []*load.Group {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.groups)
}

func (e *TrafficEnv) allStreams() []*load.Stream {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Collect(maps.Values(e.streams))
}

// watchChanges keeps the verdict true when a step changes offsets, deletes records, or brings deleted topics back. It
// is called before the step, and what it returns is called with the step's outputs.
func watchChanges(
	ctx context.Context, env *TrafficEnv, use string, with map[string]any,
) (after func(outputs map[string]any, isDone bool) error) {
	line, changes := changingAdmin(use, with)
	noteOffsets := func(any) error { return nil }
	if changes {
		noteOffsets = watchOffsets(ctx, env, line)
	}
	if changes && line.path == "topics delete-records" {
		for _, topic := range line.arguments() {
			env.expectRemoval(ctx, names.KafkaTopic(topic))
		}
	}
	return func(outputs map[string]any, isDone bool) error {
		if restores := use == "backup.restore" || changes && line.path == "backup restore"; restores && isDone {
			return env.recallTopics(ctx)
		}
		return noteOffsets(outputs["json"])
	}
}

// recallTopics has reads cover the deleted topics that exist again after a restore.
func (e *TrafficEnv) recallTopics(ctx context.Context) error {
	e.mu.Lock()
	deletions := e.deletions
	e.mu.Unlock()
	if deletions == 0 {
		return nil
	}
	admin, err := e.kafkaAdmin()
	if err != nil {
		return err
	}
	defer admin.Close()
	listed, err := admin.ListTopics(ctx)
	for _, l := range e.allLoads() {
		l.Recall(listed.Names())
	}
	for _, s := range e.allStreams() {
		s.Recall(listed.Names())
	}
	return err
}

// expectRemoval tells the queues and transactions on a topic how far they have come, before a step deletes records of
// that topic. They are judged up to there, although the records will be gone.
func (e *TrafficEnv) expectRemoval(ctx context.Context, topic string) {
	if len(e.Recorder.Removals().Of(topic).DeletedBelow) > 0 {
		return // An earlier deletion has moved the positions past records that nobody has finished.
	}
	ctx, cancel := beforeChange(ctx)
	defer cancel()
	e.mu.Lock()
	transfers := slices.Clone(e.transfers)
	e.mu.Unlock()
	for _, t := range transfers {
		t.Removal.Expect(topic, positionsOf(ctx, e.ClusterEnv, t.Group(), topic))
	}
	for _, one := range owned[queues](e.ClusterEnv).byLoad.Range {
		q := one.(*load.Queue)
		q.Removal.Expect(topic, positionsOf(ctx, e.ClusterEnv, q.ID(), topic))
	}
}

// positionsOf is the first offset that a group has not finished, for the partitions of a topic where that is known.
func positionsOf(ctx context.Context, env *ClusterEnv, group, topic string) map[int32]int64 {
	admin, err := env.Admin()
	if err != nil {
		return nil
	}
	shown, _ := admin.Groups.DescribeGroup(ctx, &adminv1.DescribeGroupRequest{GroupId: group}) // An error lists none.
	positions := map[int32]int64{}
	for _, p := range shown.GetGroup().GetPositions() {
		if names.KafkaTopic(p.GetTopic()) == topic {
			positions[p.GetPartition()] = p.GetCommitted().GetValue()
		}
	}
	return positions
}
