package dataplane

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/internal/leaf/awake"
)

func TestSlowestSyncsLeaveOutStallsOfTheProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Plane
		p.checks = newChecks(&p)
		p.awake.Tick()
		for range time.Second / awake.Interval {
			time.Sleep(awake.Interval) // virtual time, in which the process runs
			p.awake.Tick()
		}
		p.checks.noteSync(time.Now(), time.Second)
		p.checks.noteSync(time.Now(), time.Millisecond)
		time.Sleep(3 * time.Second) // virtual time, in which it does not
		p.checks.noteSync(time.Now(), 3*time.Second)
		if got, want := p.checks.SlowestSyncs(), (map[int32]time.Duration{3: time.Second}); !maps.Equal(got, want) {
			t.Errorf("got %v, expected %v", got, want)
		}
	})
}
