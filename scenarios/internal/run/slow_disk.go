package run

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// The brokers of a local cluster share one drive. A round is one sync by each of four brokers, at the same moment.
// Decision 107 has the measurements behind these figures.
const (
	syncsPerRound = 4
	// roundsPerChange is for how many rounds a write may wait while replicas are created or leaders change.
	roundsPerChange = 32
	// A disk with a shorter round than slowRound excuses nothing. From crawlingRound on, it excuses waits that ran out.
	slowRound     = 8 * time.Millisecond
	crawlingRound = 60 * time.Millisecond
	probedRounds  = 5
)

// slowDisk is the disk of a run's brokers. The zero value is one that is quick, or was not measured.
type slowDisk struct{ round time.Duration }

// probeDisk has to run before any broker, so that brokers which sync too often cannot excuse themselves. The quickest
// round counts, since a single stall does not make a disk slow.
func probeDisk(ctx context.Context, dir string, sync func(*os.File) error) slowDisk {
	quickest := time.Duration(math.MaxInt64)
	for range probedRounds {
		began := time.Now()
		var round errgroup.Group
		for range syncsPerRound {
			round.Go(func() error { return syncNewFile(dir, sync) })
		}
		err := round.Wait()
		quickest = min(quickest, time.Since(began))
		if err != nil || ctx.Err() != nil || quickest < slowRound {
			return slowDisk{}
		}
	}
	return slowDisk{quickest.Round(time.Millisecond)}
}

func syncNewFile(dir string, sync func(*os.File) error) error {
	file, err := os.CreateTemp(dir, "sync-probe-")
	if err != nil {
		return err
	}
	_, err = file.WriteString("probe")
	return errors.Join(err, sync(file), file.Close(), os.Remove(file.Name()))
}

// excuseForWait says why a wait may have run out, or is "".
func (d slowDisk) excuseForWait() string {
	if d.round < crawlingRound {
		return ""
	}
	return d.describe()
}

// excuseForCheck says why a check on time may have failed, or is "". A bound in milliseconds is excused only if it
// would hold without the disk's delay.
func (d slowDisk) excuseForCheck(c *spec.Check, observed, bound any) string {
	if !boundsMilliseconds(c) {
		return d.excuseForWait()
	}
	miss := asFloat(observed) - asFloat(bound)
	if d.round > 0 && miss < float64(d.delay().Milliseconds()) {
		return d.describe()
	}
	return ""
}

func (d slowDisk) delay() time.Duration { return roundsPerChange * d.round }

func (d slowDisk) describe() string {
	return fmt.Sprintf("the disk is slow: %d syncs at once take %s, which alone can delay a write by %s; "+
		"give --runs-dir a directory on a faster disk, or on a RAM disk", syncsPerRound, d.round, d.delay())
}

// boundsMilliseconds reports an upper bound on a metric in milliseconds, by the names that all verbs give those.
func boundsMilliseconds(c *spec.Check) bool {
	return (c.Op == "<" || c.Op == "<=") && strings.HasSuffix(strings.TrimRight(c.Metric.String(), " }"), "_ms")
}

// asFloat is NaN for what is no number.
func asFloat(value any) float64 {
	switch v := value.(type) {
	case float64:
		return v
	case int64:
		return float64(v)
	}
	return math.NaN()
}
