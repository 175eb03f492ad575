package client

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"

	"connectrpc.com/connect"
)

// failure is one attempt that did not end the call. Of all of them the caller gets the one that says most, so that an
// address at which nobody listens does not hide what another broker answered.
type failure struct {
	result   outcome
	err      error
	endpoint *url.URL
}

// What a failure tells, from least to most.
const (
	tellsNothing    = iota // there was none yet
	tellsNoListener        // nobody is there
	tellsNoAnswer          // a read got no answer in time
	tellsTLS               // a broker is there, and the TLS settings do not fit
	tellsNoMember          // a broker is there that cannot speak for the cluster
	tellsNotNow            // the cluster has no controller
	tellsRefusal           // the controller has refused it, because of the broker that it names
	tellsMaybeDone         // a change may have been made
)

func (f failure) tells(spec connect.Spec) int {
	r := AsRefusal(f.err)
	switch {
	case f.err == nil:
		return tellsNothing
	case f.result == unknown && spec.IdempotencyLevel != connect.IdempotencyNoSideEffects:
		return tellsMaybeDone
	case f.result == unready:
		if _, err := strconv.Atoi(r.Subject); err == nil {
			return tellsRefusal
		}
		return tellsNoMember
	case r != nil:
		return tellsNotNow
	case isUntrusted(f.err), speaksOther(f.err), refusesCertificate(f.err), errors.Is(f.err, errWantsTLS),
		heldBack(f.err) != nil:
		return tellsTLS
	case f.result == unknown:
		return tellsNoAnswer
	}
	return tellsNoListener
}

// or returns the failure that tells more, and the later one of two that tell as much. A refusal by the controller is
// about the present state, so it also outdates an earlier doubt.
func (f failure) or(later failure, spec connect.Spec) failure {
	if tells := later.tells(spec); tells >= f.tells(spec) || tells == tellsRefusal {
		return later
	}
	return f
}

// thenLate is the error of a call whose time ran out in an attempt after this refused one, with the error late.
func (f failure) thenLate(late error) error {
	if f.result != notExecuted {
		return f.before(late)
	}
	// That the cluster has no controller says more than that the time ran out.
	refusal := *AsRefusal(f.err)
	if IsReason(late, ReasonOutcomeUnknown) {
		refusal.Message += "; a last attempt got no answer in time, so it may or may not have been done"
	}
	return &refusal
}

// before adds this refusal, if it is one, to the words of an error that only says that no answer came.
func (f failure) before(err error) error {
	earlier, later := AsRefusal(f.err), AsRefusal(err)
	switch {
	case earlier == nil, later != nil && later.Reason != ReasonOutcomeUnknown:
		return err
	case later == nil:
		return fmt.Errorf("%w; the last refusal was %s: %s", err, earlier.Reason, earlier.Message)
	}
	both := *later
	both.Message += fmt.Sprintf("; the last refusal was %s: %s", earlier.Reason, earlier.Message)
	return &both
}
