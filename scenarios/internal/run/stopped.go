package run

import (
	"cmp"
	"fmt"
	"regexp"
	"time"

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
	if why := cmp.Or(e.space.shortage(), e.stopExcuse(began)); why != "" || e.env.RefusalSince(began) != "" {
		return why
	}
	return cmp.Or(e.hindered(began), e.disk.excuseForWait())
}

// tellStops says in the verdict for how long nobody has watched the cluster.
func (e *engine) tellStops() {
	if stopped := e.stoppedSince(e.start); stopped >= stopsToldMin {
		e.record.Notes = append(e.record.Notes, fmt.Sprintf(
			"The runner itself was stopped for %s. That time is in no gap, and an outage within it was not seen.", stopped))
	}
}
