package room

import (
	"math"
	"math/rand/v2"
	"testing"
)

const mib, gib = 1 << 20, 1 << 30

// anyDisk has 1 MiB to 64 TiB, shared in any way between replicas, other files and free space.
func anyDisk(r *rand.Rand) Disk {
	partOf := func(bytes int64) int64 { return int64(float64(bytes) * math.Pow(r.Float64(), 4)) }
	d := Disk{Total: int64(mib * math.Exp2(26*r.Float64()))}
	d.Free = partOf(d.Total)
	d.Held = partOf(d.Total - d.Free)
	d.Reserve = []int64{0, DefaultReserveBytes, d.Total / 4}[r.IntN(3)]
	return d
}

func (d Disk) with(bytes int64) Disk {
	d.Free -= bytes
	d.Held += bytes
	return d
}

func TestRulesHoldOnAnyDisk(t *testing.T) {
	r := rand.New(rand.NewPCG(rand.Uint64(), 0))
	met := map[string]int{}
	for range 100_000 {
		d := anyDisk(r)
		rule := func(name string, applies, holds bool) {
			if applies && !holds {
				t.Fatalf("%s: %+v has the fill %v, and %d bytes to spare", name, d, d.Fill(), d.Spare())
			}
			met[name] += map[bool]int{true: 1}[applies]
		}
		more := r.Int64N(1 + d.Free)
		larger, freed := d, d
		larger.Total *= 10
		freed.Free += r.Int64N(1 + d.Total - d.Free - d.Held)

		rule("megabytes go where a gigabyte is left", d.Left() >= gib && d.Held <= gib, d.Takes(500*mib))
		rule("a disk that replicas fill is spared", d.Held > 6*d.Left(), !d.Takes(0) && d.Fill() >= Tight)
		rule("a disk that refuses writes is full", d.Free <= d.Reserve, !d.Takes(0) && d.Fill() >= Full)
		rule("the last megabytes are full", d.Total-d.Free > gib && d.Left() < 30*mib, d.Fill() >= Full)
		rule("what fits leaves the disk below Tight", d.Takes(more), d.with(more).Fill() < Tight)
		rule("what does not fit would reach Tight", !d.Takes(more), d.with(more+2).Fill() >= Tight)
		rule("more of other files changes nothing", d.Total-d.Free-d.Held > gib, larger.Fill() == d.Fill())
		rule("freeing space never harms", true, freed.Fill() <= d.Fill() && freed.Spare() >= d.Spare())
	}
	for name, times := range met {
		if times == 0 {
			t.Errorf("%s: no disk met this rule", name)
		}
	}
}
