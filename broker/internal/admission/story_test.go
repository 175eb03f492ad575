package admission

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/ister-mq/ister/broker/internal/model"
)

// story runs the commands of testdata on the route of nodes 1 to 3, of which node 1 leads:
//
//	send who=PRINCIPAL/CLIENT kib=N    asks for admission
//	commit n=N                         confirms the N oldest grants
//	pass ms=N [slowest=NODE alone=PERCENT late=MS copied=KIB]   ticks, and says what the partitions wait for
//	          [speed=MIB others=MIB]   and how fast nodes 2 and 3 take their responses
//	          [elsewhere=MIB]          and what a follower that is asked takes from others
type story struct {
	c       Controller
	now     time.Time
	flights []flight
	out     strings.Builder
}

func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &story{now: epoch}
		s.c.Tick(s.now, testFacts)
		s.c.gate(testRoute).window.size = mib
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.out.Reset()
			switch d.Cmd {
			case "send":
				s.send(t, d)
			case "commit":
				s.commit(t, d)
			case "pass":
				s.pass(t, d)
			default:
				t.Fatalf("unknown command %q", d.Cmd)
			}
			return s.out.String()
		})
	})
}

func (s *story) send(t *testing.T, d *datadriven.TestData) {
	var name string
	var size int
	d.ScanArgs(t, "who", &name)
	d.ScanArgs(t, "kib", &size)
	principal, id, _ := strings.Cut(name, "/")
	who, bytes, asked := Client{Principal: principal, Connection: id, ID: id}, size*kib, s.now
	admitted := func(grant Grant) {
		s.flights = append(s.flights, flight{grant, bytes, s.now})
		fmt.Fprintf(&s.out, "%s appends %d KiB", name, size)
		if grant.isExpress {
			s.out.WriteString(", past the queue")
		}
		if grant.IsBulk {
			s.out.WriteString(", as bulk")
		}
		if pause := s.c.Throttle(s.now, grant, s.now.Sub(asked)); pause > 0 {
			fmt.Fprintf(&s.out, ", and is told to pause for %v", pause)
		}
		s.out.WriteString("\n")
	}
	if grant, isAdmitted := s.c.TryAdmit(s.now, testRoute, who, bytes); isAdmitted {
		admitted(grant)
		return
	}
	var w *Waiter
	w, _ = s.c.Enqueue(s.now, testRoute, who, bytes, func() { admitted(w.Grant) })
	fmt.Fprintf(&s.out, "%s waits\n", name)
}

func (s *story) commit(t *testing.T, d *datadriven.TestData) {
	var n int
	d.ScanArgs(t, "n", &n)
	for range n {
		f := s.flights[0]
		s.flights = s.flights[1:]
		s.c.Confirm(s.now, f.grant, f.bytes, s.now.Sub(f.at))
	}
	fmt.Fprintf(&s.out, "window %d KiB, in flight %d KiB\n", s.c.gate(testRoute).window.size/kib, s.c.InFlight()/kib)
}

func (s *story) pass(t *testing.T, d *datadriven.TestData) {
	var ms, slowest, alone, late, copied, speed, others, elsewhere int
	d.ScanArgs(t, "ms", &ms)
	d.MaybeScanArgs(t, "slowest", &slowest)
	d.MaybeScanArgs(t, "alone", &alone)
	d.MaybeScanArgs(t, "late", &late)
	d.MaybeScanArgs(t, "copied", &copied)
	d.MaybeScanArgs(t, "speed", &speed)
	d.MaybeScanArgs(t, "others", &others)
	d.MaybeScanArgs(t, "elsewhere", &elsewhere)
	facts := testFacts
	facts.Lateness = time.Duration(late) * time.Millisecond
	for ; ms > 0; ms -= 100 {
		s.now = s.now.Add(time.Duration(min(ms, 100)) * time.Millisecond)
		bytes := s.c.InFlight()
		s.c.CatchesUp(testRoute, model.NodeID(slowest), copied*kib)
		s.c.Observe(testRoute, model.NodeID(slowest), bytes, bytes*alone/100)
		if speed > 0 {
			s.c.Fetched(2, mib, time.Second/time.Duration(speed))
			s.c.Fetched(3, mib, time.Second/time.Duration(others))
			s.c.Fetched(3, 100, 10*time.Millisecond) // Small responses say little about a speed.
		}
		for _, node := range s.c.Doubted() {
			s.c.TakesElsewhere(s.now, node, elsewhere*mib)
		}
		s.c.Tick(s.now, facts)
	}
	r := s.c.Report()
	if r.By == "" {
		s.out.WriteString("not saturated\n")
		return
	}
	fmt.Fprintf(&s.out, "saturated for %v by %s", r.Until.Sub(r.Since), r.By)
	if r.By == Replication {
		fmt.Fprintf(&s.out, " to node %d", r.Follower)
	}
	if len(s.c.Excused()) > 0 {
		s.out.WriteString(", which is not waited for")
	}
	for _, f := range s.c.SlowFollowers() {
		fmt.Fprintf(&s.out, "\nnode %d is slow: %.0f MiB/s against %.0f",
			f.Node, float64(f.BytesPerSecond)/mib, float64(f.OthersBytesPerSecond)/mib)
	}
	for _, u := range r.Users {
		fmt.Fprintf(&s.out, "\n%s/%s: %d KiB/s", u.Principal, u.ID, u.BytesPerSecond/kib)
	}
	s.out.WriteString("\n")
}
