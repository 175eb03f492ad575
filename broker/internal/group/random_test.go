package group

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// Whatever clients send, in whatever order: every request is answered once, the sums
// add up, the log and its snapshot make the same groups, and what a member may commit
// is its own in this generation.
func TestAnyRequestsKeepTheInvariants(t *testing.T) {
	for seed := range uint64(300) {
		r := &random{
			Rand:    rand.New(rand.NewPCG(seed, 0)),
			t:       t,
			now:     time.Unix(1000, 0),
			open:    map[Ticket]MemberID{},
			members: map[MemberID]Generation{},
		}
		r.limits = DefaultLimits()
		r.limits.MembersMax, r.limits.InitialDelay = 4, time.Duration(r.IntN(2))*3*time.Second
		r.state = New(r.limits)
		for range 300 {
			r.step()
			if t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		}
		for range 40 { // nobody says anything any more
			r.now = r.now.Add(time.Minute)
			r.take(r.state.Tick(r.now))
		}
		r.take(r.state.Expire(r.now.Add(r.limits.OffsetsRetention)))
		if len(r.open) > 0 || len(r.state.groups) > 0 || r.state.bytes != 0 || r.state.activeBytes != 0 {
			t.Fatalf(
				"seed %d: at the end %d requests are open, %d groups are left, of %d bytes",
				seed,
				len(r.open),
				len(r.state.groups),
				r.state.bytes,
			)
		}
	}
}

type random struct {
	*rand.Rand
	t       *testing.T
	limits  Limits
	now     time.Time
	state   *State
	log     []record.Rec
	ticket  Ticket
	open    map[Ticket]MemberID
	members map[MemberID]Generation // as the clients know
	ids     int
}

func (r *random) step() {
	id, instance := r.member(), InstanceID("")
	if r.IntN(4) == 0 {
		instance = InstanceID(fmt.Sprint("i", r.IntN(2)))
	}
	c := Caller{Group: ID(fmt.Sprint("g", r.IntN(2))), Member: id, Instance: instance, Generation: r.members[id]}
	r.ticket++
	switch r.IntN(10) {
	case 0, 1, 2, 3:
		r.ids++
		join := &JoinRequest{
			Group:            c.Group,
			Member:           id,
			Instance:         instance,
			NewMember:        MemberID(fmt.Sprint("m", r.ids)),
			SessionTimeout:   10 * time.Second,
			RebalanceTimeout: time.Duration(5+r.IntN(20)) * time.Second,
			ProtocolType:     "consumer",
			Protocols: []Protocol{
				{Name: "range", Metadata: []byte{byte(r.IntN(2))}},
			},
			NeedsID: r.IntN(2) == 0,
			CanSkip: r.IntN(2) == 0,
		}
		r.open[r.ticket] = id
		r.take(r.state.Join(r.now, r.ticket, join))
	case 4, 5:
		r.open[r.ticket] = id
		r.take(
			r.state.Sync(r.now, r.ticket, &SyncRequest{Caller: c, Assignments: map[MemberID][]byte{id: []byte("all")}}),
		)
	case 6:
		_ = r.state.Heartbeat(r.now, c)
	case 7:
		_, out, _ := r.state.Leave(r.now, c.Group, []Leaving{{Member: id, Instance: instance}})
		r.take(out)
	case 8:
		_, out, err := r.state.Commit(
			r.now,
			&CommitRequest{
				Caller:  c,
				Offsets: []Commit{{TopicPartition{Topic: "t", Partition: int32(r.IntN(3))}, Offset{Offset: 7, Metadata: "x"}}},
			},
		)
		r.take(out)
		if g := r.state.groups[c.Group]; err == nil && g.state != Empty &&
			(g.members[id] == nil || g.generation != c.Generation) {
			r.t.Errorf("%s committed in generation %d, the group is %s", id, c.Generation, g)
		}
	default:
		r.now = r.now.Add(time.Duration(r.IntN(6000)) * time.Millisecond)
		r.take(r.state.Tick(r.now))
	}
	r.check()
}

