package sizing

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/clientload"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Reason says what decides the number.
type Reason string

// The reasons.
const (
	Load              Reason = "LOAD"
	LoadAhead         Reason = "LOAD_AHEAD"
	Disks             Reason = "DISKS"
	ReplicationFactor Reason = "REPLICATION_FACTOR"
	Quorum            Reason = "QUORUM"
	PartitionHot      Reason = "PARTITION_HOT"
	Hold              Reason = "HOLD"
	Fault             Reason = "FAULT"
	LoadUnknown       Reason = "LOAD_UNKNOWN"
)

// Wish is the number of brokers that a cluster wants.
type Wish struct {
	Brokers int
	Reason  Reason
	Policy  Policy
	// Lead is the lead time of the brokers that are missing, or of the next one. It is 0 while the links are unknown.
	Lead time.Duration

	members *members
	fit     fit
	// subject is the partition of PartitionHot, or the sentence of Fault and LoadUnknown.
	subject string
}

// Present counts the members that are not leaving.
func (w Wish) Present() int { return len(w.members.staying) }

// IsMetBy reports that the load asks for just the brokers of an image, which may be newer than the wish.
func (w Wish) IsMetBy(im *metadata.Image) bool {
	isForLoad := w.Reason == Load || w.Reason == LoadAhead
	return isForLoad && w.Brokers == xslices.Count(im.SortedNodes(), (*metadata.Node).Stays)
}

// AddRacks has the rack of each broker that is missing.
func (w Wish) AddRacks() []string { return w.members.racksToAdd(w.Brokers) }

// Remove has the brokers that are too many, and not leaving yet.
func (w Wish) Remove() []model.NodeID { return w.members.toRemove(w.Brokers) }

// Detail is the reason as a sentence.
func (w Wish) Detail() string {
	brokers, has, is := plural.Count(w.fit.size, "broker"), "has", "is"
	if w.fit.size != w.Present() || w.Reason == LoadAhead {
		has, is = "would have", "would be"
	}
	highest := w.fit.load.highest()
	busiest := fmt.Sprintf("the busiest of %s %s a load of %s, for a target of %.0f %%",
		brokers, has, load(highest, resourceNames[slices.Index(w.fit.load[:], highest)]), 100*w.Policy.Target)
	switch w.Reason {
	case Load:
		return busiest
	case LoadAhead:
		return "the load is about to rise: after the lead time, " + busiest
	case Disks:
		return fmt.Sprintf("the fullest disk of %s %s %.0f %% full, for a bound of %.0f %%",
			brokers, is, 100*min(w.fit.fill, 1), 100*fillMax)
	case ReplicationFactor:
		widest := w.members.widest
		return fmt.Sprintf("topic %s wants %s", widest.topic, plural.Count(widest.replicas, "replica"))
	case Quorum:
		return "each voter of the metadata quorum needs a broker"
	case PartitionHot:
		return fmt.Sprintf("%s, but no further broker divides partition %s", busiest, w.subject)
	case Hold:
		return fmt.Sprintf("fewer brokers may do, but the number falls only after %s of that, and once all moves have ended",
			shortTime(w.Policy.Hold))
	}
	return w.subject + ", so the number does not fall"
}

// load is such as "62 % (link in)".
func load(ratio float64, of clientload.Resource) string {
	return fmt.Sprintf("%.0f %% (%s)", 100*ratio, strings.ReplaceAll(string(of), "_", " "))
}

// shortTime leaves out the seconds of whole minutes.
func shortTime(d time.Duration) string {
	return strings.Replace(d.Round(time.Second).String(), "m0s", "m", 1)
}
