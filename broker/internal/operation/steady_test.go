package operation

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/placement"
)

func TestSteadyTrafficHasLessNoiseAndKeepsWhatHasChanged(t *testing.T) {
	onSettledDays(t, func(t *testing.T, d *day) {
		heated := d.ids[len(d.ids)-1]
		d.rates[heated] = placement.Traffic{Written: 100 << 20}
		d.pass(time.Minute)
		load := Load{World: d.measured(), Lasting: d.ledger.Lasting(d.image)}
		// spread is the mean error of a partition's part of the traffic.
		spread := func(w placement.World) (sum float64) {
			var measured, offered float64
			others := d.ids[:len(d.ids)-1]
			for _, id := range others {
				measured += float64(w.Traffic[id].Written)
				offered += float64(d.rates[id].Written)
			}
			for _, id := range others {
				off := float64(w.Traffic[id].Written)/measured - float64(d.rates[id].Written)/offered
				sum += max(off, -off)
			}
			return sum
		}
		steady := load.Steady()
		if spread(steady) > 0.75*spread(load.World) {
			t.Errorf("the steady traffic is off by %.2f, and the recent one by %.2f", spread(steady), spread(load.World))
		}
		if steady.Traffic[heated] != load.World.Traffic[heated] {
			t.Errorf("a partition that got busy has %+v, expected %+v", steady.Traffic[heated], load.World.Traffic[heated])
		}
	})
}
