package quorum

import (
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/raft"
)

func adoptionAt(dir string, index, term uint64, content string) Adoption {
	offer := SnapshotOffer{raft.SnapshotMeta{Version: 1, Index: index, Term: term}}
	return Adoption{Dir: dir, Logger: quiet(), Offer: offer, Content: []byte(content)}
}

func TestAdoptionLeavesNothingForkedAndForgetsNoPromise(t *testing.T) {
	dir := t.TempDir()
	log, _, err := openOnDisk(dir, quiet())
	if err != nil {
		t.Fatal(err)
	}
	promises := []string{termKey, "LastVoteTerm", "LastVoteCand"}
	for _, key := range promises {
		err = errors.Join(err, log.SetUint64([]byte(key), 7))
	}
	for index := uint64(1); index <= 9; index++ {
		err = errors.Join(err, log.StoreLog(&raft.Log{Index: index, Term: 2}))
	}
	if err := errors.Join(err, log.Close(), Adopt(adoptionAt(dir, 3, 2, "forked"))); err != nil {
		t.Fatal(err)
	}

	for name, a := range map[string]Adoption{
		"beyond the log":          adoptionAt(dir, 10, 2, "wrong"),
		"of another term":         adoptionAt(dir, 6, 3, "wrong"),
		"before its own snapshot": adoptionAt(dir, 2, 2, "wrong"),
	} {
		if Adopt(a) == nil {
			t.Fatalf("a snapshot %s was adopted", name)
		}
	}
	for _, content := range []string{"first attempt", "agreed"} {
		if err := Adopt(adoptionAt(dir, 6, 2, content)); err != nil {
			t.Fatal(err)
		}
	}

	log, snapshots, err := openOnDisk(dir, quiet())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	if first, last := must(log.FirstIndex())(t), must(log.LastIndex())(t); first != 7 || last != 9 {
		t.Errorf("the log has the entries %d to %d, want 7 to 9", first, last)
	}
	for _, key := range promises {
		if got := must(log.GetUint64([]byte(key)))(t); got != 7 {
			t.Errorf("%s is %d, want 7", key, got)
		}
	}
	listed := must(snapshots.List())(t)
	if len(listed) != 1 {
		t.Fatalf("there are %d snapshots, want one", len(listed))
	}
	_, content, err := snapshots.Open(listed[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = content.Close() }()
	if got := string(must(io.ReadAll(content))(t)); got != "agreed" {
		t.Errorf("the snapshot has %q", got)
	}
}

func TestOfferedSnapshotIsReadInParts(t *testing.T) {
	leader := startCluster(t, 1).leader()
	_, index, err := leader.Propose(t.Context(), []byte("some entry"))
	if err != nil {
		t.Fatal(err)
	}
	offer := must(leader.OfferSnapshot(t.Context(), index))(t)
	var content []byte
	for offset := int64(0); offset < offer.Bytes(); offset += 3 {
		content = append(content, must(leader.ReadSnapshot(offer, offset, 3))(t)...)
	}
	if want := must(leader.machine.Snapshot()())(t); string(content) != string(want) || offer.Index() != index {
		t.Errorf("got %q at index %d, want %q at %d", content, offer.Index(), want, index)
	}
	if _, err := leader.OfferSnapshot(t.Context(), index+1); err == nil {
		t.Error("a snapshot was offered for an entry that does not exist")
	}
}
