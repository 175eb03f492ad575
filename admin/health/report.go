package health

import (
	"time"

	"github.com/ister-mq/ister/internal/leaf/advice"
)

// Severity of a finding.
type Severity string

// The severities, gravest first. Unknown: a fact that is needed could not be
// read; it is neither fine nor bad.
const (
	Error   Severity = "error"   // a person must act
	Warning Severity = "warning" // less than there should be; the cluster serves
	Unknown Severity = "unknown"
	Info    Severity = "info" // worth a look, and no reason to act
)

// Status of a cluster.
type Status string

// The statuses.
const (
	Healthy   Status = "healthy"   // everything was read, and is as it should be
	Degraded  Status = "degraded"  // there are warnings
	Unhealthy Status = "unhealthy" // there are errors
	NotKnown  Status = "unknown"   // nothing bad was seen, and not everything could be read
)

// Finding is one thing that is not as it should be. Equal things at several objects are one finding.
type Finding struct {
	Code     string   `json:"code"`
	Severity Severity `json:"severity"`
	Object   string   `json:"object"`            // the first, such as "node 3" or "/default/orders"
	Objects  []string `json:"objects,omitempty"` // all, where there are several
	Message  string   `json:"message"`           // what is wrong, in a sentence without its full stop
	// Remedy is what to do. Commands in it are in backquotes, as they follow `ister admin`.
	Remedy string `json:"remedy"`
	// Steps are Remedy as a value, with what loses nothing first. They are absent where it is nothing but words.
	Steps []Step `json:"steps,omitempty"`
	// Cause is the object of the finding that explains this one. Nothing has to be done about this one then.
	Cause string `json:"cause,omitempty"`

	// Subjects are the objects for programs, one for each of All; absent where they have only names.
	Subjects []Subject `json:"subjects,omitempty"`
	// Next is the request that helps with each subject, as the name of an adminv1.NextAction_Action; "": none.
	Next string `json:"next,omitempty"`
	// Start is the command line in Remedy that starts a broker, which only a person can run.
	Start string `json:"start,omitempty"`

	alike string // what a list of topics with this finding have in common; see grouped
}

// Step is one thing to do, with the fields of adminv1.Step.
type Step = advice.Step

// Subject is what a finding is about. Fields that do not apply are zero.
type Subject struct {
	Broker    int32  `json:"broker_id,omitempty"`
	Address   string `json:"address,omitempty"` // the admin address of a broker that is no member
	Topic     string `json:"topic,omitempty"`
	Operation uint64 `json:"operation_id,omitempty,string"`
}

// All are the objects of a finding.
func (f Finding) All() []string {
	if len(f.Objects) > 0 {
		return f.Objects
	}
	return []string{f.Object}
}

// Check is one question and its answer in a few words.
type Check struct {
	Name   string   `json:"name"`
	Status Severity `json:"status"` // "ok" without any finding, else that of its gravest
	Says   string   `json:"says"`
}

// OK is the status of a check without a finding.
const OK Severity = "ok"

// Report is the answer. Numbers that are not known are null.
type Report struct {
	Status     Status    `json:"status"`
	CheckedAt  time.Time `json:"checked_at"`
	ClusterID  string    `json:"cluster_id"`
	Controller int32     `json:"controller_id"` // 0: none is known

	Checks   []Check   `json:"checks"`
	Findings []Finding `json:"findings"` // gravest first, and causes before what they explain

	Brokers         *int     `json:"brokers"`
	BrokersAlive    *int     `json:"brokers_alive"` // not fenced
	BrokersWanted   *int     `json:"brokers_wanted"`
	Voters          *int     `json:"voters"`
	VotersAlive     *int     `json:"voters_alive"`
	Topics          *int     `json:"topics"`
	Partitions      *int     `json:"partitions"`
	Offline         *int     `json:"offline_partitions"`
	UnderReplicated *int     `json:"under_replicated_partitions"`
	Undersized      *int     `json:"undersized_partitions"`
	LeadersCV       *float64 `json:"leaders_coefficient_of_variation"`
	DiskFree        *float64 `json:"least_disk_free_percent"`
	RoomLeft        *float64 `json:"least_room_percent"` // 100 less the highest fill
	ClockApartMS    *int64   `json:"clocks_apart_ms"`    // to about a second
	Versions        []string `json:"versions"`
}
