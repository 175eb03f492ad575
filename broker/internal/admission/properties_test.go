package admission

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

const kib, mib = 1 << 10, 1 << 20

// The bottleneck stays busy, and commits stay well within the lag limit, on every kind of disk and link.
func TestWindowFindsThePaceOfItsRoute(t *testing.T) {
	for _, rate := range []int{2 * mib, 5 * mib, 50 * mib, 500 * mib} {
		for _, fixed := range []time.Duration{0, 2 * time.Millisecond} {
			for _, batch := range []int{16 * kib, 128 * kib, mib} {
				w := newWorld(rate, fixed)
				for i := range 10 {
					w.senders = append(w.senders, greedy("app", i, batch))
				}
				w.check = func() {
					if g := w.c.gate(testRoute); g.queue.isWaiting() && g.hasRoom() {
						t.Fatal("somebody waits while the window has room")
					}
				}
				w.measure(4*time.Second, 20*time.Second)
				delayMax := 4*targetMin + 3*time.Duration(batch)*time.Second/time.Duration(rate)
				if share := w.committed * 100 / (20 * rate); share < 90 || w.delayMax > delayMax {
					t.Errorf("%d bytes a second, rounds of %v, batches of %d: %d %% of the rate, commits within %v",
						rate, fixed, batch, share, w.delayMax)
				}
			}
		}
	}
}

// A long round trip or a slow sync is no queue. Taken for one, it would close the window.
func TestLongBaseDelayDoesNotCloseTheWindow(t *testing.T) {
	const rate = 50 * mib
	w := newWorld(rate, 150*time.Millisecond, greedy("app", 1, 128*kib), greedy("app", 2, 128*kib))
	w.measure(5*time.Second, 60*time.Second)
	if got := w.committed / 60; got < rate/4 || w.delayMax > testFacts.LagMax/2 {
		t.Errorf("%d bytes a second of %d, commits within %v", got, rate, w.delayMax)
	}
}

func TestQueueThatNeverEndsIsNotTakenForTheBaseDelay(t *testing.T) {
	w := newWorld(20*mib, time.Millisecond, greedy("app", 1, 64*kib), greedy("app", 2, 64*kib))
	w.measure(2*time.Minute, 20*time.Second)
	if w.delayMax > 3*targetMin {
		t.Errorf("commits take up to %v", w.delayMax)
	}
}

// Principals with any number of clients and any size of batches get equal bytes, and so do the clients of each. Light
// clients get all that they ask for.
func TestSharesAreMaxMinFair(t *testing.T) {
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 1))
		w := newWorld([]int{10 * mib, 40 * mib}[random.IntN(2)], time.Millisecond)
		heavy := make([][]*sender, 1+random.IntN(3))
		var light []*sender
		for i := range heavy {
			principal := fmt.Sprint("principal ", i)
			for range 1 + random.IntN(12) {
				s := greedy(principal, len(w.senders), []int{32 * kib, 128 * kib, 512 * kib}[random.IntN(3)])
				heavy[i] = append(heavy[i], s)
				w.senders = append(w.senders, s)
			}
			// One light client is among the heavy ones, and one has a principal of its own.
			for _, of := range []string{principal, "light " + principal} {
				s := greedy(of, len(w.senders), 200)
				s.interval = 5 * time.Millisecond
				light = append(light, s)
				w.senders = append(w.senders, s)
			}
		}
		w.measure(3*time.Second, 30*time.Second)
		var principals []int
		for _, clients := range heavy {
			var shares []int
			total := 0
			for _, s := range clients {
				shares = append(shares, s.admitted)
				total += s.admitted
			}
			principals = append(principals, total)
			if !areEven(shares) {
				t.Errorf("seed %d: the clients of one principal got %v", seed, shares)
			}
		}
		if !areEven(principals) {
			t.Errorf("seed %d: the principals got %v", seed, principals)
		}
		for _, s := range light {
			if s.waitMax > 0 {
				t.Errorf("seed %d: a light client of %s has waited for %v", seed, s.who.Principal, s.waitMax)
			}
		}
	}
}

// areEven allows for a client that is outside the queue between two of its batches.
func areEven(shares []int) bool { return slices.Min(shares) >= max(1, slices.Max(shares)*8/10) }

