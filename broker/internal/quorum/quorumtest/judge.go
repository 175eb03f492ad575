// Package quorumtest holds the members of a metadata quorum, and their stores, to raft's rules. It does not import
// package quorum, so that the tests of that package can use it.
package quorumtest

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// The rules of a Judge.
const (
	// OneContent says that entries with the same index and term are equal.
	OneContent = "one-content"
	// OneWriter says that all entries of a term are first stored by the same member.
	OneWriter = "one-writer"
	// OneApplied says that all members apply the same entry at an index.
	OneApplied = "one-applied"
	// SameVoters says that members whose logs end at the same entry count the same voters.
	SameVoters = "same-voters"
	// SameImage says that members which have applied the same index have the same state.
	SameImage = "same-image"
)

// Judge compares the members of one quorum, across their restarts. It is safe for concurrent use.
type Judge struct {
	fail func(rule, detail string)

	mu    sync.Mutex // guards first
	first map[subject]claim
}

// subject is one thing on which a rule wants all members to agree. A number that does not matter to the rule is zero.
type subject struct {
	rule        string
	index, term uint64
}

func (s subject) String() string {
	switch {
	case s.index == 0:
		return fmt.Sprintf("term %d", s.term)
	case s.term == 0:
		return fmt.Sprintf("index %d", s.index)
	}
	return fmt.Sprintf("index %d of term %d", s.index, s.term)
}

// claim is what a member has for a subject.
type claim struct{ member, value string }

// NewJudge returns a judge that calls fail for each violation, on a goroutine of the member that showed it.
func NewJudge(fail func(rule, detail string)) *Judge {
	return &Judge{fail: fail, first: map[subject]claim{}}
}

// Clone returns a judge that knows what this one does now, and none of what it learns later.
func (j *Judge) Clone() *Judge {
	j.mu.Lock()
	defer j.mu.Unlock()
	return &Judge{fail: j.fail, first: maps.Clone(j.first)}
}

// Witness reports one process of a member to a Judge. It is for quorum.Config.Witness.
type Witness struct {
	judge  *Judge
	member string
	// next is the index that the process applies next. It is zero after a snapshot, whose index is not told.
	next uint64
}

// Witness returns the witness for one start of a member.
func (j *Judge) Witness(member string) *Witness { return &Witness{judge: j, member: member, next: 1} }

// compare holds a value against the first one that any member had, and reports whether it is that first one.
func (w *Witness) compare(s subject, value string) (isFirst bool) {
	j := w.judge
	j.mu.Lock()
	first, isKnown := j.first[s]
	if !isKnown {
		j.first[s] = claim{w.member, value}
	}
	j.mu.Unlock()
	if isKnown && first.value != value {
		j.fail(s.rule, fmt.Sprintf("at %v, %s has %s, and %s had %s", s, w.member, value, first.member, first.value))
	}
	return !isKnown
}

// Storing implements quorum.Witness. An empty configuration is unknown, and is not compared.
func (w *Witness) Storing(entries []*raft.Log, inForce raft.Configuration) {
	for _, entry := range entries {
		// A leader stores an entry before it sends it, so whoever stores it first has made it.
		if w.compare(subject{OneContent, entry.Index, entry.Term}, describe(entry)) {
			w.compare(subject{rule: OneWriter, term: entry.Term}, "an entry made by "+w.member)
		}
		if len(inForce.Servers) > 0 {
			w.compare(subject{SameVoters, entry.Index, entry.Term}, describeVoters(inForce))
		}
		if entry.Type == raft.LogConfiguration {
			inForce = raft.DecodeConfiguration(entry.Data)
		}
	}
}

// Applied implements quorum.Witness. A state that cannot be encoded is not compared: its machine has stopped.
func (w *Witness) Applied(entries []*raft.Log, encodeState func() ([]byte, error)) {
	for _, entry := range entries {
		// Raft keeps no-ops and barriers from the machine. Another member must not apply a command in their place.
		for ; w.next != 0 && w.next < entry.Index; w.next++ {
			w.compare(subject{rule: OneApplied, index: w.next}, "nothing to apply")
		}
		w.compare(subject{rule: OneApplied, index: entry.Index}, describe(entry))
		w.next = entry.Index + 1
	}
	if state, err := encodeState(); err == nil {
		w.compare(subject{rule: SameImage, index: w.next - 1}, "a state of "+describeBytes(state))
	}
}

// Restored implements quorum.Witness.
func (w *Witness) Restored() { w.next = 0 }

func describe(entry *raft.Log) string {
	return fmt.Sprintf("a %v of term %d with %s", entry.Type, entry.Term, describeBytes(entry.Data))
}

func describeBytes(b []byte) string {
	return fmt.Sprintf("%d bytes (checksum %08x)", len(b), crc32.ChecksumIEEE(b))
}

func describeVoters(c raft.Configuration) string {
	var voters []raft.ServerID
	for _, member := range c.Servers {
		if member.Suffrage == raft.Voter {
			voters = append(voters, member.ID)
		}
	}
	slices.Sort(voters)
	return fmt.Sprintf("the voters %v", voters)
}
