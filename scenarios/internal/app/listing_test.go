package app

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/effect"
)

func TestARowKeepsTheTimeAtWhichItWasFirstListed(t *testing.T) {
	seen := sightings{}
	for second, c := range []struct{ ids, seconds string }{{"ab", "00"}, {"cbab", "1001"}, {"abbbc", "00121"}} {
		var outputs []effect.Output
		for _, id := range c.ids {
			outputs = append(outputs, effect.Output{ID: string(id)})
		}
		seen.date(outputs, time.Unix(int64(second), 0))
		for i, out := range outputs {
			if out.At.Unix() != int64(c.seconds[i]-'0') {
				t.Errorf("%s: row %d has the time %d, expected %c", c.ids, i, out.At.Unix(), c.seconds[i])
			}
		}
	}
}
