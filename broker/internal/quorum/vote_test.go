package quorum

import (
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/internal/leaf/awake"
)

// mortalStore takes a number of writes, as if the process were killed after them.
type mortalStore struct {
	Store
	left int
}

func (s *mortalStore) survives(write func() error) error {
	s.left--
	if s.left < 0 {
		return syscall.EIO
	}
	return write()
}

func (s *mortalStore) Set(key, value []byte) error {
	return s.survives(func() error { return s.Store.Set(key, value) })
}

func (s *mortalStore) SetUint64(key []byte, value uint64) error {
	return s.survives(func() error { return s.Store.SetUint64(key, value) })
}

func TestKillInsideAVoteLeavesNoVoteForThePreviousCandidate(t *testing.T) {
	t.Parallel()
	for writes := range 3 {
		disk := &remountable{InmemStore: raft.NewInmemStore()}
		succeed(t, storeVote(disk, 2, 2, []byte("previous")))
		err := storeVote(&mortalStore{disk, writes}, 3, 3, []byte("next"))
		term, candidate := must(disk.GetUint64([]byte(voteTermKey)))(t), must(disk.Get([]byte(candidateKey)))(t)
		if (term == 3) != (err == nil) || term == 3 && string(candidate) != "next" {
			t.Errorf("after %d writes and %v, the vote of term %d is for %s", writes, err, term, candidate)
		}
	}
}

func TestTermIsDurableAtOnceAndAVoteWithItsCandidate(t *testing.T) {
	t.Parallel()
	disk := must(openStore(t.TempDir(), quiet()))(t)
	defer func() { succeed(t, disk.Close()) }()
	elections := 0
	watched := watchStore(disk, new(awake.Clock), func(err error) { t.Error(err) })
	votes := must(openVoteStore(watched, func() { elections++ }))(t)
	succeed(t, votes.SetUint64([]byte(termKey), 7))
	succeed(t, votes.SetUint64([]byte(termKey), 7))
	if term := must(disk.GetUint64([]byte(termKey)))(t); term != 7 || elections != 1 {
		t.Errorf("term %d is stored after %d elections, want 7 after 1", term, elections)
	}
	succeed(t, votes.SetUint64([]byte(voteTermKey), 7))
	if term, err := disk.GetUint64([]byte(voteTermKey)); err == nil {
		t.Errorf("the vote's term %d is stored without its candidate", term)
	}
	succeed(t, votes.Set([]byte(candidateKey), []byte("next")))
	term, candidate := must(disk.GetUint64([]byte(voteTermKey)))(t), must(disk.Get([]byte(candidateKey)))(t)
	if term != 7 || string(candidate) != "next" {
		t.Errorf("the vote of term %d is for %s", term, candidate)
	}
}

// If raft gave the candidate first, the stored vote would have the term of the vote before it.
func TestRaftStoresItsTermAndVoteUnderTheKnownKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 2, SnapshotPolicy{})
		leader, voter := l.nodes[0], l.nodes[1]
		for _, key := range []string{termKey, voteTermKey} {
			if got := must(voter.disk.GetUint64([]byte(key)))(t); got != leader.raft.CurrentTerm() {
				t.Errorf("%s is %d in term %d", key, got, leader.raft.CurrentTerm())
			}
		}
		if got := must(voter.disk.Get([]byte(candidateKey)))(t); string(got) != string(leader.header().Addr) {
			t.Errorf("the vote is for %s, want %s", got, leader.header().Addr)
		}
	})
}
