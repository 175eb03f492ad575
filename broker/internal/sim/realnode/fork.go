package realnode

import (
	"context"
	"log/slog"

	"github.com/ister-mq/ister/broker/internal/controlplane"
)

// forkAlarms fails a run in which a node finds its metadata to differ, unless a fork was planted. It reads the log,
// since a node may heal and restart between two looks.
type forkAlarms struct {
	slog.Handler
	process *process
}

// Handle implements slog.Handler.
func (h forkAlarms) Handle(ctx context.Context, r slog.Record) error {
	err := h.Handler.Handle(ctx, r)
	m := h.process.machine
	isAlarm := r.Message == controlplane.LogForked || r.Message == controlplane.LogDisputed
	if isAlarm && !m.cluster.hasPlantedFork {
		m.cluster.fail("no-fork-alarm", "%v: %s", m, r.Message)
	}
	return err
}

// WithAttrs implements slog.Handler.
func (h forkAlarms) WithAttrs(attrs []slog.Attr) slog.Handler {
	return forkAlarms{h.Handler.WithAttrs(attrs), h.process}
}
