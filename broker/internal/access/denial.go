package access

// Denial is one thing that the ACLs have refused to a client. To leave something out of a list is no denial.
type Denial struct {
	// Request is the Kafka API, the admin method or the path that was asked for.
	Request   string
	Principal Principal
	Host      string
	Action    Action
	Resource  Resource
	// Rule is the ACL that denies. Nil: none allows.
	Rule *Rule
}

// Reporter is told of each denial on a port. It returns false if it has left the denial out of the log, since there
// are too many. It may be called concurrently, and keeps no string of the denial.
type Reporter func(Denial) (isLogged bool)

// Report is true for a nil Reporter, which leaves nothing out.
func (r Reporter) Report(d Denial) (isLogged bool) { return r == nil || r(d) }

// DeniedError is a refusal with the denial behind it. The port that serves the request adds Request and Host.
type DeniedError struct {
	Denial
	// Refusal is what the client is told.
	Refusal error
}

func (e *DeniedError) Error() string { return e.Refusal.Error() }
func (e *DeniedError) Unwrap() error { return e.Refusal }
