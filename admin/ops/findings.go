package ops

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Causes has one finding for each cause among these. Its message counts the others.
func Causes(found []*adminv1.Finding) []*adminv1.Finding {
	plain := xslices.Map(found, func(f *adminv1.Finding) advice.Finding {
		code := f.GetSeverity().String() + " " + f.GetCode() // A warning must not stand for an error.
		return advice.Finding{Code: code, Object: f.GetObject(), Message: f.GetMessage(), Remedy: f.GetRemedy()}
	})
	return xslices.Map(advice.Causes(plain), func(cause advice.Cause) *adminv1.Finding {
		first := proto.CloneOf(found[cause.First])
		first.Message = cause.Message
		return first
	})
}

// Blocked is the refusal that the change would get whose dry run gave these findings. The first error among them gives
// the reason and the advice. That none is named does not make a change safe.
func Blocked(message string, found []*adminv1.Finding) *client.Refusal {
	r := &client.Refusal{
		Kind: adminv1.Refusal_PRECONDITION, Reason: "UNKNOWN_HEALTH", Message: message,
		Advice: "look at the cluster's health",
	}
	if f := FirstError(found); f != nil {
		r.Reason, r.Subject, r.Advice = f.GetCode(), f.GetObject(), f.GetRemedy()
		r.About, r.Next = f.GetAbout(), f.GetNext()
	}
	return r
}

// FirstError is the first finding that blocks, or nil.
func FirstError(found []*adminv1.Finding) *adminv1.Finding {
	first, _ := xslices.Find(found, func(f *adminv1.Finding) bool { return f.GetSeverity() == adminv1.Finding_ERROR })
	return first
}

// blockedBy is Blocked with all causes in its message. It is nil without a blocker.
func blockedBy(message string, blockers []*adminv1.Finding) *client.Refusal {
	if len(blockers) == 0 {
		return nil
	}
	causes := xslices.Map(Causes(blockers), (*adminv1.Finding).GetMessage)
	r := Blocked(message+": "+strings.Join(causes, "; "), blockers)
	r.Blockers = blockers
	return r
}

func isWarning(f *adminv1.Finding) bool { return f.GetSeverity() == adminv1.Finding_WARNING }

func withoutCode(findings []*adminv1.Finding, code string) []*adminv1.Finding {
	return slices.DeleteFunc(findings, func(f *adminv1.Finding) bool { return f.GetCode() == code })
}

// Warnings continues a summary with the message of each warning among the findings.
func Warnings(findings []*adminv1.Finding) (words string) {
	for _, f := range xslices.Filter(findings, isWarning) {
		words += "; " + f.GetMessage()
	}
	return words
}

// Obstacles continues a summary with the first warning or error among the findings. A cluster accepts a change that
// it can make only in part, such as a rebalance onto a full disk, and an agent tells its user only the summary.
func Obstacles(findings []*adminv1.Finding) string {
	grave := xslices.Filter(findings, func(f *adminv1.Finding) bool {
		return isWarning(f) || f.GetSeverity() == adminv1.Finding_ERROR
	})
	if len(grave) == 0 {
		return ""
	}
	words := fmt.Sprintf("; %s at %s: %s", grave[0].GetCode(), grave[0].GetObject(), abridged(grave[0]))
	if len(grave) > 1 {
		words += " (and " + plural.Count(len(grave)-1, "more finding") + ")"
	}
	return words
}

// abridged is the message of a finding, at a length that fits a summary.
func abridged(f *adminv1.Finding) string { return abridge(f.GetMessage(), 300) }

func abridge(s string, bytesMax int) string {
	if len(s) <= bytesMax {
		return s
	}
	return strings.ToValidUTF8(s[:bytesMax], "") + "..."
}
