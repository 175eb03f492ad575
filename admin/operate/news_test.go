package operate

import (
	"testing"
	"time"
)

func TestEventsAreWrittenWhenTheyRecurAndBeforeTheyExpire(t *testing.T) {
	var n news
	for i, pass := range []struct {
		at    time.Duration
		words string
		isDue bool
	}{
		{0, "cannot leave", true},
		{time.Second, "cannot leave", false},
		{2 * time.Second, "take back", true},
		{3 * time.Second, "cannot leave", true},
		{repeatEvery, "cannot leave", false},
		{repeatEvery + 3*time.Second, "cannot leave", true},
	} {
		n.nextPass()
		if got := n.isDue(pass.words, time.Unix(0, 0).Add(pass.at)); got != pass.isDue {
			t.Errorf("pass %d: %q is due: got %v, expected %v", i, pass.words, got, pass.isDue)
		}
	}
}