// Bytes that are admitted and then not appended earn nobody credit. With that, heavy clients would pass for light ones.
func TestRefusedBatchesEarnNoCredit(t *testing.T) {
	for _, refusals := range []int{0, 1, 4} {
		w := newWorld(10*mib, time.Millisecond)
		for i := range 50 {
			s := greedy("app", i, 128*kib)
			s.refusals = refusals
			w.senders = append(w.senders, s)
		}
		w.run(30 * time.Second)
		for _, client := range w.c.gate(testRoute).queue.members["app"].members {
			if client.credit() > creditMin/2 {
				t.Fatalf("%d refusals for each append: a heavy client has a credit of %d bytes", refusals, client.credit())
			}
		}
	}
}

// A light client that finds the allowance used up waits for a commit that frees some, and not for a turn in the queue.
func TestLightWaiterNeedsNoRoomInTheWindow(t *testing.T) {
	var c Controller
	client := func(number int) Client { return Client{Principal: "app", Connection: fmt.Sprint(number)} }
	c.TryAdmit(epoch, testRoute, client(0), 4*mib)
	c.Enqueue(epoch, testRoute, client(0), 4*mib, func() { t.Error("the heavy client has passed a full window") })
	var grants []Grant
	for {
		grant, isAdmitted := c.TryAdmit(epoch, testRoute, client(1+len(grants)), kib)
		if !isAdmitted {
			break
		}
		grants = append(grants, grant)
	}
	first, _ := c.Enqueue(epoch, testRoute, client(1+len(grants)), kib, func() {})
	second, _ := c.Enqueue(epoch, testRoute, client(2+len(grants)), kib, func() {})
	c.Confirm(epoch, grants[0], kib, time.Millisecond)
	if !first.IsGranted || second.IsGranted {
		t.Errorf("with room for one, the first is granted: %v, and the second: %v", first.IsGranted, second.IsGranted)
	}
}

// A client that waits for each response never queues. Its batches delay a light client's replication all the same.
func TestClientWhoseBatchesAloneAreSlowIsBulk(t *testing.T) {
	for _, bytes := range []int{kib, windowFirst / 2, 4 * windowFirst} {
		for _, delay := range []time.Duration{targetMin / 2, 5 * targetMin} {
			var c Controller
			who := Client{Principal: "app", Connection: "1"}
			commit := func(now time.Time, bytes int, delay time.Duration) Grant {
				grant, _ := c.TryAdmit(now, testRoute, who, bytes)
				c.Confirm(now.Add(delay), grant, bytes, delay)
				return grant
			}
			commit(epoch, 1, time.Millisecond) // the base delay
			commit(epoch, bytes, delay)
			want := bytes > kib && delay > targetMin
			if got := commit(epoch.Add(delay), 1, 0).IsBulk; got != want {
				t.Errorf("after %d bytes that took %v, bulk is %v", bytes, delay, got)
			}
			if commit(epoch.Add(delay+heavyFor), 1, 0).IsBulk {
				t.Errorf("after %d bytes that took %v, it stays bulk", bytes, delay)
			}
		}
	}
}

// Heavy clients make way for a replica that can then catch up, and for no other. Afterwards the window is as before.
func TestReplicaThatIsAsFastAsTheOthersGetsHeadroom(t *testing.T) {
	for _, rate := range []int{2 * mib, 50 * mib} {
		for percent, gains := range map[int]bool{0: false, 30: false, 75: true, 90: true, 110: true, 140: false, 300: false} {
			light := greedy("app", 0, 200)
			light.interval = 5 * time.Millisecond
			w := newWorld(rate, time.Millisecond, light, greedy("app", 1, 64*kib), greedy("app", 2, 64*kib))
			w.run(3 * time.Second)
			w.check = func() { w.c.CatchesUp(testRoute, 4, rate*percent/100/int(time.Second/step)) }
			w.measure(3*time.Second, 20*time.Second)
			share := w.committed * 100 / (20 * rate)
			want := min(percent, 100) * 4 / 5
			if gains && (share < want-10 || share > want+10) || !gains && share < 90 || light.waitMax > 0 {
				t.Errorf("%d bytes a second, a replica at %d %%: %d %% are admitted, and a light client waits %v",
					rate, percent, share, light.waitMax)
			}
			w.check = nil
			w.measure(0, 20*time.Second)
			if share := w.committed * 100 / (20 * rate); share < 85 || w.delayMax > 4*targetMin {
				t.Errorf("%d bytes a second, after a replica at %d %%: %d %% are admitted, and commits take up to %v",
					rate, percent, share, w.delayMax)
			}
		}
	}
}

