package node

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
)

// eachChange runs a test for each change that keeps a receipt.
func eachChange(t *testing.T, test func(*testing.T, change)) {
	t.Parallel()
	for _, c := range changes {
		if !c.keepsNoReceipt {
			t.Run(c.name(), func(t *testing.T) {
				t.Parallel()
				test(t, c)
			})
		}
	}
}

// Each change loses its caller and its controller, before and after each raft entry that it writes. If it had its
// effect, others undo that. Only then is the request repeated.
func TestNoChangeActsAgainAfterOthersHaveActed(t *testing.T) {
	eachChange(t, func(t *testing.T, c change) {
		try := func(l loss) (wasHit bool) {
			t.Run(l.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := newAdminRig(t, c.flags)
					request := c.prepared(r)
					before, began := c.countEffects(r), time.Now()
					wasHit = r.abandon(c, request, l)
					r.repeatLater(c, request, c.countEffects(r) != before, began)
				})
			})
			return wasHit
		}
		// Before the first entry the request has left no trace.
		wasHit := try(loss{entry: 1, isReplicated: true})
		for entry := 2; wasHit && entry <= entriesMax && try(loss{entry: entry}); entry++ {
			if entry == 2 { // Entries of others shift the numbers, and this point must not be missed.
				try(loss{entry: 1, isResult: true})
			}
			wasHit = try(loss{entry: entry, isReplicated: true})
		}
	})
}

// abandon makes one attempt that a loss hits, and waits until the cluster has settled.
func (r *adminRig) abandon(c change, request string, l loss) (wasHit bool) {
	ctx, hangUp := context.WithCancel(r.t.Context())
	defer hangUp()
	l.hangUp = hangUp
	end := r.arm(l, l.entry%2 == 0)
	_, _ = r.sendUntil(ctx, r.controller(), c.method, request, idHeader, someID)
	wasHit = end()
	time.Sleep(5 * time.Second) // virtual: what the attempt has sent arrives
	r.awaitReady(r.nodes[:3]...)
	return wasHit
}

// repeatLater undoes the effect of a request, if it had one, and judges its repetition.
func (r *adminRig) repeatLater(c change, request string, hasActed bool, began time.Time) {
	if hasActed && c.undo != nil {
		c.undo(r)
	}
	before := c.countEffects(r)
	age := fmt.Sprint(time.Since(began).Milliseconds())
	answer, err := r.send(r.controller(), c.method, request, idHeader, someID, ageHeader, age)
	effects := c.countEffects(r) - before
	r.t.Logf("acted at first: %t; the repetition got %s, %v", hasActed, answer, err)
	isUnknown := strings.Contains(fmt.Sprint(err), "OUTCOME_UNKNOWN")
	isIdle := c.idleAfterLoss != "" && strings.Contains(answer, c.idleAfterLoss)
	switch {
	case hasActed && effects != 0:
		r.t.Errorf("the repetition acted again, and got %s, %v", answer, err)
	case c.hasNoEffectToCount:
	case hasActed && err != nil && !isUnknown:
		r.t.Errorf("the request had its effect, and its repetition was refused: %v", err)
	case !hasActed && err == nil && effects != 1 && !isIdle:
		r.t.Errorf("the repetition succeeded with %d effects: %s", effects, answer)
	case !hasActed && err != nil && (isUnknown || !c.mayBeRefused):
		r.t.Errorf("nothing has changed since the request began, and its repetition got %v", err)
	}
}

// No method is exempt: one that is idempotent would still undo what others have done since.
func TestNoChangeIsRepeatedOnceItsReceiptMayBeGone(t *testing.T) {
	withAdminRig(t, raisedFromLevel5, func(t *testing.T, r *adminRig) {
		for _, c := range changes {
			if !c.keepsNoReceipt {
				_, err := r.send(r.controller(), c.method, `{}`, idHeader, someID+c.method, ageHeader, "3600000")
				wantRefused(t, c.name(), err, "OUTCOME_UNKNOWN")
			}
		}
	})
}

// A follower is cut off while it has a lease. Each change gets a deadline within that lease, and is then repeated. It
// may succeed only before the deadline, and only if the follower need not have it.
func TestNoDeadlineEndsAWaitWithSuccess(t *testing.T) {
	const deadline = 300 * time.Millisecond
	eachChange(t, func(t *testing.T, c change) {
		synctest.Test(t, func(t *testing.T) {
			r := newAdminRig(t, c.flags)
			request := c.prepared(r)
			controller := r.controller()
			followers := r.others(controller)
			r.cut(followers[0])
			for attempt, asked := range []*virtualNode{controller, followers[1], controller} {
				began := time.Now()
				if !r.succeedsWithin(deadline, asked, c.method, request) {
					continue
				}
				if time.Since(began) >= deadline {
					t.Errorf("attempt %d succeeded after %v, beyond its deadline", attempt, time.Since(began))
				}
				if isEverywhere(controller.Image()) && followers[0].control.LeaseValid() {
					t.Errorf("attempt %d succeeded while a broker with a lease lacks the change", attempt)
				}
			}
		})
	})
}

func isEverywhere(im *metadata.Image) bool {
	return len(im.Receipts.Kept) > 0 && im.Receipts.Kept[0].IsEverywhere
}

// succeedsWithin gives the broker a deadline, and waits for its answer beyond that, as curl does.
func (r *adminRig) succeedsWithin(deadline time.Duration, to *virtualNode, method, request string) bool {
	url := fmt.Sprintf("http://%s%s/%s/%s", to.host, adminPort, adminMethods()[method].Parent().FullName(), method)
	post, err := http.NewRequestWithContext(r.t.Context(), http.MethodPost, url, strings.NewReader(request))
	if err != nil {
		r.t.Fatal(err)
	}
	post.Header.Set("Content-Type", "application/json")
	post.Header.Set("Connect-Timeout-Ms", fmt.Sprint(deadline.Milliseconds()))
	post.Header.Set(idHeader, someID)
	if r.token != "" {
		post.Header.Set("Authorization", "Bearer "+r.token)
	}
	response, err := (&http.Transport{DialContext: r.client.Dial, DisableKeepAlives: true}).RoundTrip(post)
	if err != nil {
		r.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	return response.StatusCode == http.StatusOK
}
