package quorum

import (
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"
)

// Raft's keys for its term and its vote.
const (
	termKey      = "CurrentTerm"
	voteTermKey  = "LastVoteTerm"
	candidateKey = "LastVoteCand"
)

// bootstrapTerm is the term of the first configuration. No leader is elected in it.
const bootstrapTerm = 1

// batchStore is a Store that can set several keys of raft's stable store with one sync, all or none. A number is eight
// bytes, big endian.
type batchStore interface {
	SetAll(values map[string][]byte) error
}

// voteStore is raft's stable store. It writes a vote whole, where raft would write the vote's term and then its
// candidate. A crash between those two leaves a vote for the previous candidate in the new term, and raft repeats a
// stored vote without comparing logs.
type voteStore struct {
	*watchedStore
	// onTerm is told of each term that begins while the member runs. It must be quick.
	onTerm func()

	// Raft's main loop owns these two.
	term     uint64 // as stored
	voteTerm uint64 // of the vote whose candidate raft gives next

	isWriting atomic.Bool
}

// openVoteStore writes the stored term again, so that a member whose disk takes no writes does not start.
func openVoteStore(s *watchedStore, onTerm func()) (*voteStore, error) {
	term, err := s.GetUint64([]byte(termKey))
	if err != nil && err.Error() != errKeyNotFound.Error() {
		return nil, fmt.Errorf("read raft's term: %w", err)
	}
	if err := s.SetUint64([]byte(termKey), term); err != nil {
		return nil, fmt.Errorf("write raft's term: %w", err)
	}
	return &voteStore{watchedStore: s, onTerm: onTerm, term: term}, nil
}

// SetUint64 implements raft.StableStore.
func (s *voteStore) SetUint64(key []byte, value uint64) error {
	switch string(key) {
	case termKey:
		return s.setTerm(value)
	case voteTermKey:
		s.voteTerm = value
		return nil
	}
	return s.watchedStore.SetUint64(key, value)
}

func (s *voteStore) setTerm(term uint64) error {
	if term == s.term {
		return nil // Raft gives the same term again whenever it steps down.
	}
	err := s.write(func() error { return s.Store.SetUint64([]byte(termKey), term) })
	if err != nil {
		return err
	}
	s.term = term
	s.onTerm()
	return nil
}

// Set implements raft.StableStore. Raft gives the candidate last, and neither counts nor grants the vote before that
// has returned.
func (s *voteStore) Set(key, value []byte) error {
	if string(key) != candidateKey {
		return s.watchedStore.Set(key, value)
	}
	began := time.Now()
	if err := s.write(func() error { return storeVote(s.Store, s.term, s.voteTerm, value) }); err != nil {
		return err
	}
	s.allowFor(time.Since(began))
	return nil
}

func (s *voteStore) write(change func() error) error {
	s.isWriting.Store(true)
	defer s.isWriting.Store(false)
	return s.watch(change)
}

// storeVote stores a vote of the present term, which is durable already.
func storeVote(s Store, term, voteTerm uint64, candidate []byte) error {
	if batch, ok := s.(batchStore); ok {
		return batch.SetAll(map[string][]byte{
			termKey:      binary.BigEndian.AppendUint64(nil, term),
			voteTermKey:  binary.BigEndian.AppendUint64(nil, voteTerm),
			candidateKey: candidate,
		})
	}
	// A crash between these two changes only the vote of a past term, for which raft takes no request.
	if err := s.Set([]byte(candidateKey), candidate); err != nil {
		return err
	}
	return s.SetUint64([]byte(voteTermKey), voteTerm)
}