func (r *random) member() MemberID {
	if r.ids == 0 || r.IntN(4) == 0 {
		return ""
	}
	return MemberID(fmt.Sprint("m", max(1, r.ids-r.IntN(6))))
}

func (r *random) take(out Output) {
	r.log = append(r.log, out.Records...)
	for _, a := range out.Answers {
		if _, ok := r.open[a.Ticket]; !ok {
			r.t.Errorf("ticket %d is answered and not open", a.Ticket)
		}
		delete(r.open, a.Ticket)
		if a.Joined.Member != "" {
			r.members[a.Joined.Member] = a.Joined.Generation
		}
	}
}

func (r *random) check() {
	bytes, open := 0, 0
	for id, g := range r.state.groups {
		joins := 0
		bytes += groupBytes + len(id) + len(g.record)
		for at, o := range g.offsets {
			bytes += sizeOf(at, o)
		}
		said := 0
		for _, m := range g.members {
			said += m.size()
			if m.join != 0 {
				joins++
			}
			if m.sync != 0 {
				open++
			}
		}
		for id := range g.pending {
			said += memberBytes + len(id)
		}
		open += joins
		bytes += said
		if joins != g.joins || said != g.bytes || g.state == Empty && len(g.members) > 0 ||
			g.votes["range"] != len(g.members) {
			r.t.Errorf(
				"%s: %d joins counted as %d, %d bytes as %d, votes %v",
				g,
				joins,
				g.joins,
				said,
				g.bytes,
				g.votes,
			)
		}
	}
	if bytes != r.state.bytes || open != len(r.open) {
		r.t.Errorf("%d bytes counted as %d, %d requests kept of %d open", bytes, r.state.bytes, open, len(r.open))
	}
	if r.IntN(20) > 0 {
		return
	}
	replayed, fromSnapshot := New(r.limits), New(r.limits)
	replay(r.t, replayed, r.log)
	r.log = nil
	for _, id := range r.state.IDs() {
		r.log = append(r.log, r.state.Snapshot(id)...)
	}
	replay(r.t, fromSnapshot, r.log)
	replayed.Loaded(r.now, nowhere{})
	fromSnapshot.Loaded(r.now, nowhere{})
	for id, g := range replayed.groups {
		if other := fromSnapshot.groups[id]; other == nil || other.String() != g.String() ||
			!reflect.DeepEqual(g.offsets, other.offsets) {
			r.t.Errorf("the log tells %s, its snapshot %v", g, other)
		}
	}
	if len(replayed.groups) != len(fromSnapshot.groups) {
		r.t.Errorf("the log tells of %d groups, its snapshot of %d", len(replayed.groups), len(fromSnapshot.groups))
	}
}

