package realnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/recordage"
)

const (
	// briefTopic expires by time. Its segment.ms is the default, so retention has to reach the open segment.
	briefTopic     = "brief"
	briefRetention = 5 * time.Second
	// agedTopic keeps all its records, in many segments, so that their ages can be compared with the truth in the end.
	agedTopic      = "aged"
	agedSegmentAge = 2 * time.Second

	ageingPause = 500 * time.Millisecond // between two records, and between two looks at the log start
	// Of every ageingCycle records the last ones are left out, for long enough that the log becomes empty.
	ageingCycle, ageingWritten = 28, 10

	// ageSlack is what a record may lose of its age on its way through replicas that keep running.
	ageSlack = 3 * time.Second
)

// ageing holds the age of records from both sides. Its idempotent producers have wrong clocks, and go on in a log that
// retention has emptied.
type ageing struct {
	load        *load
	brief, aged *timeline
	observer    *kgo.Client
	work        sync.WaitGroup
}

// timeline is one partition with the times between which each of its records was appended.
type timeline struct {
	topic    string
	producer *kgo.Client

	mu      sync.Mutex // guards appends
	appends []appended // in the order of their offsets
}

type appended struct {
	offset      int64
	sent, acked time.Time
}

func (t *timeline) all() []appended {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.appends)
}

func newAgeing(l *load) *ageing {
	line := func(topic string) *timeline {
		return &timeline{topic: topic, producer: l.client(kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1),
			kgo.ProduceRequestTimeout(requestTimeout))}
	}
	return &ageing{load: l, brief: line(briefTopic), aged: line(agedTopic), observer: l.client()}
}

func (a *ageing) begin() {
	write := func(t *timeline, config map[string]string) {
		if a.load.cluster.operator.createTopic(t.topic, 1, config) && a.load.identified(&stream{producer: t.producer}) {
			a.write(t)
		}
	}
	text := func(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
	a.work.Go(func() { write(a.brief, map[string]string{metadata.KeyRetentionMs: text(briefRetention)}) })
	a.work.Go(func() {
		write(a.aged, map[string]string{metadata.KeyRetentionMs: "-1", metadata.KeySegmentMs: text(agedSegmentAge)})
	})
	a.work.Go(func() {
		for ; !a.load.isOver(); _ = sleep.For(a.load.cluster.ctx, ageingPause) {
			if start, _, err := a.look(briefTopic); err == nil {
				a.judgeStart(start)
			}
		}
	})
}

func (a *ageing) write(t *timeline) {
	for n := 0; !a.load.isOver(); n++ {
		if n%ageingCycle < ageingWritten {
			a.send(t, clocks[n%len(clocks)])
		}
		_ = sleep.For(a.load.cluster.ctx, ageingPause)
	}
}

// send writes records until one is acknowledged, so that the time of the last one in the log is known. A client gives a
// record up after some faults of the network. A broker must not refuse it.
func (a *ageing) send(t *timeline, ahead time.Duration) {
	c := a.load.cluster
	for began := time.Now(); c.ctx.Err() == nil; _ = sleep.For(c.ctx, ageingPause) {
		sent := time.Now()
		r := &kgo.Record{Topic: t.topic, Timestamp: sent.Add(ahead), Value: []byte("v")}
		err := t.producer.ProduceSync(c.ctx, r).FirstErr()
		if err == nil {
			t.mu.Lock()
			defer t.mu.Unlock()
			t.appends = append(t.appends, appended{r.Offset, sent, time.Now()})
			return
		}
		isRefused := errors.As(err, new(*kerr.Error)) && !kerr.IsRetriable(err)
		if c.ctx.Err() == nil && (isRefused || a.load.calm.Load() && time.Since(began) > healBound+finishBound) {
			c.fail("live", "the producer of %s cannot go on: %v", t.topic, err)
		}
	}
}

// look asks the leader where the log starts and how old its records are.
func (a *ageing) look(topic string) (start int64, ages recordage.Ages, err error) {
	part := kmsg.NewListOffsetsRequestTopicPartition()
	part.Timestamp = -2 // the earliest offset
	part.UnknownTags.Set(recordage.Tag, nil)
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{part}},
	}
	ctx, cancel := context.WithTimeout(a.load.cluster.ctx, requestTimeout)
	defer cancel()
	response, err := request.RequestWith(ctx, a.observer)
	if err != nil {
		return 0, nil, err
	}
	answer := response.Topics[0].Partitions[0]
	return answer.Offset, recordage.In(&answer.UnknownTags), kerr.ErrorForCode(answer.ErrorCode)
}

