package loadcheck

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The codes of the findings.
const (
	TrafficUneven   refusal.Reason = "TRAFFIC_UNEVEN"
	PartitionHot    refusal.Reason = "PARTITION_HOT"
	RackBusy        refusal.Reason = "RACK_BUSY"
	RacksUneven     refusal.Reason = "RACKS_UNEVEN"
	BrokersBusy     refusal.Reason = "BROKERS_BUSY"
	DisksUneven     refusal.Reason = "DISKS_UNEVEN"
	ReplicasAtLimit refusal.Reason = "REPLICAS_AT_LIMIT"
	CapacityAtRisk  refusal.Reason = "CAPACITY_AT_RISK"
)

// Cluster is what the controller knows of the load.
type Cluster struct {
	placement.World
	// Saturated has the live nodes that have throttled their producers of late.
	Saturated []model.NodeID
	// Loads has what the live nodes report of their clients and their capacity. An earlier release reports zero.
	Loads map[model.NodeID]bandwidth.Load
}

// Relief is the balance before and after the plan of a rebalance. The zero value relieves no node.
type Relief struct{ Before, After placement.Balance }

// Diagnose says why nodes are busy or full. It calls relief, which costs a plan, only if the nodes are uneven.
func (c Cluster) Diagnose(now placement.Balance, relief func() Relief) refusal.Findings {
	nodes := alive(now)
	if len(nodes) == 0 {
		return nil
	}
	// Moves that are under way change the balance already, and a plan counts them as done.
	isMoving := func(o *metadata.Operation) bool { return o.Moves.CountUnfinished() > 0 }
	if slices.ContainsFunc(c.Image.LiveOperations(), isMoving) {
		relief = func() Relief { return Relief{} }
	}
	return slices.Concat(c.trafficFindings(nodes, relief), unevenDisks(nodes, relief), c.replicaLimits(nodes))
}

type node = placement.NodeBalance

func alive(b placement.Balance) []node {
	return xslices.Filter(b.Nodes, func(n node) bool { return !n.Fenced })
}

func isTrafficKnown(nodes []node) bool {
	return !slices.ContainsFunc(nodes, func(n node) bool { return !n.IsTrafficKnown })
}

// gauge is one figure of a node.
type gauge func(node) float64

func received(n node) float64 { return float64(n.In) }
func sent(n node) float64     { return float64(n.Out) }
func carried(n node) float64  { return float64(n.In + n.Out) }

func (g gauge) sum(nodes []node) (sum float64) {
	for _, n := range nodes {
		sum += g(n)
	}
	return sum
}

func (g gauge) mean(nodes []node) float64 { return g.sum(nodes) / float64(len(nodes)) }

// highest returns the first node with the highest figure, or the zero node if no figure is above zero.
func (g gauge) highest(nodes []node) (top node) {
	for _, n := range nodes {
		if g(n) > g(top) {
			top = n
		}
	}
	return top
}

func size(bytes float64) string { return userinput.FormatSize(int64(bytes)) }
func rate(bytes float64) string { return size(bytes) + "/s" }

var allBrokers = refusal.Object{Name: "brokers"}

func rebalance(says string) advice.Step { return advice.Run(says, "brokers", "rebalance", "--wait") }
