package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// lookEvery is the time between two looks at the cluster.
const lookEvery = 100 * time.Millisecond

// Cluster is a cluster, and who follows what happens to it.
type Cluster struct {
	*client.Client
	// Tell, if set, gets a line whenever a wait has something new to say.
	Tell func(line string)
	// Warn, if set, gets findings that should be seen before a wait, or that explain a result.
	Warn func([]*adminv1.Finding)
	// Follow, if set, takes the place of Finish.
	Follow func(*client.Client, *adminv1.Operation) (*adminv1.Operation, error)
}

func (c Cluster) warn(findings []*adminv1.Finding) {
	if c.Warn != nil && len(findings) > 0 {
		c.Warn(findings)
	}
}

// withAllMembers is c with a client that turns to the other members, and then to the coming brokers, when the given
// ones no longer answer. The caller closes it.
func (c Cluster) withAllMembers(ctx context.Context, coming []string) (Cluster, error) {
	r, err := Members.Send(ctx, c, None{})
	if err != nil && client.AsRefusal(err) == nil { // A caller who may not list members still has the given brokers.
		return c, err
	}
	var others []string
	for _, m := range r.GetMembers() {
		if !m.GetFenced() {
			others = append(others, m.GetAdminAddress())
		}
	}
	c.Client, err = c.WithFallbacks(append(others, coming...))
	return c, err
}

// overwrite makes r what a later response is.
func overwrite(r, later proto.Message) {
	proto.Reset(r)
	proto.Merge(r, later)
}

// Until calls look until it is done or fails, and tells what it waits for. When ctx ends first, its error is wrapped in
// unfinished and in the last thing waited for.
func (c Cluster) Until(
	ctx context.Context, unfinished string, look func() (isDone bool, waitsFor string, err error),
) error {
	for told := ""; ; {
		isDone, waitsFor, err := look()
		if waitsFor != told && waitsFor != "" && c.Tell != nil {
			c.Tell(waitsFor)
		}
		// Without unfinished, a look may be a change, whose own error tells whether it was made.
		isCutOff := unfinished != "" && ctx.Err() != nil && errors.Is(err, ctx.Err())
		if !isCutOff {
			told = waitsFor
			if isDone || err != nil {
				return err
			}
		}
		switch ended := sleep.For(ctx, lookEvery); {
		case ended == nil:
		case unfinished == "":
			return fmt.Errorf("still %s: %w", told, ended)
		case told == "":
			return fmt.Errorf("%s: %w", unfinished, ended)
		default:
			return fmt.Errorf("%s (%s): %w", unfinished, told, ended)
		}
	}
}

// Passing are the reasons of refusals that go away by themselves while brokers start and catch up.
var Passing = []string{
	"NODE_NOT_CAUGHT_UP", "MEMBERSHIP_CHANGE_PENDING", "NODE_UNREACHABLE", "QUORUM_AT_RISK", "NODE_NOT_READY",
	"NO_CONTROLLER", "UNKNOWN_HEALTH",
}

// Insist repeats a call while it is refused for one of the reasons. It tells of each reason once. When ctx ends first,
// the error names the last refusal.
func (c Cluster) Insist(ctx context.Context, reasons []string, call func() error) error {
	var last *client.Refusal
	return Cluster{}.Until(ctx, "", func() (bool, string, error) {
		err := call()
		r := client.AsRefusal(err)
		if r == nil || !slices.Contains(reasons, r.Reason) {
			if last != nil && err != nil && ctx.Err() != nil {
				err = withRefusal(err, last)
			}
			return true, "", err
		}
		waitsFor := "waiting: " + err.Error()
		isNews := last == nil || last.Reason != r.Reason
		if isNews && c.Tell != nil {
			c.Tell(waitsFor)
		}
		last = r
		return false, waitsFor, nil
	})
}

// withRefusal adds a refusal to the words of a later error, which stays what it is.
func withRefusal(err error, earlier *client.Refusal) error {
	words := fmt.Sprintf("; the last refusal was %s: %s", earlier.Reason, earlier.Message)
	if later := client.AsRefusal(err); later != nil { // Front ends print its fields, and not what wraps it.
		both := *later
		both.Message += words
		return &both
	}
	return fmt.Errorf("%w%s", err, words)
}
