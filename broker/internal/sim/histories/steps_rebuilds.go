package histories

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
)

func init() {
	steps = append(steps,
		&step{"stay-down", rebuilds, 6, false, []string{"cluster balancing", "brokers add"}, stayDown})
}

// stayDown stops a broker until the cluster begins to rebuild its replicas. The broker returns at once, or whenever the
// outages end. The setting stays, so later outages, moves and recoveries meet rebuilds too.
func stayDown(h *history, s *site) bool {
	const after = 10 * time.Second
	if len(s.machines) == 3 && !s.isTroubled() { // There would be no other home.
		h.may(s, line("brokers add %s --wait", h.waitingBroker(s, "").Config().AdminAddr)...)
		return true
	}
	m := pick(h, s.up())
	if m == nil || !s.keepsQuorum(m) {
		return false
	}
	h.may(s, line("cluster balancing %s --rebuild-after %v", pick(h, []string{"on", "joined"}), after)...)
	h.stop(s, m, h.oneIn(2))
	h.meanwhile(s)
	isRebuilding := func() string {
		return lacking(slices.ContainsFunc(s.Image().LiveOperations(), (*metadata.Operation).IsRebuild))
	}
	if h.within(2*after, isRebuilding) == "" {
		h.stage.Sayf("operator: sees a rebuild")
		s.touch(rebuilds)
	}
	if h.oneIn(2) {
		h.endOutages(s)
	}
	return true
}