// Tools that read Kafka's internal topic can read this one.
func TestRecordsHaveKafkasFormat(t *testing.T) {
	at, o := TopicPartition{
		Topic:     "topic",
		Partition: 3,
	}, Offset{
		Offset:      42,
		LeaderEpoch: 7,
		Metadata:    "text",
		TopicID:     model.TopicID{1, 15: 2},
		CommittedAt: 99,
	}
	r := offsetRecord("group", at, o)
	var key kmsg.OffsetCommitKey
	var value kmsg.OffsetCommitValue
	if err := key.ReadFrom(r.Key); err != nil ||
		key != (kmsg.OffsetCommitKey{Version: 1, Group: "group", Topic: "topic", Partition: 3}) {
		t.Errorf("key %+v, error %v", key, err)
	}
	if err := value.ReadFrom(r.Value); err != nil || value.Offset != 42 || value.LeaderEpoch != 7 ||
		value.Metadata != "text" ||
		value.CommitTimestamp != 99 ||
		value.TopicID != o.TopicID {
		t.Errorf("value %+v, error %v", value, err)
	}
	s := New(DefaultLimits())
	s.limits.InitialDelay = 0
	s.Join(
		time.Unix(1, 0),
		1,
		&JoinRequest{
			Group:            "group",
			NewMember:        "m",
			Instance:         "i",
			ClientID:         "c",
			ClientHost:       "h",
			SessionTimeout:   10 * time.Second,
			RebalanceTimeout: time.Minute,
			ProtocolType:     "consumer",
			Protocols:        []Protocol{{"range", []byte("says")}},
		},
	)
	out := s.Sync(
		time.Unix(2, 0),
		2,
		&SyncRequest{
			Caller:      Caller{Group: "group", Member: "m", Generation: 1},
			Assignments: map[MemberID][]byte{"m": []byte("has")},
		},
	)
	var groupKey kmsg.GroupMetadataKey
	var groupValue kmsg.GroupMetadataValue
	if err := groupKey.ReadFrom(out.Records[0].Key); err != nil ||
		groupKey != (kmsg.GroupMetadataKey{Version: 2, Group: "group"}) {
		t.Errorf("key %+v, error %v", groupKey, err)
	}
	want := kmsg.GroupMetadataValue{
		Version:               3,
		ProtocolType:          "consumer",
		Generation:            1,
		Protocol:              kmsg.StringPtr("range"),
		Leader:                kmsg.StringPtr("m"),
		CurrentStateTimestamp: 2000,
		Members: []kmsg.GroupMetadataValueMember{
			{MemberID: "m", InstanceID: kmsg.StringPtr("i"), ClientID: "c", ClientHost: "h",
				RebalanceTimeoutMillis: 60000, SessionTimeoutMillis: 10000, Subscription: []byte("says"), Assignment: []byte("has")},
		},
	}
	if err := groupValue.ReadFrom(out.Records[0].Value); err != nil || !reflect.DeepEqual(groupValue, want) {
		t.Errorf("value %+v, error %v", groupValue, err)
	}
}

func FuzzReplay(f *testing.F) {
	f.Add(groupKey("g"), []byte{0, 3})
	f.Add(offsetKey("g", TopicPartition{Topic: "t", Partition: 1}), offsetRecord("g", TopicPartition{Topic: "t", Partition: 1}, Offset{Offset: 1}).Value)
	f.Fuzz(func(t *testing.T, key, value []byte) {
		s := New(DefaultLimits())
		_ = s.Replay(record.Rec{Key: key, Value: value})
		readSubscription(value)
		readAssignment(value)
	})
}

// A name that does not fit into a record is refused: written, it would keep the whole partition from
// being read again.
func TestNamesThatRecordsHaveNoRoomForAreRefused(t *testing.T) {
	long, now := strings.Repeat("x", NameMax+1), time.Unix(1, 0)
	s := New(DefaultLimits())
	s.SetCluster(now, topics{"t": 1})
	var log []record.Rec
	join := func(change func(*JoinRequest)) {
		r := &JoinRequest{
			Group: "g", NewMember: "m", SessionTimeout: 10 * time.Second, RebalanceTimeout: time.Minute, ProtocolType: "consumer",
			Protocols: []Protocol{{Name: "range"}},
		}
		change(r)
		log = append(log, s.Join(now, 1, r).Records...)
	}
	join(func(r *JoinRequest) { r.Group = ID(long) })
	join(func(r *JoinRequest) { r.Instance = InstanceID(long) })
	join(func(r *JoinRequest) { r.ProtocolType = long })
	join(func(r *JoinRequest) { r.Protocols[0].Name = long })
	for _, c := range []Caller{
		{Group: ID(long), Member: "m"}, {Group: "g", Member: MemberID(long)}, {Group: "g", Member: "m", Instance: InstanceID(long)},
	} {
		_, out, err := s.Beat(now, &Beat{Caller: c, Kind: Consumer, Topics: []string{"t"}, RebalanceTimeout: time.Minute})
		if log = append(log, out.Records...); err == nil {
			t.Error("a heartbeat with a name that is too long was taken")
		}
	}
	_, out, err := s.Commit(now, &CommitRequest{Caller: Caller{Group: ID(long), Generation: NoGeneration}, Offsets: []Commit{{}}})
	if log = append(log, out.Records...); err == nil {
		t.Error("a commit with a name that is too long was taken")
	}
	if len(s.groups) > 0 || len(log) > 0 {
		t.Errorf("%d groups and %d records came of it", len(s.groups), len(log))
	}
}
