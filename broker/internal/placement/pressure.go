package placement

import (
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/home"
	"github.com/ister-mq/ister/internal/leaf/room"
)

// Pressures tells how loaded each node is, for placing new partitions. It reads w.Held in place of w.Bytes, so its work
// grows with the nodes, the busy partitions and the unfinished moves only.
func Pressures(w World) map[model.NodeID]home.Pressure {
	s := newStateOfNodes(w)
	for _, n := range s.nodes {
		n.bytesNow = w.Held[n.ID]
		n.load[diskBytes] = float64(n.bytesNow)
	}
	for id, traffic := range w.Traffic {
		p := w.Image.Partition(id)
		if p == nil {
			continue
		}
		for _, replica := range p.Replicas {
			if n := s.byID.get(replica); n != nil {
				n.load[trafficIn] += float64(traffic.Written)
			}
		}
		if n := s.byID.get(p.Leader); n != nil {
			n.load[trafficOut] += traffic.served(len(p.Replicas))
		}
	}
	all := s.gauged()
	replicas, leaders := comingCounts(w.Image)
	pressures := map[model.NodeID]home.Pressure{}
	for _, n := range s.targets() {
		pressures[n.ID] = home.Pressure{
			IsShortOfDisk:  all.isShort(n, &part{}) || n.disk.Reaches(room.Tight),
			IsDiskFull:     n.disk.Reaches(room.Full),
			In:             all.of[trafficIn].aboveMean(n),
			Out:            all.of[trafficOut].aboveMean(n),
			ComingReplicas: replicas[n.ID],
			ComingLeaders:  leaders[n.ID],
		}
	}
	return pressures
}

func (g *gauge) aboveMean(n *node) float64 {
	if !g.matters() {
		return 0
	}
	return g.fill(n) - 1
}

// comingCounts is how the unfinished moves will change each node's replicas and leaders.
func comingCounts(im *metadata.Image) (replicas, leaders map[model.NodeID]int) {
	replicas, leaders = map[model.NodeID]int{}, map[model.NodeID]int{}
	for _, o := range im.LiveOperations() {
		for m := range o.Moves.Unfinished() {
			p := im.Partition(m.Partition)
			if p == nil {
				continue
			}
			for _, id := range p.Replicas {
				replicas[id]--
			}
			for _, id := range m.To {
				replicas[id]++
			}
			if m.Leader != model.NoNode {
				leaders[p.Leader]--
				leaders[m.Leader]++
			}
		}
	}
	return replicas, leaders
}
