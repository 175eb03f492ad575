package adminapi

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/loadcheck"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// addUse fills in the traffic and the disk of a node, as far as they are known.
func addUse(load *adminv1.Load, n placement.NodeBalance) {
	if n.Fenced { // Its last report is old, and the writes to its replicas may not reach it.
		return
	}
	if n.IsTrafficKnown {
		load.InBytesPerSecond = wrapperspb.Int64(n.In)
		load.OutBytesPerSecond = wrapperspb.Int64(n.Out)
	}
	if n.Disk.Known && n.Disk.TotalBytes > 0 {
		load.DiskUsedBytes = wrapperspb.Int64(n.Disk.TotalBytes - n.Disk.FreeBytes)
		load.DiskTotalBytes = wrapperspb.Int64(n.Disk.TotalBytes)
	}
}

// addClientLoads fills in the client load of each broker, or why it is unknown.
func (s *service) addClientLoads(brokers []*adminv1.Load) {
	figures := s.backend.Standing().Figures
	for _, b := range brokers {
		figure := figures[model.NodeID(b.GetBrokerId())]
		b.ClientLoadResource = string(figure.Resource)
		b.ClientLoadUnknownReason = figure.WhyUnknown()
		if figure.IsKnown() {
			b.ClientLoadRatio = wrapperspb.Double(figure.Ratio)
		}
	}
}

func (s *service) loaded(w placement.World) loadcheck.Cluster {
	standing := s.backend.Standing()
	return loadcheck.Cluster{World: w, Saturated: standing.Saturated, Loads: standing.Loads}
}

func (s *service) loadFindings(w placement.World, now placement.Balance) refusal.Findings {
	_, obs := s.backend.ObserveMoves(nil)
	relief := sync.OnceValue(func() loadcheck.Relief { return s.relief.of(obs.Slow.Spare(w), s.now) })
	return append(obs.Slow.Findings(), s.loaded(w).Diagnose(now, relief)...)
}

// capacityWarnings says what the other nodes cannot carry without these. Every way to take a node out asks it.
func (s *service) capacityWarnings(leaving ...model.NodeID) refusal.Findings {
	return s.loaded(s.backend.World()).RemovalWarnings(leaving...)
}

// reliefKeptTimes is how long a plan is kept, as a multiple of the time that it took. An open console asks for health
// every two seconds, and so costs the controller at most a fiftieth of a core in plans.
const reliefKeptTimes = 50

// reliefCache keeps what a rebalance would do, for health.
type reliefCache struct{ latest atomic.Pointer[keptRelief] }

type keptRelief struct {
	loadcheck.Relief
	placement model.Revision
	operation model.OperationID // the next one; a transfer of leaders need not change the placement revision
	until     time.Time
}

func (c *reliefCache) of(w placement.World, now func() time.Time) loadcheck.Relief {
	began, kept := now(), c.latest.Load()
	isSame := kept != nil && kept.placement == w.Image.PlacementRevision && kept.operation == w.Image.NextOperation
	if isSame && began.Before(kept.until) {
		return kept.Relief
	}
	plan, err := placement.Rebalance(w, placement.Options{})
	kept = &keptRelief{
		placement: w.Image.PlacementRevision,
		operation: w.Image.NextOperation,
		until:     began.Add(reliefKeptTimes * now().Sub(began)),
	}
	if err == nil && !plan.Has(placement.SeverityError) { // Otherwise the rebalance would be refused.
		kept.Relief = loadcheck.Relief{Before: plan.Before, After: plan.After}
	}
	c.latest.Store(kept)
	return kept.Relief
}

// forecast is nil if no plan can be made.
func forecast(c loadcheck.Cluster, joining *metadata.Node, leaving ...model.NodeID) *adminv1.Forecast {
	plan, err := loadcheck.Forecast(c.World, joining, leaving...)
	if err != nil {
		return nil
	}
	out := &adminv1.Forecast{
		Before: balance(plan.Before).GetBrokers(), After: balance(plan.After).GetBrokers(), BytesMoved: plan.BytesMoved,
	}
	if joining != nil && len(leaving) == 0 {
		out.Warnings = findings(c.JoinWarnings(joining, plan))
	} else if joining != nil {
		out.Warnings = findings(c.ReplacementWarnings(joining, leaving...))
	}
	return out
}

// forecastAddition is the forecast for a candidate that serves, in the place of replaced unless that is NoNode.
func (s *service) forecastAddition(candidate membership.NodeInfo, replaced model.NodeID) *adminv1.Forecast {
	c := s.loaded(s.backend.World())
	joining := c.Image.Nodes[candidate.Node]
	if joining == nil {
		told, disk := candidate.Capacity, candidate.Capacity.Disk
		joining = &metadata.Node{
			ID: cmp.Or(candidate.Wanted, c.Image.NextNode), Rack: candidate.Rack, ReplicasMax: told.ReplicasMax,
		}
		c = c.WithCapacity(joining.ID, told.BytesPerSecond, placement.Disk{
			TotalBytes: disk.TotalBytes, FreeBytes: disk.FreeBytes, ReserveBytes: disk.ReserveBytes, Known: disk.Known,
			OtherBytes: disk.TotalBytes - disk.FreeBytes,
		})
	}
	if replaced == model.NoNode {
		return forecast(c, joining)
	}
	return forecast(c, joining, replaced)
}
