package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// A broker is slow if it takes slowLeast, and slowFactor times as long as the others. A busy machine slows all its
// brokers alike, and the measures leave out single bad moments, so load alone does not get there.
const (
	slowLeast  = 200 * time.Millisecond
	slowFactor = 10
)

// paceMeasure compares a broker with the others in one respect.
type paceMeasure struct {
	what  string // takes its time and theirs
	check string
	// of returns the time of a broker and those to compare it with. There are none if its own is not known.
	of func(nodes []Node, id int32) (own time.Duration, others []time.Duration)
}

var paceMeasures = []paceMeasure{
	{"its disk syncs in %s, and theirs in %s", "disk", reported((*adminv1.CheckBrokerResponse).GetSyncTime)},
	{
		"its timers fire %s late, and theirs %s", "CPU limit, swapping and neighbours",
		reported((*adminv1.CheckBrokerResponse).GetSchedulingDelay),
	},
	{"a call to it or from it takes %s, and one between them %s", "network", roundTrips},
}

// pace looks for brokers that are much slower than the others.
func (j *judge) pace() string {
	slow, compared := map[int32]bool{}, map[int32]bool{}
	for _, n := range j.facts.Nodes {
		for _, m := range paceMeasures {
			own, others := m.of(j.facts.Nodes, n.ID)
			if len(others) == 0 {
				continue
			}
			compared[n.ID] = true
			usual := median(others)
			if own < slowLeast || own < slowFactor*usual {
				continue
			}
			slow[n.ID] = true
			j.slowBroker(n.ID, m.check, m.what, own.Round(time.Millisecond), usual.Round(100*time.Microsecond))
		}
	}
	j.stallingDisks(slow)
	j.limpingLinks(slow)
	maps.Copy(compared, slow)
	if len(compared) == 0 {
		return "there is nothing to compare"
	}
	return fmt.Sprintf("%d of %s much slower than the others", len(slow), plural.Count(len(compared), "broker"))
}

// slowBroker names a broker, the part of it to check, and the symptom.
func (j *judge) slowBroker(id int32, check, format string, args ...any) {
	steps := advice.Advice{
		advice.Say("check its " + check),
		advice.Run("if that takes long, %s lets others lead meanwhile",
			"brokers", "unload", "--broker-id", fmt.Sprint(id), "--wait").If("the repair takes long"),
	}
	j.advise(Warning, "BROKER_SLOW", node(id), steps,
		"%s is much slower than the others, and writes with acks=all wait for it: %s",
		broker(id), fmt.Sprintf(format, args...))
}

// median sorts times, of which there must be some. Of two in the middle it takes the longer.
func median(times []time.Duration) time.Duration {
	slices.Sort(times)
	return times[len(times)/2]
}

// reported compares a time that each broker measures of itself.
func reported(
	field func(*adminv1.CheckBrokerResponse) *durationpb.Duration,
) func([]Node, int32) (time.Duration, []time.Duration) {
	return func(nodes []Node, id int32) (own time.Duration, others []time.Duration) {
		isKnown := false
		for _, n := range nodes {
			switch took := field(n.Check); {
			case took == nil:
			case n.ID == id:
				own, isKnown = took.AsDuration(), true
			default:
				others = append(others, took.AsDuration())
			}
		}
		if !isKnown {
			return 0, nil
		}
		return own, others
	}
}

// roundTrips compares the quickest call that a broker takes part in with the calls between others. It takes links to
// two brokers, since a single slow one could be the fault of either end.
func roundTrips(nodes []Node, id int32) (own time.Duration, others []time.Duration) {
	var times []time.Duration
	partners := map[int32]bool{}
	for _, n := range nodes {
		for to, took := range n.Check.GetRoundTrips() {
			switch id {
			case n.ID:
				partners[to] = true
			case to:
				partners[n.ID] = true
			default:
				others = append(others, took.AsDuration())
				continue
			}
			times = append(times, took.AsDuration())
		}
	}
	if len(partners) < 2 {
		return 0, nil
	}
	return slices.Min(times), others
}
