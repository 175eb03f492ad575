package placement

import (
	"cmp"
	"fmt"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// kind is a kind of load. Every replica carries the first four, and only the leader carries the rest.
type kind int

const (
	replicaCount kind = iota
	diskBytes
	trafficIn
	dormantIn // see weighDormant
	leaderCount
	trafficOut
	dormantOut
	userLeaderCount // without internal topics, which are mostly idle
	kinds
)

func (k kind) isOfLeader() bool { return k >= leaderCount }
func (k kind) isTraffic() bool  { return k == trafficIn || k == trafficOut || k.isDormant() }
func (k kind) isDormant() bool  { return k == dormantIn || k == dormantOut }
func (k kind) isCount() bool    { return k != diskBytes && !k.isTraffic() }

// loads holds whole numbers, so sums are exact in any order.
type loads [kinds]float64

// served is the load on the leader of so many replicas.
func (t Traffic) served(replicas int) float64 {
	return float64(t.Sent(replicas) + t.Requests*tuning.RequestBytes)
}

func (p *part) weigh(t Traffic) {
	p.load = loads{
		replicaCount: 1, diskBytes: float64(p.bytes), trafficIn: float64(t.Written),
		leaderCount: 1, trafficOut: t.served(len(p.replicas)),
	}
	if !p.topic.Name.IsInternal() {
		p.load[userLeaderCount] = 1
	}
}

// book adds one replica of p, or its leadership, to a node's load. A sign of -1 takes it off.
func (n *node) book(p *part, count kind, sign int) {
	first, end := replicaCount, leaderCount
	if count.isOfLeader() {
		first, end = leaderCount, kinds
	}
	for k := first; k < end; k++ {
		n.load[k] += float64(sign) * p.load[k]
	}
	p.siblings.book(n, count, sign)
}

func (n *node) replicas() int { return int(n.load[replicaCount]) }
func (n *node) leaders() int  { return int(n.load[leaderCount]) }

// guessTraffic gives each unmeasured partition its last known traffic, or else the mean of its topic or cluster.
func (s *state) guessTraffic() {
	if len(s.world.Unmeasured) == 0 {
		return
	}
	ofCluster, _ := s.meanTraffic(s.parts)
	var guessed, all float64
	unknown := 0
	for _, t := range s.topics {
		guess, isKnown := s.meanTraffic(t.parts)
		if !isKnown {
			guess = ofCluster
		}
		for _, p := range t.parts {
			if s.world.Unmeasured[p.ID] {
				p.weigh(cmp.Or(s.world.Traffic[p.ID], guess))
				unknown++
				guessed += p.load[trafficIn] + p.load[trafficOut]
			}
			all += p.load[trafficIn] + p.load[trafficOut]
		}
	}
	s.isTrafficGuessed = guessed > all*tuning.Tolerance || float64(unknown) > float64(len(s.parts))*tuning.Tolerance
}

func (s *state) meanTraffic(parts []*part) (mean Traffic, isKnown bool) {
	var sum Traffic
	var measured int64
	for _, p := range parts {
		if !s.world.Unmeasured[p.ID] {
			sum = sum.Plus(s.world.Traffic[p.ID])
			measured++
		}
	}
	if measured == 0 {
		return Traffic{}, false
	}
	return Traffic{sum.Written / measured, sum.Read / measured, sum.Requests / measured}, true
}

func (s *state) explainGuesses() {
	if s.isTrafficGuessed {
		s.find(refusal.UnknownHealth, SeverityInfo, wholeCluster,
			fmt.Sprintf("the traffic of %s is not known yet, and is estimated",
				plural.Count(len(s.world.Unmeasured), "partition")),
			"plan again in a minute")
	}
}
