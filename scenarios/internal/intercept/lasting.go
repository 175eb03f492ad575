package intercept

import (
	"context"
	"fmt"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// A lasting fault refuses a copy's effects until the program has given an input up, or clearly will not. Bounded
// retries end after some tries or after some time, so both must have passed. A program that tries seldom gets
// refuseMax, which outlasts five tries with pauses that double from a second.
const (
	triesMin  = 20
	refuseMin = 8 * time.Second
	refuseMax = 20 * time.Second
	// LastingCost is what a lasting fault takes of a program that keeps trying.
	LastingCost = refuseMin + 2*time.Second
	// OutageDefault outlasts the session timeout of most clients, which is 45 s.
	OutageDefault = 50 * time.Second

	outlastEvery = 50 * time.Millisecond
)

var durationSuffix = regexp.MustCompile(`^(.+)-for-((?:\d{1,5}[hms])+)$`)

// SplitDuration takes the duration off a name such as cluster-outage-for-90s. Without one, the duration is 0.
func SplitDuration(kind Kind) (bare Kind, lasts time.Duration) {
	parts := durationSuffix.FindStringSubmatch(string(kind))
	if parts == nil {
		return kind, 0
	}
	lasts, err := userinput.Duration(parts[2])
	if err != nil || lasts == 0 {
		return kind, 0
	}
	return Kind(parts[1]), lasts
}

// Ending is how a lasting fault ended.
type Ending struct {
	Lasted time.Duration
	// GaveUp: the program has moved past an input without its effect. The caller kills the copy before it lifts the
	// refusal, so that an input which waits only in its memory is lost too.
	GaveUp bool
	// Exited: the copy has ended by itself, which a correct program may do.
	Exited bool
	tries  int64
}

// Outlast returns when a fault that has begun to refuse a copy has lasted long enough. alive ends with that copy, and
// tries counts its refused requests.
func (f Fault) Outlast(ctx, alive context.Context, tries *atomic.Int64) Ending {
	var end Ending
	began := time.Now()
	isOver := func() bool {
		lasted := time.Since(began)
		if f.For > 0 {
			return lasted >= f.For
		}
		return lasted >= refuseMax || lasted >= refuseMin && tries.Load() >= triesMin
	}
	for !isOver() && !end.GaveUp && !end.Exited && sleep.For(ctx, outlastEvery) == nil {
		if f.Meanwhile != nil {
			f.Meanwhile(time.Since(began))
		}
		end.Exited = alive.Err() != nil
		end.GaveUp = !end.Exited && f.GivenUp != nil && f.GivenUp(ctx)
	}
	end.Lasted, end.tries = time.Since(began), tries.Load()
	return end
}

// Told continues a sentence about what the copy got, as in "31 times in 8s".
func (e Ending) Told() string {
	text := fmt.Sprintf("%s in %v", plural.Count(e.tries, "time"), e.Lasted.Round(100*time.Millisecond))
	switch {
	case e.GaveUp:
		return text + "; it went on past an input without its effect, and was killed"
	case e.Exited:
		return text + ", and exited"
	}
	return text
}
