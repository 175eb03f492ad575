package spelling

import (
	"strings"
	"testing"
)

func TestNearest(t *testing.T) {
	known := []string{"run", "runs", "--dry-run", "--wait", "on-failure", "DISK_FULL", "retention.ms", "retention.bytes"}
	for word, want := range map[string]string{
		"rum": "run", "rnu": "run", "runs": "runs", "--dryrun": "--dry-run", "--what": "", "on-fail": "on-failure",
		"disk_ful": "DISK_FULL", "retention.msec": "retention.ms", "retention.byte": "retention.bytes",
		"retention.minutes.max": "", "": "", "x": "", strings.Repeat("run", 1<<20): "",
	} {
		if got := Nearest(word, known); got != want {
			t.Errorf("%.20q: got %q, want %q", word, got, want)
		}
	}
}
