package run

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// stopsToldMin is how long the runner has to be stopped in all for its verdict to say so.
const stopsToldMin = time.Second

// stoppedSince is how long the runner's own process has not run since a moment.
func (e *engine) stoppedSince(began time.Time) time.Duration {
	now := e.env.Recorder.Now()
	return time.Duration(e.env.Recorder.Stops().Within(now-int64(time.Since(began)), now)).Round(time.Millisecond)
}

// stopExcuse says that the runner was stopped for much of the time since a moment, or is "".
func (e *engine) stopExcuse(began time.Time) string {
	if stopped := e.stoppedSince(began); stopped.Seconds() > lostShareMax*time.Since(began).Seconds() {
		return fmt.Sprintf("the runner itself was stopped for %s", stopped)
	}
	return ""
}

// clientWait matches the outputs that come from the history, and so have no stop of the runner in them.
var clientWait = regexp.MustCompile(`(gap|pause|p\d+)_ms`)

// hinderedCheck is hindered for a check.
func (e *engine) hinderedCheck(c *spec.Check, began time.Time) string {
	if clientWait.MatchString(c.Metric.String()) {
		return e.hindered(began)
	}
	return cmp.Or(e.hindered(began), e.stopExcuse(began))
}

// hinderedWait is hindered for a wait that has run out. More time would not have helped while brokers refuse sends.
func (e *engine) hinderedWait(began time.Time) string {
	if why := cmp.Or(e.diskShortage(), e.stopExcuse(began)); why != "" || e.env.Traffic.RefusalSince(began) != "" {
		return why
	}
	return cmp.Or(e.hindered(began), e.disk.excuseForWait())
}

// tellStops says in the verdict for how long nobody has watched the cluster.
func (e *engine) tellStops() {
	if stopped := e.stoppedSince(e.start); stopped >= stopsToldMin {
		e.remark("The runner itself was stopped for %s. That time is in no gap, and an outage in it was not seen.", stopped)
	}
}

// provesNothing stands between a failure and its excuse.
const provesNothing = "; this proves nothing: "

// excuse is hindered for a wait that has run out. A busy machine is no excuse while a partition of a workload is
// stranded, since no machine would have made it serve. certain then says why.
func (e *engine) excuse(ctx context.Context, began time.Time) (why, certain string) {
	if why = e.hinderedWait(began); why == "" {
		return "", ""
	}
	if stranded, is := e.env.Stranded(context.WithoutCancel(ctx), e.workloads.liveTopics()); is {
		return "", stranded.String()
	}
	return why, ""
}

// judgeMiss fills in a criterion of the runner whose wait, which began at a moment, has run out.
func (e *engine) judgeMiss(ctx context.Context, c *runfile.Check, began time.Time) {
	why, certain := e.excuse(ctx, began)
	switch {
	case why != "":
		c.Detail += provesNothing + why
	case certain != "":
		c.Status, c.Detail = runfile.CheckFail, certain+"; "+c.Detail
	default:
		c.Status = runfile.CheckFail
	}
}
