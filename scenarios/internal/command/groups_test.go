package command

import (
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

func TestConsumerGroupsPassOnACorrectCluster(t *testing.T) {
	t.Parallel()
	r, log := ran(t, fakecluster.Setup{}, "consumer-groups", "-p", "partitions=4", "-p", "members=2", "-p", "rate=60", "-p", anyPause)
	if r.Verdict != runfile.Pass {
		t.Fatalf("%s: %+v\n%s", r.Verdict, r.Failures, log)
	}
}

func TestExactlyOncePassesOnACorrectCluster(t *testing.T) {
	t.Parallel()
	r, log := ran(t, fakecluster.Setup{}, "exactly-once", "-p", "partitions=2", "-p", "processors=2", "-p", "rate=60", "-p", anyGap)
	if r.Verdict != runfile.Pass {
		t.Fatalf("%s: %+v\n%s", r.Verdict, r.Failures, log)
	}
}