// tolerance is how much older and younger than it is a record may look. A wall clock that is set anew during a stop
// cannot be told from the stop's length. A node that crashes loses the times of its latest appends, which then count
// from its next start.
func (a *ageing) tolerance() (older, younger time.Duration) {
	older, younger = 10*time.Millisecond, ageSlack // Times on disk are rounded to milliseconds.
	byStart := func(f, g fault) int { return cmp.Compare(f.at, g.at) }
	var allDownUntil time.Duration
	downUntil := map[int]time.Duration{} // when each machine that has crashed so far runs again
	for _, f := range slices.SortedFunc(slices.Values(a.load.cluster.plan.faults), byStart) {
		end := f.at + f.length
		switch f.kind.name {
		case "clock":
			older, younger = older+clockError, younger+f.length+ageSlack
		case "power", "power-at-write", "kill":
			younger, downUntil[f.target] = younger+f.length+ageSlack, max(downUntil[f.target], end)
		case "power-all":
			younger, allDownUntil = younger+f.length+ageSlack, max(allDownUntil, end)
		case "stop": // It keeps a node down that has crashed.
			if up := max(downUntil[f.target], allDownUntil); f.at < up && up < end {
				younger, downUntil[f.target] = younger+end-up, end
			}
		case "disk-full", "disk-hung", "disk-fails":
			younger += f.length + ageSlack
		case "raft-write-fails":
			younger += restartPause + ageSlack
		case "power-in-snapshot": // a kill, and then a power cut
			younger += 2 * (f.length + ageSlack)
		case "in-change":
			younger += successorWait + ageSlack
		case "new-addresses":
			if !stopsInOrder(f) {
				younger += f.length + ageSlack
			}
		}
	}
	return older, younger
}

func (a *ageing) judgeStart(start int64) {
	older, _ := a.tolerance()
	for _, r := range a.brief.all() {
		if age := time.Since(r.sent); r.offset < start && age+older < briefRetention {
			a.load.cluster.fail("retention-not-early", "offset %d of %s is gone after %v, and retention.ms is %v",
				r.offset, briefTopic, age, briefRetention)
		}
	}
}

func (a *ageing) goesOn() bool { return true }

func (a *ageing) rest() { a.work.Wait() }

func (a *ageing) judge() {
	c := a.load.cluster
	older, younger := a.tolerance()
	var ages recordage.Ages
	var asked time.Time
	if !c.retry("tell the ages of records", healBound, func() (err error) {
		asked = time.Now()
		_, ages, err = a.look(agedTopic)
		return err
	}) {
		return
	}
	records := a.aged.all()
	if n := len(records); n > 0 && (len(ages) == 0 || ages[len(ages)-1].Next != records[n-1].offset+1) {
		c.fail("retention-on-time", "the last offset of %s is %d, and its leader tells the ages %v",
			agedTopic, records[n-1].offset, ages)
		return
	}
	for _, span := range ages {
		i := slices.IndexFunc(records, func(r appended) bool { return r.offset == span.Next-1 })
		if i < 0 {
			continue // The client gave that record up.
		}
		last, told := records[i], time.Duration(span.LastMs)*time.Millisecond
		if age := time.Since(last.sent); told > age+older {
			c.fail("retention-not-early", "offset %d of %s counts as %v old, and is %v",
				last.offset, agedTopic, told, age)
		}
		if age := asked.Sub(last.acked); told < age-younger {
			c.fail("retention-on-time", "offset %d of %s counts as %v old, and is %v",
				last.offset, agedTopic, told, age)
		}
	}
	a.judgeEmptied(younger)
}

// judgeEmptied waits for the idle topic to become empty.
func (a *ageing) judgeEmptied(younger time.Duration) {
	records := a.brief.all()
	if len(records) == 0 {
		return
	}
	last := records[len(records)-1]
	deadline := last.acked.Add(briefRetention + retentionInterval + younger)
	for c := a.load.cluster; c.ctx.Err() == nil; _ = sleep.For(c.ctx, ageingPause) {
		asked := time.Now()
		start, _, err := a.look(briefTopic)
		found := fmt.Sprintf("starts at offset %d", start)
		if err != nil {
			found = err.Error()
		} else {
			a.judgeStart(start)
			if start > last.offset {
				return
			}
		}
		if asked.After(deadline) && (err == nil || time.Since(deadline) > healBound) {
			c.fail("retention-on-time", "offset %d of %s is %v old, retention.ms is %v, and the log: %s",
				last.offset, briefTopic, time.Since(last.acked), briefRetention, found)
		}
	}
}

func (a *ageing) close() {
	a.work.Wait()
	a.brief.producer.Close()
	a.aged.producer.Close()
	a.observer.Close()
}
