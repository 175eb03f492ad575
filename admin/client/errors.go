package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"connectrpc.com/connect"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/practice"
)

// Refusal is an expected "no" of the cluster.
type Refusal struct {
	Kind    adminv1.Refusal_Kind
	Reason  string // stable UPPER_SNAKE code, listed in adminv1.Reason_Code
	Subject string
	Message string
	Advice  string
	// Blockers are all findings that stand in the way, where there are several.
	Blockers []*adminv1.Finding
	// Controller is the node to ask instead, where known; 0 otherwise.
	Controller int32
	// About and Next are Subject and Advice for programs; nil where those have no such form.
	About *adminv1.Subject
	Next  *adminv1.NextAction
	// Steps are Advice as a value; nil where it is nothing but words, or comes from an older broker.
	Steps []*adminv1.Step
}

// Error implements error: "REASON: message; advice".
func (r *Refusal) Error() string {
	s := r.Reason + ": " + r.Message
	if r.Advice != "" {
		s += "; " + r.Advice
	}
	return s
}

// AsRefusal returns the refusal in err's chain, or nil.
func AsRefusal(err error) *Refusal {
	r, _ := errors.AsType[*Refusal](err)
	return r
}

// IsReason reports whether err is a refusal with this reason code.
func IsReason(err error, reason string) bool {
	r := AsRefusal(err)
	return r != nil && r.Reason == reason
}

// The reasons that the client itself gives.
const (
	// ReasonOutcomeUnknown: a change was sent, its answer was lost, and no
	// repetition has brought its result.
	ReasonOutcomeUnknown = "OUTCOME_UNKNOWN"
	reasonNoController   = "NO_CONTROLLER"
	reasonNodeNotReady   = "NODE_NOT_READY"
	reasonInvalid        = "INVALID_ARGUMENT"
	reasonInternal       = "INTERNAL"
)

// Unreachable: no endpoint answered; nothing was sent.
type Unreachable struct {
	Endpoints []string
	Err       error // of the one that told most
}

// Error implements error.
func (u *Unreachable) Error() string {
	return fmt.Sprintf("no answer from %s: %s", strings.Join(u.Endpoints, ", "), plainCause(u.Err))
}

// Unwrap gives the fault.
func (u *Unreachable) Unwrap() error { return u.Err }

// Advice says what to do.
func (u *Unreachable) Advice() string {
	switch {
	case isUntrusted(u.Err), errors.Is(u.Err, errWantsTLS):
		return "name the file with the cluster's CA: --ca-file, or `ister admin context add`"
	case speaksOther(u.Err):
		return "the port speaks the other of http:// and https://: change the endpoint"
	case os.Getenv(practice.Variable) != "":
		return "see the logs of the practice cluster in " + os.Getenv(practice.Variable) +
			"; to begin again, run `ister practice start`, or paste the page from its first line"
	}
	return "check that a broker runs there (by default its admin port is 50051), or name another with --admin-addr or " + EndpointVariable
}

// NotAdmin: something answered that is not the admin API.
type NotAdmin struct {
	Endpoint string
	Status   int // of HTTP; 0 when the answer was not even HTTP
	Err      error
}

// Error implements error.
func (n *NotAdmin) Error() string {
	if n.Status != 0 {
		return fmt.Sprintf("%s answered with HTTP status %d, which is not the admin API of this version", n.Endpoint, n.Status)
	}
	return fmt.Sprintf("%s answered with something that is not the admin API: %v", n.Endpoint, n.Err)
}

// Unwrap gives the fault.
func (n *NotAdmin) Unwrap() error { return n.Err }

// Advice says what to do.
func (n *NotAdmin) Advice() string {
	return "use the broker's --admin-addr (by default port 50051), not its Kafka, raft or metrics port"
}

// refusalOf turns an answer of the API into a refusal, or nil if err is not one.
func refusalOf(err *connect.Error) *Refusal {
	for _, detail := range err.Details() {
		value, valueErr := detail.Value()
		if valueErr != nil {
			continue
		}
		if r, ok := value.(*adminv1.Refusal); ok {
			return &Refusal{
				Kind: r.GetKind(), Reason: r.GetReason(), Subject: r.GetSubject(), Message: r.GetMessage(),
				Advice: r.GetAdvice(), Blockers: r.GetBlockers(), Controller: r.GetController(),
				About: r.GetAbout(), Next: r.GetNext(), Steps: r.GetSteps(),
			}
		}
	}
	return nil
}

// plainCause shortens a network error to what a person needs.
func plainCause(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Err != nil {
		switch {
		case op.Op == "dial" && op.Addr == nil: // a name that has no address
			return op.Err.Error()
		case op.Op == "dial":
			return "connect " + op.Addr.String() + ": " + strings.TrimPrefix(op.Err.Error(), "connect: ")
		}
		return op.Op + ": " + op.Err.Error()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "the time ran out"
	}
	return err.Error()
}

// errWantsTLS: so a broker that speaks TLS answers a client that does not.
var errWantsTLS = errors.New("the broker speaks TLS only")

// isUntrusted reports a broker whose certificate is not of a CA that the client knows.
func isUntrusted(err error) bool {
	return errors.As(err, new(*tls.CertificateVerificationError))
}

// speaksOther reports an endpoint that answered a TLS greeting with something else.
func speaksOther(err error) bool {
	return errors.As(err, new(tls.RecordHeaderError)) || err != nil && strings.Contains(err.Error(), "server gave HTTP response to HTTPS client")
}

// refusesCertificate reports a broker that ended the TLS handshake, as it does for a client certificate that it does not
// accept.
func refusesCertificate(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "remote error"
}

// neverSent reports a failure before any byte of the call was read by a broker. One that refuses the
// client's certificate says so when the call was sent already, and has not read it.
func neverSent(err error) bool {
	if isUntrusted(err) || speaksOther(err) || heldBack(err) != nil {
		return true
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op == "dial" || op.Op == "remote error"
	}
	return errors.As(err, new(*net.DNSError))
}
