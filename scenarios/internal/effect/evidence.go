package effect

import "time"

// Expectation is the delivery guarantee that the program claims.
type Expectation string

// The expectations. None allows a loss.
const (
	// AtLeastOnce allows any duplicate, and counts it. One that no fault explains must hide no loss: see usual.go.
	AtLeastOnce Expectation = "at-least-once"
	// MinimalDuplicates allows a duplicate only where the program could not have avoided it: see Class.
	MinimalDuplicates Expectation = "minimal-duplicates"
	// ExactlyOnce allows no duplicate.
	ExactlyOnce Expectation = "exactly-once"
	// SameResult matches no ids: the outputs must be those of runs without faults.
	SameResult Expectation = "same-result"
)

// Expectations lists those that match ids, from the weakest to the strongest.
var Expectations = []Expectation{AtLeastOnce, MinimalDuplicates, ExactlyOnce}

// Evidence is all that a verdict rests on. While the run goes on, take the outputs first and all else after them:
// whatever explains an output is then included. Judge changes nothing in it, and needs no list sorted but Outputs.
type Evidence struct {
	Program string      `json:"program"` // its name in the scenario
	Expect  Expectation `json:"expect"`
	// Ordered demands that the first outputs of one key's inputs are in the order of those inputs.
	Ordered bool `json:"ordered,omitempty"`
	// Settled says that the faults are over, the program was given time to finish, and the outputs were then read to
	// their end. Until then an output may still come, so nothing is lost.
	Settled bool `json:"settled,omitempty"`
	// IsCutShort says that the run ended before its verdict, as by an interrupt.
	IsCutShort bool `json:"cut_short,omitempty"`
	// Start is what messages count times from: the start of the run.
	Start time.Time `json:"start"`
	// Committed is the group's committed offsets when the evidence was taken, as the cluster gave them.
	Committed []Position `json:"committed,omitempty"`
	// Targets names the program's outputs. Every input must have its effect in each.
	Targets []string `json:"targets,omitempty"`
	// HandedBy says how inputs were handed to the program, such as "by HTTP"; "" where it reads them from topics.
	// The Offset of such an input counts those before it.
	HandedBy string `json:"handed_by,omitempty"`
	// Staged says that an output may be written after its input's commit, and by any copy, as through an outbox.
	Staged bool `json:"staged,omitempty"`
	// Shared says that the program is in a share group, which is done with an input once that is in Acknowledgements.
	Shared bool   `json:"shared,omitempty"`
	Traits Traits `json:"traits,omitzero"`
	// Elsewhere names, by the id of an input that lacks outputs, a topic that was not given as an output and has it.
	Elsewhere map[string]string `json:"elsewhere,omitempty"`
	// Reached names, by the id of such an input, the topics between the program's stages that have it.
	Reached map[string]string `json:"reached,omitempty"`
	// FilterVaries says that the program has filtered an input out and then let it through, without any fault.
	FilterVaries bool       `json:"filter_varies,omitempty"`
	Comparing    *Comparing `json:"comparing,omitempty"` // under SameResult
	// Known are the failures that are accepted, and Stalls the times in which the program stood still.
	Known  []Known `json:"known,omitempty"`
	Stalls []Stall `json:"stalls,omitempty"`
	// Omissions says which faults of its plan the run lacks. A pass says so first.
	Omissions string `json:"omissions,omitempty"`

	Inputs []Input `json:"-"`
	// Outputs are in the order of their offsets within each partition, or as the command printed them.
	Outputs []Output `json:"-"`
	Faults  []Fault  `json:"-"`
	Results []Result `json:"-"` // under SameResult, in place of Outputs

	// What the proxy saw. All may be empty: blame is then by the clock, and more duplicates are excused.
	Deliveries  []Delivery   `json:"-"`
	Writes      []Write      `json:"-"`
	Commits     []Commit     `json:"-"`
	Assignments []Assignment `json:"-"`
	// Acknowledgements are the records that a member of a share group accepted or rejected.
	Acknowledgements []Delivery `json:"-"`

	// Log is what the copies printed. It is shown, never judged.
	Log []LogLine `json:"-"`

	parked map[string]bool // the ids that have a dead letter; set only in the copies that judgeTargets makes
}

