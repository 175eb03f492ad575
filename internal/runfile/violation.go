package runfile

// All times in this file are in ms since the start of the run, as those of steps are.

// Program is the verdict on a user's program.
type Program struct {
	Step    string `json:"step"` // that judged it
	Name    string `json:"name"`
	Expect  string `json:"expect"`
	Inputs  int    `json:"inputs"`
	Outputs int    `json:"outputs"`
	// Duplicates counts the outputs too many, Excused those of them that Expect allows.
	Duplicates int `json:"duplicates"`
	Excused    int `json:"excused"`
	// Counts has the number of violations by kind.
	Counts  map[string]int `json:"counts"`
	Summary string         `json:"summary"`
	// Traits is what the proxy saw of its clients, such as "acks=1, no idempotence".
	Traits string `json:"traits,omitempty"`
	Bugs   []Bug  `json:"bugs,omitempty"`
}

// Bug is a program's violations that have the same likely cause.
type Bug struct {
	Kind   string   `json:"kind"`
	Count  int      `json:"count"`
	Cause  string   `json:"cause"`
	Mend   string   `json:"mend"`
	Faults []string `json:"faults,omitempty"` // that showed it
}

// Incident is one entry of a run's timeline: a fault, a change of the cluster, or a step that failed.
type Incident struct {
	Step   string `json:"step,omitempty"` // "" where the run did not cause it, as when a program crashed
	Title  string `json:"title"`
	Detail string `json:"detail,omitempty"`
	AtMS   int64  `json:"at_ms"`
	TookMS int64  `json:"took_ms"`
	Failed bool   `json:"failed,omitempty"`
	// Violations counts those that are blamed on it.
	Violations int `json:"violations,omitempty"`
	// Sampled says that only examples were traced to their cause, so Violations is no total.
	Sampled bool `json:"sampled,omitempty"`
}

// ViolationCount is the number of violations of one kind.
type ViolationCount struct {
	Kind  string `json:"kind"`
	Count int    `json:"count"`
}

// Violation is one record whose fate breaks a guarantee.
type Violation struct {
	Kind    string `json:"kind"`
	ID      string `json:"id,omitempty"` // of a program's input or output
	Message string `json:"message"`
	// Fault is the fault before it, and FaultStep that fault's step. Tied says that deliveries, commits or ids link the
	// two; otherwise only the clock does.
	Fault     string `json:"fault,omitempty"`
	FaultStep string `json:"fault_step,omitempty"`
	Tied      bool   `json:"tied,omitempty"`
	// Bug numbers the bugs of all programs from 1. It is 0 for a broker's violation.
	Bug int `json:"bug,omitempty"`
	// History is what happened to the record, and Log what the program, or else the brokers, printed at that moment.
	// In run.json only the first violation of each kind and fault has them.
	History []Line `json:"history,omitempty"`
	Log     []Line `json:"log,omitempty"`
}

// Line is one line of a history or a log.
type Line struct {
	AtMS   *int64 `json:"at_ms,omitempty"`  // nil where it is not known
	Source string `json:"source,omitempty"` // the copy or broker that printed it
	Text   string `json:"text"`
	Marked bool   `json:"marked,omitempty"` // the fault, the record among its neighbors, or a complaint
}
