package app

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

var only = intercept.Partition{Topic: "in"}

// ledgerOf has n acknowledged inputs on one partition, whose ids are their offsets.
func ledgerOf(n int) *ledger {
	l := newLedger(map[string]int{"in": 1})
	for i := range n {
		l.sent(l.send(input{record: &kgo.Record{Topic: "in"}, id: strconv.Itoa(i), want: effect.One}, effect.Unknown), int64(i), nil)
	}
	return l
}

func event(kind intercept.EventKind, from, to int64) intercept.Event {
	span := intercept.Span{Partition: intercept.Partition{Topic: "in"}, From: from, To: to}
	return intercept.Event{Kind: kind, Copy: "copy 1#1", Group: "g", Spans: []intercept.Span{span}}
}

func expectDebt(t *testing.T, l *ledger, want debt) {
	t.Helper()
	if got := l.debtBefore(l.tally().inputs); got != want {
		t.Errorf("the debt is %+v, expected %+v", got, want)
	}
}

func TestAnInputIsOverdueOnlyOnceItsOffsetIsCommitted(t *testing.T) {
	l := ledgerOf(4)
	l.observe(event(intercept.Committed, 0, 1))
	l.add([]effect.Output{{ID: "0"}, {ID: "3"}})
	expectDebt(t, l, debt{waiting: 2})

	inTransaction := event(intercept.Committed, 0, 3)
	inTransaction.Transactional = true
	l.observe(inTransaction)
	l.observe(event(intercept.TxnAborted, 0, 0))
	l.observe(event(intercept.TxnCommitted, 0, 0))
	expectDebt(t, l, debt{waiting: 2})

	l.observe(inTransaction)
	l.observe(event(intercept.TxnCommitted, 0, 0))
	expectDebt(t, l, debt{overdue: 2})
}

func TestInputsBeforeTheFirstFetchAreNotOwed(t *testing.T) {
	l := ledgerOf(4)
	l.observe(event(intercept.Delivered, 2, 3))
	l.observe(event(intercept.Delivered, 4, 5)) // Only the first counts.
	expectDebt(t, l, debt{waiting: 2})
}

func TestOnlyAnIdleCopyGetsALargerWindow(t *testing.T) {
	for idle, want := range map[time.Duration]int{-time.Hour: windowMin, time.Hour: windowMin + 1} {
		l := ledgerOf(windowMin)
		l.observe(event(intercept.Delivered, 0, 1))
		l.progressAt["copy 1"] = time.Now().Add(-idle) // on another partition
		if l.hasRoom(only) || l.partitions[only].window != want {
			t.Errorf("idle for %s: the window is %d, expected %d", idle, l.partitions[only].window, want)
		}
	}
}

func TestTheWindowClosesOnAProgramThatIsBehind(t *testing.T) {
	l := ledgerOf(3 * windowMin)
	l.add([]effect.Output{{ID: "0"}})
	if l.hasRoom(only) {
		t.Error("there is room behind a backlog")
	}
	l.observe(event(intercept.Committed, 0, 3*windowMin))
	if !l.hasRoom(only) {
		t.Error("inputs that are lost take room")
	}
}

func TestAWindowThatWasDroppedWholeGrowsWhileTheCopyWorksElsewhere(t *testing.T) {
	l := ledgerOf(windowMin)
	l.observe(event(intercept.Delivered, 0, windowMin))
	l.progressAt["copy 1"], l.partitions[only].movedAt = time.Now().Add(time.Hour), time.Now().Add(-time.Hour)
	if l.hasRoom(only) || !l.hasRoom(only) {
		t.Errorf("the window has gained %d, expected 1", l.partitions[only].extra)
	}
}

// fill sends inputs until the window is full, and returns how many it took.
func fill(l *ledger) (admitted int) {
	for ; l.hasRoom(only); admitted++ {
		offset := l.tally().inputs
		in := input{record: &kgo.Record{Topic: "in"}, id: strconv.Itoa(offset), want: effect.One}
		l.sent(l.send(in, effect.Unknown), int64(offset), nil)
	}
	return admitted
}

// fillFor does that at the feeder's pace, and needs virtual time. each is called before every turn.
func fillFor(l *ledger, d time.Duration, each func()) (admitted int) {
	for range d / feedEvery {
		time.Sleep(feedEvery)
		each()
		admitted += fill(l)
	}
	return admitted
}

func TestTheWindowOfAFastProgramGrowsAsSoonAsThatOfASlowOne(t *testing.T) {
	for name, c := range map[string]struct {
		commits, worksElsewhere bool
		within                  time.Duration
	}{
		"it has dropped one partition's inputs": {worksElsewhere: true, within: 2 * windowSpan},
		"it has dropped all inputs":             {within: 2 * windowSpan},
		"it waits for a full batch":             {commits: true, within: windowIdle + windowSpan},
	} {
		for _, pace := range []int{0, 1, 32, 1000} { // At 0 it has finished nothing of this partition.
			synctest.Test(t, func(t *testing.T) {
				l := ledgerOf(pace)
				l.progressAt["copy 1"] = time.Now()
				l.observe(event(intercept.Delivered, 0, int64(pace)))
				l.add([]effect.Output{{ID: strconv.Itoa(pace - 1)}})
				if c.commits {
					l.observe(event(intercept.Committed, 0, int64(pace)))
				}
				queued := fill(l)
				admitted := fillFor(l, c.within, func() {
					if c.worksElsewhere {
						l.progressAt["copy 1"] = time.Now()
					}
				})
				if admitted == 0 {
					t.Errorf("%s: no input was admitted behind %d for %s", name, queued, c.within)
				}
			})
		}
	}
}

func TestTheQueueOfASlowProgramStaysBounded(t *testing.T) {
	for _, eachInput := range []time.Duration{3 * windowSpan, 2 * windowIdle} {
		synctest.Test(t, func(t *testing.T) {
			l := ledgerOf(windowMin)
			l.observe(event(intercept.Delivered, 0, windowMin))
			for i := range 50 {
				l.add([]effect.Output{{ID: strconv.Itoa(i)}})
				fillFor(l, eachInput, func() {})
			}
			if queued, limit := len(l.partitions[only].queue), windowMin+int(eachInput/windowGrowEvery); queued > limit {
				t.Errorf("at %s for each input %d are queued, expected at most %d", eachInput, queued, limit)
			}
		})
	}
}

func TestAShareConsumerIsPastOnlyWhatItAcknowledged(t *testing.T) {
	l := ledgerOf(4)
	l.add([]effect.Output{{ID: "3"}})
	l.observe(event(intercept.Acknowledged, 2, 4))
	expectDebt(t, l, debt{waiting: 2, overdue: 1})
	l.writeOff(4)
	expectDebt(t, l, debt{waiting: 2})
}

func TestAGroupThatARestartLeftBehindHoldsNothingBack(t *testing.T) {
	l := ledgerOf(4)
	l.observe(event(intercept.Committed, 0, 1))
	l.end("copy 1#1")
	anew := event(intercept.Committed, 0, 4)
	anew.Copy, anew.Group = "copy 1#2", "other"
	l.observe(anew)
	expectDebt(t, l, debt{overdue: 4})
}
