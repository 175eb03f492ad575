package group

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/share"
)

// lives is a cluster with one topic, t, which has a new id in each of its lives.
type lives struct {
	topics
	life byte
}

func (c lives) Named(name string) (Topic, bool) {
	t, ok := c.topics.Named(name)
	t.ID = model.TopicID{c.life}
	return t, ok
}

func (c lives) WithID(id model.TopicID) (Topic, bool) {
	t, ok := c.Named("t")
	return t, ok && t.ID == id
}

// loggedState is a State with its log, from which another coordinator can take over.
type loggedState struct {
	*State
	t   *testing.T
	log []record.Rec
}

func (l *loggedState) keep(out Output, err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
	l.log = append(l.log, out.Records...)
}

func (l *loggedState) failOver(now time.Time, c Cluster, isShortened bool) {
	if isShortened {
		l.log = l.Snapshot("g")
		for _, client := range l.SessionClients() {
			l.log = append(l.log, l.SessionSnapshot(now, client)...)
		}
	}
	l.State = New(DefaultLimits())
	for _, r := range l.log {
		l.keep(Output{}, l.Replay(r))
	}
	l.Loaded(now, c)
	l.keep(l.SetCluster(now, c), nil)
}

// Random histories of a topic that is made, grown, deleted and written, of a group without members that asks for it,
// and of coordinators that change. The group gets every record that was written after it first asked.
func TestAShareGroupSkipsNothingAfterItsFirstCall(t *testing.T) {
	for seed := range uint64(500) {
		random, now := rand.New(rand.NewPCG(seed, 0)), time.Unix(1000, 0)
		s, c := &loggedState{State: New(DefaultLimits()), t: t}, lives{}
		var ends, want []model.Offset
		hasAsked := false
		s.SetCluster(now, c)
		for step := range 30 {
			switch random.IntN(6) {
			case 0: // The topic is made, or grows.
				if len(ends) == 0 {
					c.life++
				}
				ends, want = append(ends, 0, 0), append(want, 0, 0)
				c.topics = topics{"t": int32(len(ends))}
			case 1:
				ends, want, c.topics = nil, nil, nil
			case 2:
				for i := range ends {
					ends[i] += model.Offset(random.IntN(3))
				}
			case 3:
				s.keep(s.Expire(now), nil)
			default:
				if !hasAsked {
					hasAsked, want = true, slices.Clone(ends)
				}
				if len(ends) == 0 {
					s.keep(s.AwaitTopic(now, "g", "t"))
					break
				}
				s.keep(s.SetShareStarts(now, "g", nil))
				s.keep(s.BeginShares(now, ShareBeginning{Group: "g", Topic: model.TopicID{c.life}, Starts: ends}))
				var got []model.Offset
				for _, start := range s.SharedStarts("g") {
					got = append(got, start)
				}
				if !slices.Equal(got, want) {
					t.Fatalf("seed %d, step %d: the group begins at %v, want %v", seed, step, got, want)
				}
			}
			if random.IntN(3) == 0 { // The change of the topic meets no coordinator.
				s.failOver(now, c, random.IntN(2) == 0)
			} else {
				s.keep(s.SetCluster(now, c), nil)
			}
		}
	}
}

// The bytes are those of format level 3: group g has begun at 7 in partition 0 of topic 01, and not in partition 1.
func TestShareGroupsOfLevel3KeepTheirPositions(t *testing.T) {
	const key, value = "03e8000167010000000000000000000000000000000000000", "000000000000" + "00000003"
	stored := [][2]string{{key + "0", value + "0000000000000007" + "0100"}, {key + "1", value + "ffffffffffffffff" + "0100"}}
	now, s := time.Unix(1000, 0), &loggedState{t: t}
	for _, pair := range stored {
		k, keyErr := hex.DecodeString(pair[0])
		v, err := hex.DecodeString(pair[1])
		s.keep(Output{}, keyErr)
		s.keep(Output{Records: []record.Rec{{Key: k, Value: v}}}, err)
	}
	c := lives{topics{"t": 2}, 1}
	s.failOver(now, c, false)
	s.keep(s.BeginShares(now, ShareBeginning{"g", model.TopicID{1}, []model.Offset{50, share.NoStart}, 999}))
	_, out := s.ChangeSession(now, SessionChange{"client", "1", 1, true, time.Hour})
	s.keep(out, nil)
	s.failOver(now, c, true)
	kept := s.groups["g"].modern.shared
	first, second := kept[model.Partition{Topic: model.TopicID{1}}], kept[model.Partition{Topic: model.TopicID{1}, Index: 1}]
	if first.Start != 7 || second.Start != share.NoStart || second.From != 999 {
		t.Errorf("the group is at %+v and %+v", first, second)
	}
}

// Random connections of one client, with changes that are sent twice or late, and coordinators that change.
func TestASessionIsPresentExactlyUntilItEnds(t *testing.T) {
	for seed := range uint64(200) {
		random, now := rand.New(rand.NewPCG(seed, 0)), time.Unix(1000, 0)
		s, c := &loggedState{State: New(DefaultLimits()), t: t}, lives{}
		s.SetCluster(now, c)
		var until time.Time
		for step := range 20 {
			lifetime := time.Duration(random.IntN(3)) * time.Minute
			for range 1 + min(int(lifetime), 1) {
				got, out := s.ChangeSession(now, SessionChange{"client", fmt.Sprint(step), int64(step + 2), true, lifetime})
				s.keep(out, nil)
				if got != (SessionResult{now.Before(until), lifetime > 0}) {
					t.Fatalf("seed %d, step %d: got %+v for a session that lasts %v more", seed, step, got, until.Sub(now))
				}
			}
			_, out := s.ChangeSession(now, SessionChange{Client: "client", Connection: "an older one"})
			s.keep(out, nil)
			_, out = s.ChangeSession(now, SessionChange{"client", "an older clean start", int64(step + 1), true, 0})
			s.keep(out, nil)
			until, now = now.Add(lifetime), now.Add(time.Duration(random.IntN(150))*time.Second)
			s.keep(s.Expire(now), nil)
			if len(s.sessions) > 0 != now.Before(until) {
				t.Fatalf("seed %d, step %d: %d sessions are kept", seed, step, len(s.sessions))
			}
			if random.IntN(2) == 0 {
				s.failOver(now, c, random.IntN(2) == 0)
			}
		}
	}
}
