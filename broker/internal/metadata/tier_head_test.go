package metadata

import (
	"reflect"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
)

// headStory has a tiered partition whose offsets 0 to 9 are in the store.
type headStory struct {
	*story
	id model.Partition
}

func newHeadStory(t *testing.T) headStory {
	s := headStory{story: threeBrokers(t)}
	for _, n := range s.image.SortedNodes() {
		s.decide(&ReachStore{Node: n.ID, Location: "/store", Token: "token"})
	}
	s.line("create t remote.storage.enable=true remote.log.delete.on.disable=true")
	s.id = s.topicNamed("t").Partitions[0].ID
	s.decide(&RaiseHead{HeadWriter: s.writer()})
	s.decide(s.commit(10, "first"))
	s.expectHead(0, 10, "first")
	return s
}

func (s headStory) writer() HeadWriter {
	return HeadWriter{
		Partition: s.id, LeaderEpoch: s.image.Partition(s.id).LeaderEpoch, Prefix: s.image.StorePrefix(s.id),
		Lineage: s.image.Lineage,
	}
}

// commit is what the leader sends for a manifest that builds on the present head.
func (s headStory) commit(end model.Offset, manifest string) *CommitHead {
	old := s.image.Head(s.id)
	head := Head{Start: old.Start, End: end, Generation: old.Generation + 1, Manifest: manifest}
	return &CommitHead{HeadWriter: s.writer(), After: old.Generation, Head: head}
}

func (s headStory) expectHead(start, end model.Offset, manifest string) {
	s.t.Helper()
	if h := s.image.Head(s.id); h == nil || h.Start != start || h.End != end || h.Manifest != manifest {
		s.t.Fatalf("the head is %+v, want %d to %d in manifest %q", h, start, end, manifest)
	}
}

func (s headStory) expectUnchanged(cmd Command, says string) {
	s.t.Helper()
	before := s.image
	if got := s.propose(cmd); !strings.Contains(got, says) || s.image != before {
		s.t.Errorf("%+v: got %q, want %q and no change", cmd, got, says)
	}
}

func TestRepeatedCommitChangesNothing(t *testing.T) {
	s := newHeadStory(t)
	second, rival := s.commit(20, "second"), s.commit(30, "rival")
	s.decide(second)
	s.expectUnchanged(second, "nothing to write")
	s.expectUnchanged(rival, "the head has generation 2")
	s.decide(s.commit(30, "third"))
	s.expectUnchanged(second, "the head has generation 3")
	s.expectUnchanged(s.commit(29, "shorter"), "NOT_LEADER")
	s.expectHead(0, 30, "third")
}

func TestOnlyThePresentLeaderChangesAHead(t *testing.T) {
	s := newHeadStory(t)
	deposed := s.commit(20, "deposed")
	s.line("fence " + s.image.Partition(s.id).Leader.String())
	s.expectUnchanged(deposed, "leader epoch is 1")
	s.expectUnchanged(&RaiseHead{HeadWriter: deposed.HeadWriter, To: 5}, "leader epoch is 1")

	s = newHeadStory(t)
	earlier := s.commit(20, "of an earlier era")
	s.line("alter t remote.storage.enable=false")
	s.expectUnchanged(earlier, "switched off")
	s.line("alter t remote.storage.enable=true")
	s.expectUnchanged(earlier, "switched off")
	if purges := s.image.Tier.Purges; len(purges) != 1 || !strings.HasPrefix(earlier.Prefix, purges[0]) ||
		strings.HasPrefix(s.writer().Prefix, purges[0]) {
		t.Errorf("the purges are %v, want one with %s and without %s", purges, earlier.Prefix, s.writer().Prefix)
	}
}

func TestManifestInAStoreThatWasLeftIsNotCommitted(t *testing.T) {
	s := newHeadStory(t)
	late := s.commit(20, "late")
	late.Token = s.image.Tier.Token
	move := &ReachStore{Node: 1, Location: "/moved", Token: "moved", Replaces: late.Token}
	s.expectUnchanged(move, "nothing to write")
	move.KeepsTopics = true
	s.decide(move)
	s.expectUnchanged(late, "a store that the cluster has left")
	s.expectHead(0, 10, "first")
}

