package adminapi

import (
	"math"
	"testing"

	"github.com/ister-mq/ister/broker/internal/verify"
)

func TestVerifyGoesThroughReplicasAndStoreEachAtItsOwnPace(t *testing.T) {
	for name, c := range map[string]struct {
		areReplicasLeft bool
		stored          *verify.Stored
		want            checkpoint
		hasMore         bool
	}{
		"not tiered":        {true, nil, checkpoint{"/default/t", 0, 900, 0}, true},
		"the store is left": {false, &verify.Stored{To: 70, More: true}, checkpoint{"/default/t", 0, 900, 70}, true},
		"replicas are left": {true, &verify.Stored{To: 70}, checkpoint{"/default/t", 0, 900, math.MaxInt64}, true},
		"both have ended":   {false, &verify.Stored{To: 70}, checkpoint{"/default/t", 0, 900, math.MaxInt64}, false},
	} {
		compared := Comparison{Result: verify.Result{To: 900, More: c.areReplicasLeft}, Stored: c.stored}
		at, hasMore := compared.rest("/default/t")
		if read, err := readCheckpoint(at.String()); err != nil || read != c.want || hasMore != c.hasMore {
			t.Errorf("%s: goes on (%t) at %v, read as %v, %v", name, hasMore, at, read, err)
		}
	}
}
