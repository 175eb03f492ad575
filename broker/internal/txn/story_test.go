package txn

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// story is one State over the life of its coordinators, and the log between them.
type story struct {
	t       *testing.T
	now     time.Time
	limits  Limits
	state   *State
	log     []record.Rec
	fresh   model.ProducerID
	endings map[int64]Ending
}

func newStory() *story {
	s := &story{now: time.Unix(1000, 0), limits: DefaultLimits(), fresh: 100, endings: map[int64]Ending{}}
	s.state = New(s.limits)
	return s
}

// TestStories runs testdata: each file tells how a transactional id fares.
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := newStory()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.t = t
			return s.run(d)
		})
	})
}

func (s *story) run(d *datadriven.TestData) string {
	var b strings.Builder
	switch d.Cmd {
	case "init": // [known=ID/EPOCH] [timeout=DURATION]
		r := InitRequest{ID: id(d), Timeout: time.Minute, Known: producer(d, "known"), Fresh: model.NoProducer}
		if d.HasArg("timeout") {
			r.Timeout = duration(d, "timeout")
		}
		p, out, err := s.state.Init(s.now, r)
		if errors.Is(err, ErrNeedsProducer) {
			s.fresh++
			r.Fresh = s.fresh
			p, out, err = s.state.Init(s.now, r)
		}
		s.tell(&b, out, p, err)
	case "add": // as=ID/EPOCH partitions=(t/0,t/1)
		_, out, err := s.state.Add(s.now, s.caller(d), partitions(d))
		s.tell(&b, out, NoProducer, err)
	case "verify":
		_, out, err := s.state.Verify(s.now, s.caller(d), partitions(d))
		s.tell(&b, out, NoProducer, err)
	case "end": // as=ID/EPOCH commit|abort [bumps]
		r := EndRequest{Caller: s.caller(d), Commit: d.HasArg("commit"), Bumps: d.HasArg("bumps"), Fresh: model.NoProducer}
		p, out, err := s.state.End(s.now, r)
		if errors.Is(err, ErrNeedsProducer) {
			s.fresh++
			r.Fresh = s.fresh
			p, out, err = s.state.End(s.now, r)
		}
		s.tell(&b, out, p, err)
	case "ended": // number=N
		var n int64
		d.ScanArgs(s.t, "number", &n)
		s.tell(&b, s.state.Ended(s.now, s.endings[n]), NoProducer, nil)
	case "after":
		wait, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			s.t.Fatal(err)
		}
		s.now = s.now.Add(wait)
		s.tell(&b, s.state.Tick(s.now), NoProducer, nil)
		s.tell(&b, s.state.Expire(s.now), NoProducer, nil)
	case "failover":
		next := New(s.limits)
		for _, r := range s.log {
			if err := next.Replay(r); err != nil {
				s.t.Fatal(err)
			}
		}
		s.state = next
		s.tell(&b, Output{Endings: next.Endings()}, NoProducer, nil)
	case "epoch": // to=N: as if that many instances had come and gone
		var n int
		d.ScanArgs(s.t, "to", &n)
		t := s.state.byID[id(d)]
		t.producer.Epoch = model.ProducerEpoch(n)
		s.log = append(s.log, t.record())
	case "show":
	default:
		s.t.Fatalf("unknown command %s", d.Cmd)
	}
	for _, each := range s.state.IDs() {
		fmt.Fprintf(&b, "%s: %s\n", each, s.state.byID[each])
	}
	if b.Len() == 0 {
		return "nothing\n"
	}
	return b.String()
}

func (s *story) tell(b *strings.Builder, out Output, p Producer, err error) {
	s.log = append(s.log, out.Records...)
	switch {
	case err != nil && refusal.As(err) == nil:
		s.t.Fatal(err)
	case err != nil:
		fmt.Fprintf(b, "%s\n", refusal.As(err).Reason)
	case p != NoProducer:
		fmt.Fprintf(b, "gets %d/%d\n", p.ID, p.Epoch)
	}
	for _, e := range out.Endings {
		s.endings[e.Marker.Decision] = e
		word := "abort"
		if e.Marker.Commit {
			word = "commit"
		}
		fmt.Fprintf(b, "markers: %s %d/%d #%d to", word, e.Marker.Producer, e.Marker.Epoch, e.Marker.Decision)
		for _, at := range e.Partitions {
			fmt.Fprintf(b, " %s/%d", at.Topic, at.Partition)
		}
		b.WriteString("\n")
	}
}

func id(d *datadriven.TestData) ID {
	if d.HasArg("id") {
		for _, a := range d.CmdArgs {
			if a.Key == "id" {
				return ID(a.Vals[0])
			}
		}
	}
	return "x"
}

func (s *story) caller(d *datadriven.TestData) Caller {
	return Caller{ID: id(d), Producer: producer(d, "as")}
}

func producer(d *datadriven.TestData, arg string) Producer {
	for _, a := range d.CmdArgs {
		if a.Key == arg {
			var p Producer
			if _, err := fmt.Sscanf(a.Vals[0], "%d/%d", &p.ID, &p.Epoch); err != nil {
				panic(err)
			}
			return p
		}
	}
	return NoProducer
}

func duration(d *datadriven.TestData, arg string) time.Duration {
	for _, a := range d.CmdArgs {
		if a.Key == arg {
			out, err := time.ParseDuration(a.Vals[0])
			if err != nil {
				panic(err)
			}
			return out
		}
	}
	return 0
}

func partitions(d *datadriven.TestData) []Partition {
	var out []Partition
	for _, a := range d.CmdArgs {
		if a.Key != "partitions" {
			continue
		}
		for _, v := range a.Vals {
			topic, index, _ := strings.Cut(v, "/")
			at := named(topic, 0)
			if _, err := fmt.Sscan(index, &at.Partition); err != nil {
				panic(err)
			}
			out = append(out, at)
		}
	}
	return out
}

// named is a partition without a topic id.
func named(topic string, index int32) Partition {
	return PartitionOf(topic, model.Partition{Index: index})
}