// Position is an offset in a partition.
type Position struct {
	Topic     string `json:"topic,omitempty"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// Outcome is what the runner knows of its write of an input.
type Outcome string

// The outcomes.
const (
	Acknowledged Outcome = "acknowledged"
	// Unknown: in flight, without a response, or in an open transaction. The input may have its outputs or none.
	Unknown Outcome = "unknown"
	// Aborted: written in a transaction that was aborted. The input must have no output.
	Aborted Outcome = "aborted"
)

// Want is how many outputs one input has when it is processed once. Its zero value is None.
type Want struct {
	Min int `json:"min"`
	Max int `json:"max"` // Unbounded, or at least Min
}

// Unbounded is the Max of an input that may have any number of outputs.
const Unbounded = -1

// The usual wants.
var (
	One        = Want{1, 1}
	None       = Want{0, 0} // the program must filter it out
	AtMostOne  = Want{0, 1} // the program may filter it out
	AtLeastOne = Want{1, Unbounded}
)

// Input is one record that the runner wrote for the program.
type Input struct {
	Position           // Offset is -1 where it is not known
	ID       string    `json:"id"` // unique and not empty
	Key      string    `json:"key,omitempty"`
	At       time.Time `json:"at"` // when it was sent
	Outcome  Outcome   `json:"outcome"`
	Want     Want      `json:"want"`
	Value    string    `json:"value,omitempty"` // its start, for reports
	// Unfiltered says that it wants an output because it had one when it was sent again without faults.
	Unfiltered bool `json:"unfiltered,omitempty"`
	// Waiver says why it needs no output, unless that is because the program filters.
	Waiver Waiver `json:"waiver,omitempty"`
	// IsSettled says of this input what Evidence.Settled says of all: no further output of it can come.
	IsSettled bool `json:"settled,omitempty"`
}

// Waiver is a reason why an input needs no output, as it reads after a count.
type Waiver string

// The waivers.
const (
	Deleted     Waiver = "deleted by retention"
	BeforeStart Waiver = "before the consumer's first offset"
	Poison      Waiver = "poison"
)

// Output is one effect: a record of a topic, or a row of a listing. A row has no Topic, its At is when it was first
// listed, and its Offset is its line number.
type Output struct {
	Position
	ID string `json:"id"` // of the input that it names; "" where it names none
	// Part tells the outputs of one input apart, such as the number of an invoice's line. Without it they are counted.
	Part string    `json:"part,omitempty"`
	At   time.Time `json:"at,omitzero"` // when the runner read it
	// Checksum is that of its value. It tells a second output from the same one again.
	Checksum uint32 `json:"checksum,omitempty"`
	// Text is the start of an output whose id is missing or unknown, for the message.
	Text string `json:"text,omitempty"`
	// Truncated marks a row of JSON that ends too soon, as a buffered writer leaves one when its process is killed.
	Truncated bool `json:"truncated,omitempty"`
	// Target is an index into the evidence's Targets, or DeadLetter.
	Target int `json:"target,omitempty"`
}

// Class is what a fault can do to a program.
type Class string

// The classes. All but ProduceError and Rebalance excuse a duplicate under MinimalDuplicates, if they hit before the
// input's offset was committed, and were injected or provoked by a fault that was. See excuse.go.
const (
	// Crash: the copy was killed, or exited by itself.
	Crash Class = "crash"
	// Interruption: the copy was frozen or expelled, its commit failed or got no response, or its transaction timed out.
	Interruption Class = "interruption"
	// Outage: a broker fault or a scaling step, which may hit every copy.
	Outage Class = "outage"
	// Rejection: a produce request failed with an error that clients do not retry. Later requests may have succeeded
	// before the program learnt of it, so it also excuses the reordering of an input that is delivered again.
	Rejection Class = "rejection"
	// ProduceError: a produce request failed with a retriable error, or lost its response.
	ProduceError Class = "produce-error"
	// Rebalance: a clean rebalance, or a graceful restart.
	Rebalance Class = "rebalance"
)

var classes = []Class{Crash, Interruption, Outage, Rejection, ProduceError, Rebalance}

// Fault is a fault that hit.
type Fault struct {
	Step  string `json:"step,omitempty"` // the id of its step; "" where it was not injected, as when a copy crashed
	Kind  string `json:"kind"`           // its name for users, such as kill-before-commit
	Class Class  `json:"class"`
	// Copy is the one that it hit, such as app-1; "" stands for any. A restarted copy may keep its name or get a new one.
	Copy  string    `json:"copy,omitempty"`
	Start time.Time `json:"start"`
	End   time.Time `json:"end,omitzero"` // Start for an instant; zero while it lasts
	// Recovered is when the program had next caught up with all inputs; zero if it never did.
	Recovered time.Time `json:"recovered,omitzero"`
	// Hit says what happened: "killed copy 2 before its commit of orders/1 at offset 57".
	Hit string `json:"hit,omitempty"`
	// IDs are those of the outputs in the produce request that it hit, where they are known.
	IDs []string `json:"ids,omitempty"`
}

// Delivery is the records from Offset to Last of a fetch response. Those of other topics than the inputs' belong in
// the evidence too: they show that the program works in stages, as Kafka Streams does with a repartition topic.
type Delivery struct {
	Position
	Last int64     `json:"last"`
	Copy string    `json:"copy"`
	At   time.Time `json:"at"`
}

// Write is the records from Offset to Last that a copy's produce request appended, whether or not it got the response.
type Write struct {
	Position
	Last int64     `json:"last"`
	Copy string    `json:"copy"`
	At   time.Time `json:"at"`
}

// Commit is one partition of an offset commit; Offset is the next to be read. One in a transaction is applied when
// that commits, and has an Error if it aborts.
type Commit struct {
	Position
	Copy    string    `json:"copy"`
	At      time.Time `json:"at"` // of its response, or of the request where there is none
	Applied bool      `json:"applied,omitempty"`
	// Error is what the copy got instead of success: an error code's name, or "no response". One whose response was
	// lost is Applied and has an Error.
	Error string `json:"error,omitempty"`
}

// Assignment is the input partitions that a copy owns from a moment on.
type Assignment struct {
	Copy       string             `json:"copy"`
	At         time.Time          `json:"at"`
	Partitions map[string][]int32 `json:"partitions,omitempty"` // by topic
	// IsAbandoned says that the copy has given up all its partitions by itself, in a rebalance that let it keep them.
	IsAbandoned bool `json:"abandoned,omitempty"`
}

// LogLine is a line of a copy's standard output or error.
type LogLine struct {
	Copy string    `json:"copy"`
	At   time.Time `json:"at"`
	Text string    `json:"text"`
}
