package controlplane

import (
	"context"
	"errors"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// The rule of these tests: a controller that is late gets no more work for that (decision 126).

func TestCommandIsNotDecidedOnceItsCallerHasGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term := deskTerm()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := term.submit(ctx, &metadata.AlterISR{Leader: 2}).err; !refusal.Is(err, refusal.OutcomeUnknown) {
			t.Fatalf("got %v, want an unknown outcome", err)
		}
		verdicts, _, err := term.judge([]*request{<-term.queue})
		if err != nil || len(verdicts) > 0 {
			t.Errorf("got %d verdicts and %v, want none", len(verdicts), err)
		}
	})
}

func TestNodeThatIsHeardWhileItsFenceWaitsIsSpared(t *testing.T) {
	for _, isHeard := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			term := deskTerm()
			term.plane.timing = Timing{}.withDefaults()
			n := &metadata.Node{ID: 1, Epoch: 1}
			c := term.contact(n.ID)
			c.since, c.probed = time.Now().Add(-time.Minute), time.Now()
			term.look(t.Context(), n)
			fence := <-term.queue
			if isHeard {
				c.heard, c.followed = time.Now(), time.Now()
			}
			_, err := fence.decide(term.plane.Image(), metadata.Env{})
			if isSpared := errors.Is(err, errHeardAgain); isSpared != isHeard {
				t.Errorf("heard: %t, but the fence got %v", isHeard, err)
			}
			fence.reply <- outcome{err: err}
			term.wait.Wait()
		})
	}
}

func TestNodeGetsNoLeaseWhileItsFenceIsOnItsWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term := deskTerm()
		term.contact(1).changed = true
		term.wait.Go(func() { term.enact(t.Context(), 1, &metadata.FenceNode{ID: 1}, nil) })
		fence := <-term.queue
		fence.take()
		time.Sleep(2 * commitTimeout) // The commit takes so long.
		synctest.Wait()
		if !term.contact(1).changed {
			t.Error("the fence counts as over")
		}
		fence.reply <- outcome{}
		term.wait.Wait()
	})
}

func TestFenceThatNobodyWaitsForIsNotDecided(t *testing.T) {
	for name, fence := range map[string]func(context.Context, *controllerTerm){
		"the term ends": func(ctx context.Context, term *controllerTerm) {
			done := make(chan struct{})
			term.done = done
			time.AfterFunc(time.Millisecond, func() { close(done) })
			term.enact(ctx, 1, &metadata.FenceNode{ID: 1}, nil)
		},
		"the controller's own is late": func(ctx context.Context, term *controllerTerm) {
			term.self = 1
			term.plane.Image().Nodes[1].Fenced = false
			term.fenceSelf(ctx)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			term := deskTerm()
			term.plane.timing = Timing{}.withDefaults()
			fence(t.Context(), term)
			if (<-term.queue).take() {
				t.Errorf("%s: the fence is still decided", name)
			}
		})
	}
}

func TestOneLateHeartbeatIsNoHungDisk(t *testing.T) {
	c, now := contact{revision: 7}, time.Now()
	for i, beat := range []struct {
		latest model.Revision
		hangs  bool
	}{{7, false}, {8, false}, {8, true}} {
		now = now.Add(time.Minute)
		c.noteRevision(heartbeat{Revision: 7}, beat.latest, now)
		c.heard = now
		if got := c.hangs(time.Second); got != beat.hangs {
			t.Errorf("after heartbeat %d the disk hangs: %t", i, got)
		}
	}
}

func TestReportsLeaveACopyOfTheContactsAlone(t *testing.T) {
	term := deskTerm()
	report := func(bytes int64) membership.Report {
		return membership.Report{
			Partial: true,
			Bytes:   map[model.Partition]int64{{}: bytes},
			Tails:   map[model.Partition]placement.Tail{{}: {Bytes: bytes}},
		}
	}
	var copies []*contact
	for bytes := range int64(3) {
		term.contact(1).takeReport(membership.Report{Partial: true})
		term.contact(1).takeReport(report(bytes))
		copies = append(copies, term.copyContacts()[1])
	}
	for i, c := range copies {
		if want := report(int64(i)); !maps.Equal(c.report.Bytes, want.Bytes) || !maps.Equal(c.report.Tails, want.Tails) {
			t.Errorf("copy %d has %v and %v", i, c.report.Bytes, c.report.Tails)
		}
	}
}

func TestPartialReportIsNotTakenForAWholeOne(t *testing.T) {
	term := deskTerm()
	for _, isPartial := range []bool{true, false} {
		answer, err := term.hear(heartbeat{Node: 1, Report: &membership.Report{Known: true, Partial: isPartial}})
		check(t, err)
		if isKnown := term.contact(1).report.Known; answer.Wanted != isPartial || isKnown == isPartial {
			t.Errorf("partial: %t, but a report is wanted: %t, and it counts: %t", isPartial, answer.Wanted, isKnown)
		}
	}
}
