package group

import (
	"reflect"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share"
)

// What a leader keeps of a share group is there for the next one, and the one before can no longer
// change it, also when the coordinator moves in between.
func TestLeadersKeepWhatShareGroupsKnow(t *testing.T) {
	now, cluster := time.Unix(1000, 0), topics{"t": 2}
	s := New(DefaultLimits())
	s.SetCluster(now, cluster)
	var log []record.Rec
	move := func() {
		t.Helper()
		next, fromSnapshot := New(s.limits), New(s.limits)
		replay(t, next, log)
		replay(t, fromSnapshot, s.Snapshot("g"))
		for _, one := range []*State{next, fromSnapshot} {
			one.Loaded(now, cluster)
			one.SetCluster(now, cluster)
			if !reflect.DeepEqual(one.groups["g"].modern.shared, s.groups["g"].modern.shared) || one.bytes != next.bytes {
				t.Errorf("after a move the group has %v, before %v", one.groups["g"].modern.shared, s.groups["g"].modern.shared)
			}
		}
		s = next
	}
	at := partition("t/0")
	ask := func(epoch model.LeaderEpoch) (Shared, error) {
		kept, out, err := s.Shared(now, &ShareRequest{Group: "g", Partition: at, LeaderEpoch: epoch})
		log = append(log, out.Records...)
		return kept, err
	}
	keep := func(epoch model.LeaderEpoch, version int32, state share.State) error {
		out, err := s.KeepShared(now, &ShareRequest{Group: "g", Partition: at, LeaderEpoch: epoch, Version: version, State: &state})
		log = append(log, out.Records...)
		return err
	}
	if out, err := s.SetShareStarts(now, "new", map[model.Partition]model.Offset{at: 3}); err != nil || len(out.Records) == 0 {
		t.Errorf("a group that is told where to begin before anybody joined: %v", err)
	}
	if starts, err := s.ShareStarts("new"); err != nil || len(starts) != 1 || starts[0].Start != 3 {
		t.Errorf("it begins at %v, error %v", starts, err)
	}
	if _, err := s.Delete("new"); err != nil {
		t.Error(err)
	}
	if _, err := ask(1); !refusal.Is(err, refusal.GroupNotFound) {
		t.Errorf("a group that nobody joined: %v", err)
	}
	_, out, err := s.Beat(now, &Beat{Caller: Caller{Group: "g", Member: "m"}, Kind: Share, Topics: []string{"t"}})
	if log = append(log, out.Records...); err != nil {
		t.Fatal(err)
	}
	if kept, err := ask(1); err != nil || kept.Start != share.NoStart {
		t.Fatalf("at first %+v, error %v", kept, err)
	}
	state := share.State{Start: 5, Runs: []share.Run{{First: 7, Last: 9, Fate: share.Done, Deliveries: 1}}}
	if err := keep(1, 0, state); err != nil {
		t.Fatal(err)
	}
	for _, late := range []share.State{{Start: 4}, {Start: 5}, {Start: 6, Runs: []share.Run{{First: 7, Last: 8, Fate: share.Done}}}} {
		if err := keep(1, 0, late); err == nil {
			t.Errorf("%+v came late, and what was done since then is open again", late)
		}
	}
	written := len(log)
	if _, err := ask(1); err != nil || len(log) == written {
		t.Errorf("a coordinator that cannot commit any more answers with what it knows: %v", err)
	}
	move()
	if kept, err := ask(2); err != nil || !reflect.DeepEqual(kept.State, state) {
		t.Errorf("the next leader gets %+v, error %v", kept, err)
	}
	move()
	if err := keep(1, 0, share.State{Start: 20}); !refusal.Is(err, refusal.FencedLeaderEpoch) {
		t.Errorf("the former leader: %v", err)
	}
	if _, err := ask(1); !refusal.Is(err, refusal.FencedLeaderEpoch) {
		t.Errorf("the former leader reads: %v", err)
	}
	if _, err := s.SetShareStarts(now, "g", map[model.Partition]model.Offset{at: 0}); !refusal.Is(err, refusal.GroupNotEmpty) {
		t.Errorf("a reset of a group with members: %v", err)
	}
	_, out, _ = s.Beat(now, &Beat{Caller: Caller{Group: "g", Member: "m", Generation: leaveEpoch}, Kind: Share})
	log = append(log, out.Records...)
	out, err = s.SetShareStarts(now, "g", map[model.Partition]model.Offset{at: 0})
	if log = append(log, out.Records...); err != nil {
		t.Fatal(err)
	}
	if err := keep(2, 0, share.State{Start: 20}); !refusal.Is(err, refusal.FencedShareState) {
		t.Errorf("a leader that does not know of the reset: %v", err)
	}
	move()
	if starts, err := s.ShareStarts("g"); err != nil || len(starts) != 2 || starts[0].Start != 0 {
		t.Errorf("the group is at %v, error %v", starts, err)
	}
	s.Expire(now.Add(800 * 24 * time.Hour))
	if starts, err := s.ShareStarts("g"); err != nil || len(starts) != 2 || starts[0].Start != 0 {
		t.Errorf("after years without members the group is at %v, error %v", starts, err)
	}
	s.SetCluster(now, topics{})
	s.Expire(now)
	s.Expire(now.Add(800 * 24 * time.Hour)) // It remembers the names of its topics for a while.
	if len(s.groups) > 0 || s.bytes != 0 {
		t.Errorf("%d groups with %d bytes are left of one whose topics are gone", len(s.groups), s.bytes)
	}
}
