package controlplane

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/traffic"
)

// A node whose heartbeat waited for the readers of a large ledger would be fenced.
func TestAHeartbeatWaitsForNoReaderOfTheTraffic(t *testing.T) {
	m := meters{ledger: traffic.NewLedger(time.Now().Add(-time.Minute))}
	sample := &traffic.Sample{Sequence: 1, Span: time.Second, Counts: traffic.Counts{model.Partition{}: {Written: 1}}}
	noted := make(chan struct{})
	m.with(func(*traffic.Ledger, time.Time) {
		go func() {
			defer close(noted)
			m.note(heartbeat{Node: 1, Report: &membership.Report{Traffic: sample}})
		}()
		select {
		case <-noted:
		case <-time.After(10 * time.Second):
			t.Error("the heartbeat waits")
		}
	})
	<-noted
	if m.isIdle() {
		t.Error("its sample was dropped")
	}
}

// A replica of unknown size counts as large, so only ten would move at a time.
func TestMovesKeepTheirSizesWhileANodeReportsAnew(t *testing.T) {
	leader, p := &contact{}, &metadata.Partition{Leader: 1}
	term := &controllerTerm{contacts: map[model.NodeID]*contact{1: leader}}
	for i, step := range []struct {
		report membership.Report
		want   int64
	}{
		{membership.Report{Known: true, Bytes: map[model.Partition]int64{p.ID: 7}}, 7},
		{membership.Report{}, 7},
		{membership.Report{Known: true, Partial: true, Bytes: map[model.Partition]int64{p.ID: 9}}, 9},
	} {
		leader.takeReport(step.report)
		if bytes, isKnown := term.bytesToCopy(p); !isKnown || bytes != step.want {
			t.Errorf("after report %d: got %d bytes (known: %v), expected %d", i, bytes, isKnown, step.want)
		}
	}
}
