package verb

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ister-mq/ister/admin/adminv1"
)

func TestVerbsThatAreNamedForMeanwhileExist(t *testing.T) {
	for _, name := range slices.Concat(alone, reportUnderWay) {
		if _, ok := Lookup(name); !ok {
			t.Errorf("no verb is called %s", name)
		}
	}
}

// The step that polls for an operation ends later than the operation. A fault in between has overlapped with nothing.
func TestOverlapEndsWithTheOperationNotWithItsStep(t *testing.T) {
	for faultAt, want := range map[time.Duration]time.Duration{time.Second: 2 * time.Second, 4 * time.Second: 0} {
		synctest.Test(t, func(t *testing.T) {
			host, fault := NewSpan(nil), NewSpan(nil)
			ctx, asked := WithStep(t.Context(), "host", host), time.Now()
			underWay(ctx)
			time.AfterFunc(faultAt, fault.Close)
			<-time.After(5 * time.Second)
			skewed := asked.Add(time.Hour)
			operationEnded(ctx, asked, &adminv1.Operation{
				StartedAt: timestamppb.New(skewed), EndedAt: timestamppb.New(skewed.Add(3 * time.Second)),
			})
			host.Close()
			if got := host.Overlap(fault); got != want {
				t.Errorf("a fault after %s overlaps by %s, expected %s", faultAt, got, want)
			}
		})
	}
}

func TestAFaultThatWaitsForItsTurnDoesNotOverlap(t *testing.T) {
	env, host, fault := NewEnv(Config{}), NewSpan(nil), NewSpan(nil)
	done := make(chan error)
	err := env.Processes.inTurn(WithStep(t.Context(), "host", host), func() error {
		go func() {
			done <- env.Processes.hitInTurn(WithStep(t.Context(), "fault", fault), func() error { return nil })
		}()
		host.Close()
		return nil
	})
	if err != nil || <-done != nil {
		t.Fatal("a call failed")
	}
	fault.Close()
	if host.Overlap(fault) != 0 {
		t.Errorf("overlap %s", host.Overlap(fault))
	}
}
