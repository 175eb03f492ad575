package metadata

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/trie"
)

func TestPurgeOfAnotherTopicDoesNotConcernATieredOne(t *testing.T) {
	tiered, off, again, plain := model.TopicID{1}, model.TopicID{2}, model.TopicID{3}, model.TopicID{4}
	allowed := &Topic{Config: map[string]string{keyDeleteOnDisable: "true"}}
	im := &Image{
		Topics: trie.From(map[model.TopicID]*Topic{tiered: allowed, off: allowed, again: allowed, plain: {}}),
		Tier: &Tier{
			Topics: trie.From(map[model.TopicID]*StoredTopic{tiered: {}, again: {Era: 9}}),
			Purges: []string{(&StoredTopic{Era: 5}).prefix(again)},
		},
	}
	for id := range im.Topics.All() {
		im.indexUntiered(id)
	}
	if got := im.MayHaveLeftStore(); !maps.Equal(got, map[model.TopicID]bool{off: true, again: true}) {
		t.Errorf("got %v", got)
	}
}

func TestDeletionsDifferInRecordsAndUploadsDoNot(t *testing.T) {
	with := func(head Head, purges ...string) *Tier {
		return &Tier{Topics: trie.From(map[model.TopicID]*StoredTopic{{}: {Heads: []*Head{&head}}}), Purges: purges}
	}
	for later, want := range map[*Tier]bool{
		with(Head{End: 9}): false, with(Head{Start: 1, End: 5}): true, with(Head{End: 5}, "topics/x/"): true, {}: true,
	} {
		if got := later.DiffersInRecords(with(Head{End: 5})); got != want {
			t.Errorf("%+v: got %v", later, got)
		}
	}
}

// The model is the list of the purges that were ordered in the present store, or in one that was moved there.
func TestPurgesStayWithTheirStore(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 1))
		s := newHeadStory(t)
		var want []string
		for step := range 40 {
			tier, name := s.image.Tier, fmt.Sprint("s", step)
			reach := &ReachStore{Node: 1, Location: "/" + name, Token: name, Replaces: tier.Token}
			switch random.IntN(6) {
			case 0:
				s.line("create t remote.storage.enable=true")
			case 1:
				if topic := s.topicNamed("t"); topic != nil {
					want = append(want, s.image.TopicPrefix(topic.ID))
					s.decide(&DeleteTopic{ID: topic.ID})
				}
			case 2:
				want = append(want, "topics/"+name+"/")
				s.decide(&PurgeFromStore{Prefix: "topics/" + name + "/"})
			case 3: // Another node reaches the same store.
				s.decide(&ReachStore{Node: model.NodeID(1 + random.IntN(3)), Location: tier.Location, Token: tier.Token})
			case 4: // The store is moved.
				reach.KeepsTopics = true
				s.decide(reach)
			case 5: // Another store is taken over, which tiered topics prevent.
				if tier.Topics.Len() == 0 {
					want = nil
				}
				s.decide(reach)
			}
			if got := s.image.Tier.Purges; !slices.Equal(got, want) {
				t.Fatalf("seed %d, step %d: the purges are %v, want %v", seed, step, got, want)
			}
		}
	}
}
