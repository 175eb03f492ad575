package client

import (
	"github.com/ister-mq/ister/admin/adminv1"
)

// Extent says how much of what was asked for is done.
type Extent int

// The extents. The zero value is Unknown, so that a result which nobody has judged is no success.
const (
	// Unknown: it may be whole, but that could not be confirmed. Asking again may tell.
	Unknown Extent = iota
	// Partly: something that was asked for is known to be missing.
	Partly
	// Done: all of it is done. Only such a result may have warnings and still succeed.
	Done
)

// Result judges work that has ended. Whatever its extent, the work that was done is kept and shown.
type Result struct {
	Extent Extent
	// The other fields are those of a Refusal, and are empty for Done.
	Reason, Subject, Message, Advice string
}

// Whole is the result of work that is done.
var Whole = Result{Extent: Done}

// Err is nil for Done, and otherwise a *Refusal. It is the one mapping of results to what front ends show:
//
//	extent   kind          exit code  MCP                scenario verb      console
//	Done                   0          a result           succeeds           shows it
//	Partly   PRECONDITION  4          isError            fails with Reason  shows the error
//	Unknown  UNAVAILABLE   6          isError and retry  fails with Reason  shows the error
func (r Result) Err() error {
	if r.Extent == Done {
		return nil
	}
	kind := adminv1.Refusal_UNAVAILABLE
	if r.Extent == Partly {
		kind = adminv1.Refusal_PRECONDITION
	}
	return &Refusal{Kind: kind, Reason: r.Reason, Subject: r.Subject, Message: r.Message, Advice: r.Advice}
}
