package kafkaops

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// logsWanted names the partitions of the view. It is never nil, which would ask for all.
func (v *View) logsWanted() []kmsg.DescribeLogDirsRequestTopic {
	wanted := []kmsg.DescribeLogDirsRequestTopic{}
	for _, run := range v.byTopic() {
		indexes := xslices.Map(run, func(p planner.Partition) int32 { return p.Index })
		wanted = append(wanted, kmsg.DescribeLogDirsRequestTopic{Topic: run[0].Topic, Partitions: indexes})
	}
	return wanted
}

// readLogDirs asks those of the brokers that are up, all at once. One that does not answer stays unknown.
func (w *wire) readLogDirs(
	ctx context.Context, v *View, brokers []int32, limit time.Duration, wanted []kmsg.DescribeLogDirsRequestTopic,
) error {
	responses := make([]*kmsg.DescribeLogDirsResponse, len(v.Brokers))
	failures := make([]error, len(v.Brokers))
	var asking sync.WaitGroup
	for i, b := range v.Brokers {
		if !b.Down && slices.Contains(brokers, b.ID) {
			asking.Go(func() {
				responses[i], failures[i] = askWithin(ctx, limit, w.broker(b.ID), &kmsg.DescribeLogDirsRequest{Topics: wanted})
			})
		}
	}
	asking.Wait()
	for i, response := range responses {
		err := failures[i]
		if err == nil && response != nil {
			err = check(response.ErrorCode, nil, "describe the log directories", aclDescribe)
		}
		if err != nil {
			v.silent[v.Brokers[i].ID] = err
		} else if response != nil && len(response.Dirs) > 0 {
			v.addLogDirs(&v.Brokers[i], response)
		}
	}
	return ctx.Err()
}

// addLogDirs also gives the broker the sum of the directories that take replicas as its disk.
func (v *View) addLogDirs(b *planner.Broker, response *kmsg.DescribeLogDirsResponse) {
	logs := map[partitionID]int64{}
	var dirs []LogDir
	for _, dir := range response.Dirs {
		d := LogDir{
			Path: dir.Dir, TotalBytes: max(0, dir.TotalBytes), UsableBytes: max(0, dir.UsableBytes),
			IsCordoned: dir.IsCordoned, IsFailed: dir.ErrorCode != 0, logs: map[partitionID]int64{},
		}
		if d.takesReplicas() {
			b.DiskBytes += d.TotalBytes
			b.DiskBytesAvail += d.UsableBytes
		}
		for _, t := range dir.Topics {
			for _, log := range t.Partitions {
				id := partitionID{Topic: t.Topic, Index: log.Partition}
				d.logs[id], logs[id] = log.Size, max(logs[id], log.Size)
				if p := find(v.Partitions, id); p != nil {
					p.Bytes = max(p.Bytes, log.Size)
				}
			}
		}
		dirs = append(dirs, d)
	}
	slices.SortFunc(dirs, func(a, b LogDir) int { return cmp.Compare(a.Path, b.Path) })
	sound := xslices.Filter(dirs, func(d LogDir) bool { return !d.IsFailed })
	b.Cordoned = len(sound) > 0 && !slices.ContainsFunc(sound, func(d LogDir) bool { return !d.IsCordoned })
	v.Dirs[b.ID], v.canCordon[b.ID] = dirs, response.Version >= cordonVersion
	if len(sound) == len(dirs) {
		v.stored[b.ID] = logs
	}
}
