package ops

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ister-mq/ister/admin/client"
)

func TestAWaitThatIsEndedSaysWhatGoesOn(t *testing.T) {
	for _, isDuringLook := range []bool{false, true} {
		ctx, cancel := context.WithCancel(t.Context())
		err := Cluster{}.Until(ctx, "the controller goes on", func() (bool, string, error) {
			cancel()
			if isDuringLook {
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

// The time may run out between two looks or during one. Either way the error has the last word of the cluster.
func TestAWaitThatIsEndedNamesTheLastRefusal(t *testing.T) {
	for _, isDuringLook := range []bool{false, true} {
		for _, isInsisting := range []bool{false, true} {
			ctx, cancel := context.WithCancel(t.Context())
			looks := 0
			call := func() error {
				looks++
				if looks == 3 || looks == 2 && !isDuringLook {
					cancel()
				}
				if looks == 3 {
					return fmt.Errorf("no answer: %w", ctx.Err())
				}
				return &client.Refusal{Reason: "QUORUM_AT_RISK", Message: fmt.Sprint("refusal ", looks)}
			}
			var err error
			if isInsisting {
				err = Cluster{}.Insist(ctx, Passing, call)
			} else {
				err = Cluster{}.Until(ctx, "the controller goes on", func() (bool, string, error) {
					err := call()
					if client.AsRefusal(err) != nil {
						return false, err.Error(), nil
					}
					return false, "", err
				})
			}
			if !errors.Is(err, context.Canceled) || strings.Count(err.Error(), "QUORUM_AT_RISK: refusal 2") != 1 {
				t.Errorf("during a look: %t, insisting: %t: got %v", isDuringLook, isInsisting, err)
			}
		}
	}
}

func TestEachPassingRefusalIsToldOfOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		behind := &client.Refusal{Reason: "NODE_NOT_CAUGHT_UP", Message: "node 4 is 7 entries behind"}
		pending := &client.Refusal{Reason: "MEMBERSHIP_CHANGE_PENDING", Message: "another change is under way"}
		lasting := errors.New("no refusal")
		answers, said := []error{behind, behind, pending, pending, behind, lasting}, []string(nil)
		c := Cluster{Tell: func(line string) { said = append(said, line) }}
		err := c.Insist(t.Context(), Passing, func() (err error) {
			err, answers = answers[0], answers[1:]
			return err
		})
		if err != lasting || len(said) != 3 || !strings.Contains(said[1], "another change") {
			t.Errorf("got %v, and said %q", err, said)
		}
	})
}
