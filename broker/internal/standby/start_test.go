package standby

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

func TestStandbyBeginsWhereItsSourceDoesWhateverFails(t *testing.T) {
	for seed := range uint64(60) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			p, failures := newPair(1), 4
			sometimes := func() error {
				if failures == 0 || random.IntN(3) > 0 {
					return nil
				}
				failures--
				return errors.New("the leader has changed")
			}
			p.failFetch, p.failAppend, p.failListOffset, p.failDelete = sometimes, sometimes, sometimes, sometimes
			p.theirs[0].add(strings.Fields([]string{"ab cd", "ab cd ef", "abcdef"}[seed%3])...)
			p.theirs[0].start = 4
			p.follow(t)
			// A promotion may come as soon as the standby says that it has everything.
			for isDone := false; !isDone; {
				p.after(roundTrip/2, func() {
					told := p.told(0)
					isDone = told.End != nil && *told.End == p.theirs[0].end && !told.IsUnchecked
					if isDone && p.own[0].start != 4 {
						t.Errorf("seed %d: the log starts at offset %d, expected 4", seed, p.own[0].start)
					}
				})
			}
		})
	}
}

// The leader before has appended the first records, and has not moved the start. The source may have moved its own.
func TestNextLeaderMovesTheStartOverNoRecord(t *testing.T) {
	for theirs := range model.Offset(9) {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(1)
			p.theirs[0].add("abcd", "ef", "gh")
			p.theirs[0].start = theirs
			p.own[0] = memoryLog{end: 4, batches: record.NewGap(0, 3, 0)}
			p.own[0].add("ef")
			p.follow(t)
			p.after(time.Second, func() {
				if got, want := p.own[0].start, min(theirs, 4); got != want {
					t.Errorf("the source starts at %d and the standby at %d, expected %d", theirs, got, want)
				}
			})
		})
	}
}
