package group

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

func TestCarriedPositionsReplaceOnlyWhatTheyShould(t *testing.T) {
	now, at := time.Unix(1e9, 0), TopicPartition{Topic: "copy"}
	carry := func(s *State, now time.Time, offset model.Offset, mayRewind bool) Output {
		t.Helper()
		c := Commit{at, Offset{Offset: offset, LeaderEpoch: 7, Metadata: "\xff"}}
		errs, out, err := s.Carry(now, &CarryRequest{Group: "g", Offsets: []Carried{{Commit: c, MayRewind: mayRewind}}})
		if err != nil || len(errs) > 0 && errs[0] != nil {
			t.Fatal(errs, err)
		}
		return out
	}
	reads := func(topic string) func(*State) {
		return func(s *State) {
			s.Join(now, 1, &JoinRequest{
				Group: "g", NewMember: "m", SessionTimeout: time.Minute, RebalanceTimeout: time.Minute,
				ProtocolType: consumerProtocol,
				Protocols:    []Protocol{{Name: "range", Metadata: writeSubscription([]string{topic})}},
			})
		}
	}
	hasReadHere := func(s *State) {
		own := []Commit{{at, Offset{Offset: 60, LeaderEpoch: 1}}}
		r := &CommitRequest{Caller: Caller{Group: "g", Generation: NoGeneration}, Offsets: own}
		if _, _, err := s.Commit(now, r); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name      string
		prepare   func(*State)
		offset    model.Offset
		mayRewind bool
		want      model.Offset
	}{
		{"forward", func(*State) {}, 70, false, 70},
		{"a delayed request", func(*State) {}, 30, false, 50},
		{"a reset at the source", func(*State) {}, 30, true, 30},
		{"members read the source", reads("orders"), 70, false, 70},
		{"members read the standby", reads("copy"), 70, true, 50},
		{"consumers have read further here", hasReadHere, 50, true, 60},
		{"consumers have read further there", hasReadHere, 70, false, 70},
	} {
		s := New(DefaultLimits())
		carry(s, now, 50, true)
		c.prepare(s)
		carry(s, now, c.offset, c.mayRewind)
		if got, _ := s.Offset("g", at); got.Offset != c.want || got.LeaderEpoch == 7 {
			t.Errorf("%s: the group has %+v, want offset %d and no epoch of the source", c.name, got, c.want)
		}
	}

	s := New(DefaultLimits())
	carry(s, now, 50, true)
	if out := carry(s, now.Add(time.Minute), 50, true); len(out.Records) > 0 {
		t.Error("a position that has not changed was written again")
	}
	for day := range 30 {
		later := now.Add(time.Duration(day) * 24 * time.Hour)
		s.Expire(later)
		if got, _ := s.Offset("g", at); got.Offset != 50 || got.Metadata != "\xff" {
			t.Fatalf("on day %d the group has %+v", day, got)
		}
		carry(s, later, 50, false)
	}
}

// Random histories of commits by clients, carried positions, and changes of coordinator, with and without origins in
// the log. Source and clients never commit the same offset, since its origin would then be ambiguous.
func TestACarriedPositionNeverTakesBackThatOfAClient(t *testing.T) {
	now, at := time.Unix(1e9, 0), TopicPartition{Topic: "copy"}
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		s, want, mayGoBack := New(DefaultLimits()), model.Offset(-1), false
		var log []record.Rec
		for step := range 30 {
			var out Output
			var err error
			offset := model.Offset(2 * random.IntN(10))
			switch random.IntN(4) {
			case 0:
				own := Offset{Offset: offset + 1, LeaderEpoch: model.LeaderEpoch(random.IntN(2) - 1)}
				caller := Caller{Group: "g", Generation: NoGeneration}
				_, out, err = s.Commit(now, &CommitRequest{Caller: caller, Offsets: []Commit{{at, own}}})
				want, mayGoBack = own.Offset, false
			case 1:
				s = New(DefaultLimits())
				for _, r := range log {
					err = errors.Join(err, s.Replay(r))
				}
			default:
				c := Carried{Commit{at, Offset{Offset: offset}}, random.IntN(3) == 0, random.IntN(3) == 0}
				_, out, err = s.Carry(now, &CarryRequest{Group: "g", Offsets: []Carried{c}})
				if offset >= want || mayGoBack && (c.MayRewind || c.IsFirst) {
					want, mayGoBack = offset, true
				}
			}
			log = append(log, out.Records...)
			if got, has := s.Offset("g", at); err != nil || has != (want >= 0) || has && got.Offset != want {
				t.Fatalf("seed %d, step %d: the group has %+v, want offset %d: %v", seed, step, got, want, err)
			}
		}
	}
}

func TestAShareGroupWithMembersGetsPositionsUnlessTheyReadTheStandby(t *testing.T) {
	now, at := time.Unix(1e9, 0), model.Partition{Topic: model.TopicID{1}}
	for reads, want := range map[string]model.Offset{"orders": 70, "copy": 50} {
		s := New(DefaultLimits())
		carry := func(start model.Offset) {
			c := Commit{TopicPartition{Topic: "copy"}, Offset{Offset: start, TopicID: at.Topic}}
			if _, err := s.CarryShares(now, &CarryRequest{Group: "g", Offsets: []Carried{{Commit: c}}}); err != nil {
				t.Fatal(err)
			}
		}
		carry(50)
		g := s.groups["g"].modern
		g.members["m"] = &subscriber{reads: []Topic{{Name: reads}}}
		carry(70)
		carry(60)
		if g.shared[at].Start != want {
			t.Errorf("a member reads %s: the group is at %d, want %d", reads, g.shared[at].Start, want)
		}
	}
}

func TestOffsetsInTellsOfOpenTransactions(t *testing.T) {
	now, s := time.Unix(1000, 0), New(DefaultLimits())
	commitAt(t, s, now, 10, Transaction{Producer: 1, Number: 1})
	if got := s.OffsetsIn("t"); len(got) != 1 || !got[0].HasPending || len(s.OffsetsIn("other")) != 0 {
		t.Errorf("during the transaction: %+v", got)
	}
	s.EndTransaction(now, record.Marker{Producer: 1, Decision: 1, Commit: true})
	if got := s.OffsetsIn("t"); len(got) != 1 || got[0].HasPending || len(got[0].Offsets) != 1 {
		t.Errorf("after it: %+v", got)
	}
}
