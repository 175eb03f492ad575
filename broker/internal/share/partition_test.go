package share

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

var standard = Limits{Lock: 30 * time.Second, Deliveries: 3, LocksMax: 100}

func span(s string) Range {
	first, last, isRange := strings.Cut(s, "-")
	a, _ := strconv.Atoi(first)
	b, _ := strconv.Atoi(last)
	if !isRange {
		b = a
	}
	return Range{model.Offset(a), model.Offset(b)}
}

var answers = map[string]Answer{"gap": Gap, "accept": Accept, "release": Release, "reject": Reject, "renew": Renew}

// TestStories runs testdata: what a group does with one partition.
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		p, now, isAway := New(standard, State{}), time.Unix(0, 0), false
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			out, told := "", func(err error) string {
				if err != nil {
					return string(refusal.As(err).Reason) + "\n"
				}
				return ""
			}
			switch d.Cmd {
			case "lock": // lock a 10 0-4 5-9 [whole]: up to 10 of what the log holds
				most, _ := strconv.Atoi(d.CmdArgs[1].Key)
				var batches []Range
				for _, a := range d.CmdArgs[2:] {
					if a.Key != "whole" {
						batches = append(batches, span(a.Key))
					}
				}
				for _, l := range p.Lock(now, Member(d.CmdArgs[0].Key), batches, most, d.HasArg("whole")) {
					out += fmt.Sprintf("gets %d-%d (%d)\n", l.First, l.Last, l.Deliveries)
				}
			case "say": // say a 0-4 accept 5-6 accept+release
				var all []Acknowledgement
				for i := 1; i < len(d.CmdArgs); i += 2 {
					r := span(d.CmdArgs[i].Key)
					a := Acknowledgement{First: r.First, Last: r.Last}
					for _, w := range strings.Split(d.CmdArgs[i+1].Key, "+") {
						a.Answers = append(a.Answers, answers[w])
					}
					all = append(all, a)
				}
				out = told(p.Acknowledge(now, Member(d.CmdArgs[0].Key), all))
			case "limits": // limits deliveries=5 [no-renewal]
				limits := standard
				d.ScanArgs(t, "deliveries", &limits.Deliveries)
				limits.NoRenewal = d.HasArg("no-renewal")
				p.Configure(limits)
			case "leave":
				p.Leave(Member(d.CmdArgs[0].Key))
			case "nothing":
				p.Pass([]Range{span(d.CmdArgs[0].Key)}, nil)
			case "trim":
				p.Trim(span(d.CmdArgs[0].Key).First)
			case "after":
				wait, _ := time.ParseDuration(d.CmdArgs[0].Key)
				now = now.Add(wait)
				p.Tick(now)
			case "next":
				at, ok := p.Next()
				return fmt.Sprintln(at, ok)
			case "dead-letters": // dead-letters away|back: whether they can be written
				isAway = d.HasArg("away")
			case "move": // another leader goes on
				s := p.State()
				if err := s.Check(); err != nil {
					t.Error(err)
				}
				p = New(standard, s)
				return out + s.String() + "\n"
			default:
				t.Fatalf("%s: no such command", d.Pos)
			}
			if dead := p.Dead(); !isAway {
				for _, one := range dead {
					out += fmt.Sprintf("given up %d-%d (%d) rejected=%v\n", one.First, one.Last, one.Deliveries, one.IsRejected)
				}
				p.Buried(dead)
			}
			return out + p.String() + "\n"
		})
	})
}

// Whatever members do, each record ends accepted once or given up, is locked by one member at a time,
// and is not delivered after its end was kept. Leaders change at random.
func TestEveryRecordIsDealtWith(t *testing.T) {
	const records = 60
	for seed := range uint64(400) {
		r := rand.New(rand.NewPCG(seed, 7))
		p, now := New(standard, State{}), time.Unix(0, 0)
		kept := p.State()
		ends := map[model.Offset]bool{}
		holder := map[model.Offset]Member{}
		until := map[model.Offset]time.Time{}
		for step := 0; p.Start() < records; step++ {
			if step > 20_000 {
				t.Fatalf("seed %d: no end: %s", seed, p)
			}
			m := Member(fmt.Sprint("m", r.IntN(3)))
			switch r.IntN(8) {
			case 0, 1, 2:
				at, ok := p.Next()
				if !ok || at >= records {
					break
				}
				at -= at % 5 // batches of five
				for _, l := range p.Lock(now, m, []Range{{at, at + 4}, {at + 5, at + 9}}, 1+r.IntN(6), r.IntN(2) == 0) {
					for o := l.First; o <= l.Last; o++ {
						if ends[o] {
							t.Fatalf("seed %d: %d was done and is delivered again", seed, o)
						}
						if holder[o] != "" && now.Before(until[o]) {
							t.Fatalf("seed %d: %d is locked by %s and goes to %s", seed, o, holder[o], m)
						}
						holder[o], until[o] = m, now.Add(standard.Lock)
					}
				}
			case 3, 4, 5:
				for o, who := range holder {
					if who != m {
						continue
					}
					answer := Answer(1 + r.IntN(3))
					if err := p.Acknowledge(now, m, []Acknowledgement{{o, o, []Answer{answer}}}); err == nil {
						delete(holder, o)
						if answer != Release {
							ends[o] = true
						}
					} else if now.Before(until[o]) {
						t.Fatalf("seed %d: %v", seed, err)
					}
					break
				}
				p.Buried(p.Dead())
				kept = p.State()
			case 6:
				now = now.Add(time.Duration(r.IntN(20)) * time.Second)
				p.Tick(now)
			case 7:
				if r.IntN(5) == 0 { // locks are lost with their leader
					p = New(standard, kept)
					clear(holder)
				} else if p.Leave(m) {
					for o, who := range holder {
						if who == m {
							delete(holder, o)
						}
					}
				}
			}
		}
	}
}