func TestObjectsBelongToOneTopicAtMost(t *testing.T) {
	s := newHeadStory(t)
	prefix := s.image.TopicPrefix(s.id.Topic)
	restore := &RestoreFromStore{
		Token: s.image.Tier.Token, Prefix: prefix, Topic: *s.image.Describe(s.topicNamed("t")),
		Heads: []Head{*s.image.Head(s.id)},
	}
	s.expectUnchanged(restore, "the cluster has this topic")
	s.expectUnchanged(&PurgeFromStore{Prefix: prefix}, "these are the objects of")
	s.decide(&DeleteTopic{ID: s.id.Topic})
	s.expectUnchanged(restore, "was deleted")

	restore.Prefix, restore.Heads[0].Epoch = "topics/other-1/", 7
	s.decide(restore)
	p := s.topicNamed("t").Partitions[0]
	if s.id = p.ID; p.LeaderEpoch != 8 || s.image.StorePrefix(p.ID) != "topics/other-1/0/" {
		t.Errorf("got leader epoch %d and the prefix %s", p.LeaderEpoch, s.image.StorePrefix(p.ID))
	}
	s.decide(s.commit(20, "second"))
	s.decide(&DeleteTopic{ID: s.id.Topic})
	if !s.image.Tier.IsPurged(restore.Prefix) {
		t.Errorf("the purges are %v, want the restored topic's prefix among them", s.image.Tier.Purges)
	}
}

func TestUploadBringsNoDeletedRecordsBack(t *testing.T) {
	s := newHeadStory(t)
	underWay := s.commit(20, "second")
	s.decide(&RaiseHead{HeadWriter: s.writer(), To: 4})
	s.expectUnchanged(&RaiseHead{HeadWriter: s.writer(), To: 3}, "nothing to write")
	s.decide(underWay)
	s.expectHead(4, 20, "second")

	underWay = s.commit(30, "third")
	s.decide(&RaiseHead{HeadWriter: s.writer(), To: 25})
	s.expectUnchanged(underWay, "the head has generation")
	s.expectHead(25, 25, "")
}

func TestRestoredLeaderMustSearchTheStore(t *testing.T) {
	s := newHeadStory(t)
	report := func(id model.NodeID, isRestored bool) (isUnsure bool) {
		copies := []CopyReport{{Partition: s.id, State: CopyCut, End: 10}}
		s.decide(&ReportCopies{Node: id, Epoch: s.image.Nodes[id].Epoch, Copies: copies, IsRestored: isRestored})
		return s.image.Head(s.id).Unsure
	}
	leader := func() model.NodeID { return s.image.Partition(s.id).Leader }
	if report(leader(), false) {
		t.Error("a power cut makes the head unsure")
	}
	whole := model.WithoutNode(s.image.Partition(s.id).ISR, leader())
	if report(whole[len(whole)-1], true) {
		t.Error("a restored follower makes the head unsure")
	}
	if !report(leader(), true) {
		t.Fatal("a restored leader trusts the head")
	}
	s.expectUnchanged(s.commit(20, "blind"), "no known head")
	s.expectUnchanged(&RaiseHead{HeadWriter: s.writer(), To: 5}, "has not been searched")

	found := s.commit(50, "found")
	found.IsFound, found.Head.Generation, found.Head.Epoch = true, 9, 70
	s.decide(found)
	s.expectHead(0, 50, "found")
	if p := s.image.Partition(s.id); p.LeaderEpoch <= 70 || s.image.Head(s.id).Unsure {
		t.Errorf("leader epoch %d and head %+v, want an epoch after the store's", p.LeaderEpoch, s.image.Head(s.id))
	}
}

func TestSnapshotHasTheHeads(t *testing.T) {
	s := newHeadStory(t)
	snapshot, err := s.image.Encode()
	if err != nil {
		t.Fatal(err)
	}
	decoded, err := DecodeImage(snapshot)
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(decoded.Tier, s.image.Tier) {
		t.Errorf("got %+v, want %+v", decoded.Tier, s.image.Tier)
	}
}

func TestSwitchingTieringOffBringsNoDeletedRecordsBack(t *testing.T) {
	s := newHeadStory(t)
	s.decide(&RaiseHead{HeadWriter: s.writer(), To: 4})
	s.decide(&AlterTopic{ID: s.id.Topic, Set: map[string]string{KeyRemoteStorage: "false"}})
	if got := s.image.Partition(s.id).LogStart; got != 4 {
		t.Errorf("the log starts at %d, and the records before 4 were deleted", got)
	}
}
