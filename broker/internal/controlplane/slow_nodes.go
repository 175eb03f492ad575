package controlplane

import (
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
)

// slowWatch knows the nodes that are too slow for their moves. The zero value knows none.
type slowWatch struct {
	lags operation.Lags // belongs to the goroutine that calls note

	mu   sync.Mutex
	slow operation.SlowNodes // guarded by mu
}

func (w *slowWatch) note(im *metadata.Image, reports operation.LagReports) {
	slow := w.lags.Note(im, reports, time.Now())
	w.mu.Lock()
	defer w.mu.Unlock()
	w.slow = slow
}

func (w *slowWatch) nodes() operation.SlowNodes {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.slow
}

// lagReports is empty while nothing moves.
func (term *controllerTerm) lagReports() operation.LagReports {
	im := term.plane.Image()
	reports := operation.LagReports{
		Saturated: map[model.NodeID]bool{}, Capacity: map[model.NodeID]int64{}, World: term.world,
	}
	if len(im.LiveOperations()) == 0 {
		return reports
	}
	term.mu.Lock()
	defer term.mu.Unlock()
	for node, c := range term.contacts {
		reports.Saturated[node] = c.report.IsSaturated
		reports.Capacity[node] = c.report.Load.Received.Capacity
		for _, one := range c.report.Progress {
			if p := im.Partition(one.Partition); p != nil && p.Leader == node && !one.InSync {
				reports.Behind = append(reports.Behind, one)
			}
		}
	}
	return reports
}
