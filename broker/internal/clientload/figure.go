package clientload

import "math"

// Resource is what clients use of a broker.
type Resource string

// The resources.
const (
	LinkIn   Resource = "link_in"
	LinkOut  Resource = "link_out"
	DiskTime Resource = "disk"
	CPU      Resource = "cpu"
	// Replication has a use only while producers wait for a follower, and no resource of the broker itself is busy.
	Replication Resource = "replication"
)

// Resources lists them all. Of two with the same use, the earlier is named.
var Resources = []Resource{CPU, DiskTime, LinkIn, LinkOut, Replication}

// Reason says why a load is unknown.
type Reason string

// The reasons.
const (
	Starting  Reason = "starting"
	Measuring Reason = "measuring"
	NoPeer    Reason = "no_peer"
)

// Reasons lists them all.
var Reasons = []Reason{Starting, Measuring, NoPeer}

// Figure is the client load of one broker. The zero value is that of a broker that has reported none.
type Figure struct {
	// Ratio is the use of Resource, where 1 is all of it. Both are zero while the load is unknown.
	Ratio    float64  `json:"ratio,omitempty"`
	Resource Resource `json:"resource,omitempty"`
	Unknown  Reason   `json:"unknown,omitempty"`
}

// Work is the clients' use of a broker's disk time and CPU, whichever resource its Figure names.
type Work struct {
	Disk float64 `json:"disk,omitempty"`
	CPU  float64 `json:"cpu,omitempty"`
}

// IsKnown reports whether Ratio is the load.
func (f Figure) IsKnown() bool { return f.Resource != "" }

// WhyUnknown is a sentence for people. It is empty for a known load.
func (f Figure) WhyUnknown() string {
	switch {
	case f.IsKnown():
		return ""
	case f.Unknown == Starting:
		return "the broker has just started"
	case f.Unknown == Measuring:
		return "the broker is measuring its links, which takes less than a minute"
	case f.Unknown == NoPeer:
		return "no other broker can measure the links with it: set --capacity-bytes-per-second"
	}
	return "the broker reports none: it is down, or runs an earlier release"
}

// IsNear reports that other is no news. On an idle broker the resources take turns, which is none.
func (f Figure) IsNear(other Figure) bool {
	isSameState := f.IsKnown() == other.IsKnown() && f.Unknown == other.Unknown && (f.Ratio >= 1) == (other.Ratio >= 1)
	isSameCause := f.Resource == other.Resource || f.Ratio < notableFrom
	return isSameState && isSameCause && math.Abs(f.Ratio-other.Ratio) <= driftMax
}
