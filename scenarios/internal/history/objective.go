package history

// Bound names one bound of an objective, as the verb's input does.
type Bound string

// The bounds.
const (
	BoundP99   Bound = "p99_ms"
	BoundLag   Bound = "lag_ms"
	BoundShare Bound = "rate_share"
)

// ObjectiveWindowsMax bounds the windows of an objective, which has to fit one line of the file.
const ObjectiveWindowsMax = 3000

// Objective is what one step has found when it held a load to bounds, window by window.
type Objective struct {
	Step string `json:"step"`
	Load string `json:"load"`
	// Bounds has those that the step gave.
	Bounds map[Bound]float64 `json:"bounds"`
	// Windows follow each other without a gap. The last one may be shorter.
	Windows []ObjectiveWindow `json:"windows"`
}

// ObjectiveWindow describes the records that were due in [Start, End). A figure that is nil is not known.
type ObjectiveWindow struct {
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// OfferedRate is the records a second that were due. AckedRate is those that were acknowledged in the window,
	// whenever they were due.
	OfferedRate float64 `json:"offered_rate"`
	AckedRate   float64 `json:"acked_rate"`
	// P99MS counts from when each record was due. LagMS is the longest time from an acknowledgement to a delivery.
	// Share is the part of the records that was acknowledged in time.
	P99MS *float64 `json:"p99_ms,omitempty"`
	LagMS *float64 `json:"lag_ms,omitempty"`
	Share *float64 `json:"share,omitempty"`
	// Brokers is how many ran, and OracleBrokers how many the offered rate needed. Both are means over the window.
	Brokers       *float64 `json:"brokers,omitempty"`
	OracleBrokers *float64 `json:"oracle_brokers,omitempty"`
	// Missed lists the bounds that the window did not keep.
	Missed []Bound `json:"missed,omitempty"`
}

// Objective records what a step has found.
func (r *Recorder) Objective(o Objective) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Objectives = append(r.h.Objectives, o)
}
