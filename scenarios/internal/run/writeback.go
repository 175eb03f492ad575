package run

import (
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/setups"
)

const (
	// A disk writes less than unwrittenBytesMin too quickly for any bound to notice.
	unwrittenBytesMin = 32 << 20
	writeBackMax      = 30 * time.Second
)

// writeBack has the system write out what other programs have left in its cache, before a run that bounds a time. After
// a first build that is about a gigabyte. The system would otherwise write it some seconds into the run, and the syncs
// of all brokers would queue behind it at once.
func (e *engine) writeBack(ctx context.Context, cluster setups.Cluster) {
	_, isBorrowed := cluster.(setups.Borrowed)
	isTight := !e.options.HasAmpleBounds && slices.ContainsFunc(checksOf(e.options.Scenario.Aspects), boundsTime)
	if isBorrowed || !isTight || platform.UnwrittenBytes() < unwrittenBytesMin {
		return
	}
	ctx, written := context.WithTimeout(ctx, writeBackMax)
	go func() { // The call cannot be interrupted, so the run does not wait for it beyond the bound.
		defer written()
		platform.WriteBackAll(e.dir)
	}()
	<-ctx.Done()
}