// A route that has paused for most of a period does not take that period's rate for its own.
func TestPauseDoesNotMakeASickReplicaLookFast(t *testing.T) {
	const rate = 10 * mib
	w := newWorld(rate, time.Millisecond, greedy("app", 1, 64*kib), greedy("app", 2, 64*kib))
	w.check = func() { w.c.CatchesUp(testRoute, 4, rate/4/int(time.Second/step)) }
	w.run(5 * time.Second)
	w.roundEnd = w.now.Add(750 * time.Millisecond)
	w.measure(2*time.Second, 5*time.Second)
	if share := w.committed * 100 / (5 * rate); share < 85 {
		t.Errorf("%d %% are admitted", share)
	}
}

// New connections begin with credit. Even so, a stream of them keeps nobody waiting for ever.
func TestNobodyStarves(t *testing.T) {
	old := greedy("app", 0, mib)
	w := newWorld(5*mib, time.Millisecond, old)
	for i := range 10 {
		s := greedy("app", 1+i, 32*kib)
		s.isFresh = true
		w.senders = append(w.senders, s)
	}
	w.measure(0, 10*time.Minute)
	if old.admitted < 2*mib {
		t.Errorf("the old client got %d bytes, and waited up to %v", old.admitted, old.waitMax)
	}
}

// Whatever becomes of waiters and grants, in any order, the bytes in flight are those that have not come back, every
// waiter is woken at most once, and in the end nothing is remembered.
func TestNoBytesLeak(t *testing.T) {
	routes := []*Route{testRoute, testRoute.Stalled(), NewRoute([]model.NodeID{1, 2}, RouteKind{})}
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 2))
		var c Controller
		var flights []flight
		var waiters []*Waiter
		now, wakes, granted := epoch, 0, 0
		collect := func() {
			waiters = slices.DeleteFunc(waiters, func(w *Waiter) bool {
				if w.IsGranted {
					granted++
					flights = append(flights, flight{w.Grant, w.bytes, now})
				}
				return w.IsGranted
			})
		}
		for i := 0; i < 500 || len(flights) > 0; i++ {
			now = now.Add(time.Duration(random.IntN(100)) * time.Millisecond)
			switch action := random.IntN(10); {
			case action < 4 && i < 500:
				who := Client{Principal: fmt.Sprint(random.IntN(3)), Connection: fmt.Sprint(random.IntN(4))}
				route, bytes := routes[random.IntN(len(routes))], 1+random.IntN(1<<(8+random.IntN(14)))
				if grant, isAdmitted := c.TryAdmit(now, route, who, bytes); isAdmitted {
					flights = append(flights, flight{grant, bytes, now})
				} else {
					w, _ := c.Enqueue(now, route, who, bytes, func() { wakes++ })
					waiters = append(waiters, w)
				}
			case action < 5 && len(waiters) > 0:
				at := random.IntN(len(waiters))
				c.Cancel(now, waiters[at])
				waiters = slices.Delete(waiters, at, at+1)
			case action < 8 && len(flights) > 0:
				at := random.IntN(len(flights))
				f := &flights[at]
				part := min(f.bytes, 1+random.IntN(2*f.bytes))
				[]func(){
					func() { c.Confirm(now, f.grant, part, now.Sub(f.at)) },
					func() { c.Return(now, f.grant, part) },
					func() { c.Abandon(now, f.grant, part) },
				}[random.IntN(3)]()
				if f.bytes -= part; f.bytes == 0 {
					flights = slices.Delete(flights, at, at+1)
				} else if random.IntN(2) == 0 {
					f.grant = c.Move(now, f.grant, f.bytes, routes[random.IntN(len(routes))])
				}
			default:
				c.Tick(now, testFacts)
			}
			collect()
			want := 0
			for _, f := range flights {
				want += f.bytes
			}
			if c.InFlight() != want || wakes != granted {
				t.Fatalf("seed %d: %d bytes in flight, want %d; %d wakes for %d", seed, c.InFlight(), want, wakes, granted)
			}
		}
		c.Tick(now.Add(time.Minute), testFacts)
		if len(waiters) > 0 || len(c.gates)+len(c.ordered) > 0 {
			t.Fatalf("seed %d: %d waiters and %d routes are left", seed, len(waiters), len(c.gates))
		}
	}
}

func TestAdmissionBelowSaturationAllocatesNothing(t *testing.T) {
	var c Controller
	who := Client{Principal: "User:app", Connection: "1"}
	if n := testing.AllocsPerRun(100, func() {
		grant, _ := c.TryAdmit(epoch, testRoute, who, kib)
		c.Confirm(epoch, grant, kib, time.Millisecond)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
