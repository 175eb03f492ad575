package ops

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestAWaitThatIsEndedSaysWhatGoesOn(t *testing.T) {
	for _, isDuringLook := range []bool{false, true} {
		ctx, cancel := context.WithCancel(t.Context())
		err := Cluster{}.Until(ctx, "the controller goes on", func() (bool, string, error) {
			if cancel(); isDuringLook {
				return false, "", fmt.Errorf("no answer: %w", ctx.Err())
			}
			return false, "moves", nil
		})
		if !errors.Is(err, context.Canceled) || !strings.HasPrefix(err.Error(), "the controller goes on") {
			t.Errorf("during a look: %t: got %v", isDuringLook, err)
		}
	}
}

func TestAChangeThatIsEndedKeepsItsDoubt(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	err := Cluster{}.Insist(ctx, Passing, func() error {
		cancel()
		return fmt.Errorf("it may or may not have been done: %w", ctx.Err())
	})
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "may or may not") {
		t.Errorf("got %v", err)
	}
}
