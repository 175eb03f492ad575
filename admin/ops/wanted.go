package ops

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// ReasonWantedUnknown is the reason of the refusal for a controller that names no number of brokers.
const ReasonWantedUnknown = "BROKERS_WANTED_UNKNOWN"

const (
	// wantedTimeout bounds the wait for a new controller's first decision, which usually takes under a second.
	wantedTimeout = 5 * time.Second
	// idsNamed bounds the brokers that a sentence names.
	idsNamed = 10

	wantedUnknown    = "the number of brokers wanted is unknown"
	whyWantedUnknown = "the controller has just been elected, or runs an older release"
)

// Wanted is the controller's number of brokers in words. No field ends with a full stop.
type Wanted struct {
	// Count is a clause such as "5 brokers are wanted, and 3 are present".
	Count string `json:"count"`
	// Why is the reason for the number, or the reason why it is unknown.
	Why string `json:"why"`
	// Change is such as "add 2 brokers" or "remove broker 5". It is empty if nothing has to change.
	Change string `json:"change"`
	// LeadTime is such as "1m30s", or "unknown".
	LeadTime string `json:"lead_time"`
}

// WantedOf words a number, which may be absent.
func WantedOf(w *adminv1.BrokersWanted) Wanted {
	if w == nil {
		return Wanted{Count: wantedUnknown, Why: whyWantedUnknown, LeadTime: "unknown"}
	}
	words := Wanted{Why: w.GetDetail(), Change: wantedChange(w), LeadTime: "unknown"}
	words.Count = plural.Phrase(w.GetBrokers(), "broker is", "brokers are") + " wanted"
	if w.GetPresent() == w.GetBrokers() {
		words.Count += " and present"
	} else {
		words.Count += ", and " + plural.Phrase(w.GetPresent(), "is", "are") + " present"
	}
	if w.LeadTimeMs != nil {
		lead := time.Duration(w.GetLeadTimeMs()) * time.Millisecond
		words.LeadTime = max(lead.Round(time.Second), time.Second).String()
	}
	return words
}

// String is the count with its reason.
func (w Wanted) String() string { return w.Count + ": " + w.Why }

func wantedChange(w *adminv1.BrokersWanted) string {
	if missing := w.GetBrokers() - w.GetPresent(); missing > 0 {
		return "add " + plural.Count(missing, "broker") + inRacks(w.GetAddRacks())
	}
	ids := xslices.Map(w.GetRemoveBrokerIds(), func(id int32) string { return fmt.Sprint(id) })
	switch len(ids) {
	case 0:
		return ""
	case 1:
		return "remove broker " + ids[0]
	}
	return "remove brokers " + plural.Few(ids, idsNamed)
}

// inRacks continues a sentence about new brokers, of which it takes the rack of each.
func inRacks(racks []string) string {
	counts := map[string]int{}
	for _, rack := range racks {
		counts[rack]++
	}
	switch {
	case counts[""] == len(racks):
		return ""
	case len(counts) == 1:
		return " in rack " + racks[0]
	}
	parts := xslices.Map(slices.Sorted(maps.Keys(counts)), func(rack string) string {
		if rack == "" {
			return fmt.Sprintf("%d without a rack", counts[rack])
		}
		return fmt.Sprintf("%d in rack %s", counts[rack], rack)
	})
	return " (" + strings.Join(parts, ", ") + ")"
}

// LacksCapacity reports that brokers are missing for the load or for the disks. Those that are missing for a
// replication factor or for the quorum do not count, since health has findings of its own for them.
func LacksCapacity(w *adminv1.BrokersWanted) bool {
	isForCapacity := slices.Contains([]string{"LOAD", "LOAD_AHEAD", "DISKS"}, w.GetReason())
	return isForCapacity && w.GetBrokers() > w.GetPresent()
}

// AwaitWanted returns the controller's number of brokers, and waits briefly for a controller that has none yet. An
// absent number is a refusal with ReasonWantedUnknown.
func (c Cluster) AwaitWanted(ctx context.Context) (*adminv1.BrokersWanted, error) {
	var last *adminv1.GetBalanceResponse
	// This bounds the pauses and not the calls, so that a slow controller has all of ctx for its answer.
	waiting, cancel := context.WithTimeout(ctx, wantedTimeout)
	defer cancel()
	err := c.Until(waiting, wantedUnknown, func() (bool, string, error) {
		r, err := Balance.Send(ctx, c, BalanceInput{})
		if err == nil {
			last = r
		}
		return r.GetWanted() != nil, "", err
	})
	if last != nil && errors.Is(err, context.DeadlineExceeded) {
		return nil, &client.Refusal{
			Kind:    adminv1.Refusal_UNAVAILABLE,
			Reason:  ReasonWantedUnknown,
			Message: WantedOf(nil).String(),
			Advice:  "try again; if this lasts, upgrade the brokers, whose versions `cluster health` shows",
		}
	}
	return last.GetWanted(), err
}
