package intern

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestFirstAgreesWithAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{0, 1, 2, bucketSize - 1, bucketSize, 10 * bucketSize} {
		all := make([]string, n)
		for i := range all {
			all[i] = strconv.Itoa(random.IntN(n))
		}
		first, want := First(n, func(i int) string { return all[i] }), map[string]int32{}
		for i, s := range all {
			if _, ok := want[s]; !ok {
				want[s] = int32(i)
			}
			if first[i] != want[s] {
				t.Fatalf("of %d strings, %q is first at %d, not at %d", n, s, want[s], first[i])
			}
		}
	}
}
