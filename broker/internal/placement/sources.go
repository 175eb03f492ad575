package placement

import (
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// sources has the bytes that the copies of one pass read from each leader. The producers of a saturated cluster wait
// until the busiest source has sent its last copy.
//
// Each pass begins anew, since the last one has to do what the next plan would.
type sources struct {
	bytes map[model.NodeID]int64
	most  int64 // the highest so far
}

func (s *sources) book(st step) {
	if s.bytes == nil {
		s.bytes = map[model.NodeID]int64{}
	}
	s.bytes[st.p.baseLeader] += int64(st.copies()) * st.p.toCopy
	s.most = max(s.most, s.bytes[st.p.baseLeader])
}

// relief rates a step from 0 to 1 by how far the leader that it copies from is behind the busiest source.
func (s *sources) relief(st step) float64 {
	if st.copies() <= 0 {
		return 0
	}
	behind := float64(s.most-s.bytes[st.p.baseLeader]) / float64(max(st.p.toCopy, 1))
	return min(behind/tuning.SourceLead, 1)
}
