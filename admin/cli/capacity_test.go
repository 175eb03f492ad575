package cli

import (
	"strings"
	"testing"
)

func TestCapacityPlanNamesTheNumberThatIsOutOfBounds(t *testing.T) {
	for _, wrong := range []string{
		"--growth=NaN", "--growth=100000", "--growth=-100", "--readers=Inf", "--records=NaN",
		"--replicas=0", "--brokers=-1", "--partitions=2000000", "--disk=9EB",
		"--local-retention=200h", "--local-retention=-1h",
	} {
		_, stderr, exit := execute("capacity", "plan", "--rate=1MB", wrong)
		if flag, _, _ := strings.Cut(wrong, "="); exit != 2 || !strings.Contains(stderr, flag+": got") && !strings.Contains(stderr, flag+`" flag`) {
			t.Errorf("%s: exit status %d: %s", wrong, exit, stderr)
		}
	}
}
