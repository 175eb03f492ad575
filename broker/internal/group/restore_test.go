package group

import (
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// restoring is a cluster whose topic t has come back from a backup, with a new id.
type restoring struct {
	topics
	at time.Time
}

func (c restoring) Named(name string) (Topic, bool) {
	t, ok := c.topics.Named(name)
	if name == "t" {
		t.ID = idOf("restored")
	}
	return t, ok
}

func (c restoring) WithID(id model.TopicID) (Topic, bool) {
	if id == idOf("restored") {
		return c.Named("t")
	}
	t, ok := c.topics.WithID(id)
	return t, ok && t.Name != "t"
}

func (restoring) IsBeingRestored(model.TopicID) bool { return false }

func (restoring) IsRestored(id model.TopicID) bool { return id == idOf("restored") }

func (c restoring) RestoredTopics() []RestoredTopic {
	t, _ := c.Named("t")
	return []RestoredTopic{{Topic: t, CreatedAt: c.at}}
}

// readers are groups of one member, named by their kind and the topic that they read.
type readers struct {
	*story
}

func newReaders(t *testing.T) readers {
	r := readers{&story{t: t, now: time.Unix(1000, 0), limits: DefaultLimits(), topics: topics{"t": 1, "u": 1}}}
	r.limits.InitialDelay = 0
	r.state = New(r.limits)
	r.state.SetCluster(r.now, r.topics)
	r.join("t")
	r.join("u")
	return r
}

func (r readers) keep(out Output) { r.log = append(r.log, out.Records...) }

func (r readers) join(topic string) {
	id := ID("classic-" + topic)
	r.keep(r.state.Join(r.now, 1, &JoinRequest{
		Group: id, NewMember: "a", SessionTimeout: time.Minute, RebalanceTimeout: time.Minute,
		ProtocolType: consumerProtocol, Protocols: []Protocol{{Name: "range", Metadata: says([]string{topic}, nil)}},
	}))
	caller := Caller{Group: id, Member: "a", Generation: r.state.groups[id].generation}
	r.keep(r.state.Sync(r.now, 2, &SyncRequest{Caller: caller}))
	for _, kind := range []Kind{Consumer, Share} {
		_, out, err := r.state.Beat(r.now, &Beat{
			Caller: Caller{Group: ID(string(kind) + "-" + topic), Member: "a"}, Kind: kind,
			Topics: []string{topic}, Owned: []model.Partition{}, RebalanceTimeout: time.Minute,
		})
		if err != nil {
			r.t.Fatal(err)
		}
		r.keep(out)
	}
}

func (r readers) move(c Cluster) {
	r.state = New(r.limits)
	replay(r.t, r.state, r.log)
	r.state.Loaded(r.now, c)
	r.keep(r.state.SetCluster(r.now, c))
}

func (r readers) expectEmpty(want string) {
	r.t.Helper()
	var got []string
	for _, id := range r.state.IDs() {
		if r.state.groups[id].phase() == Empty {
			got = append(got, string(id))
		}
	}
	if strings.Join(got, " ") != want {
		r.t.Errorf("the groups %q have no members, expected %q", got, want)
	}
}

func TestReadersOfARestoredTopicAreRemovedOnce(t *testing.T) {
	for name, notice := range map[string]func(readers, Cluster){
		"by their coordinator": func(r readers, c Cluster) { r.keep(r.state.SetCluster(r.now, c)) },
		"by the next one":      readers.move,
	} {
		t.Run(name, func(t *testing.T) {
			r := newReaders(t)
			after := restoring{r.topics, r.now.Add(time.Second)}
			r.now = r.now.Add(2 * time.Second)
			notice(r, after)
			r.expectEmpty("classic-t consumer-t")
			r.join("t")
			r.keep(r.state.SetCluster(r.now, after))
			r.move(after)
			r.expectEmpty("")
		})
	}
}

// aheadOfRestore is the view of a coordinator that has not been told yet what its node knows.
type aheadOfRestore struct{ topics }

func (aheadOfRestore) IsBeingRestored(model.TopicID) bool { return false }
func (aheadOfRestore) IsRestored(id model.TopicID) bool   { return id == idOf("restored") }
func (aheadOfRestore) RestoredTopics() []RestoredTopic    { return nil }

func TestNoMemberCommitsInARestoredTopicBeforeItsReadersAreRemoved(t *testing.T) {
	r := newReaders(t)
	r.state.SetCluster(r.now, aheadOfRestore{r.topics})
	request := &CommitRequest{
		Caller:  Caller{Group: "classic-t", Member: "a", Generation: 1},
		Offsets: []Commit{{TopicPartition: place("t/0"), Offset: Offset{Offset: 150, TopicID: idOf("restored")}}},
	}
	if _, _, err := r.state.Commit(r.now, request); err != errRestoreUnseen {
		t.Errorf("a commit: got %v, expected to be told to try again", err)
	}
	if _, _, err := r.state.CommitInTransaction(r.now, request, Transaction{Number: 1}); err != errRestoreUnseen {
		t.Errorf("a commit in a transaction: got %v, expected to be told to try again", err)
	}
}
