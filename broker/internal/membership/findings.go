package membership

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// list collects findings.
type list struct{ findings refusal.Findings }

func (l *list) block(code refusal.Reason, o refusal.Object, message, remedy string) *refusal.Finding {
	return l.findings.Add(refusal.SeverityError, code, o, message, remedy)
}

// advice is a remedy, both in words and as the request that the words name.
type advice struct {
	text string
	next refusal.Next
}

// advise is block with a remedy that is a request.
func (l *list) advise(code refusal.Reason, o refusal.Object, message string, a advice) *refusal.Finding {
	f := l.block(code, o, message, a.text)
	f.Next = a.next
	return f
}

// onNode is the advice to do something to a node. format has a verb for the node's id.
func onNode(do refusal.Action, node model.NodeID, format string) advice {
	return advice{fmt.Sprintf(format, node), do.OnNode(node)}
}

// await is the advice to wait for an operation.
func await(id model.OperationID, text string) advice {
	return advice{text, refusal.ShowOperation.OnOperation(id)}
}

var theQuorum, theCluster = refusal.Object{Name: "quorum"}, refusal.Object{Name: "cluster"}

// name says how many partitions a finding means, and names the first few.
func name(f *refusal.Finding, im *metadata.Image, meant func(*metadata.Partition) bool) {
	for _, p := range im.SortedPartitions() {
		if !meant(p) {
			continue
		}
		f.Count++
		if f.Count <= refusal.SampleMax {
			f.Sample = append(f.Sample, im.PartitionName(p.ID))
		}
	}
}

// distinct drops findings that repeat an earlier finding about the same object.
func distinct(all []refusal.Finding) []refusal.Finding {
	type about struct {
		code   refusal.Reason
		object string
	}
	seen := map[about]bool{}
	var out []refusal.Finding
	for _, f := range all {
		if one := (about{f.Code, f.Object}); !seen[one] {
			seen[one] = true
			out = append(out, f)
		}
	}
	return out
}

// CheckSkip refuses a value that is not a reason code, such as "all". Each finding has to be skipped by its own code.
// It also refuses the one finding that guards the last copy of records.
func CheckSkip(codes []refusal.Reason) error {
	for _, code := range codes {
		if code == refusal.StoreDamaged {
			return refusal.New(refusal.InvalidArgument, "skip",
				fmt.Sprintf("%s cannot be skipped: the broker may have the last copy of records", code),
				"put the objects back, or give the records up with `topics delete-records`")
		}
		if !slices.Contains(refusal.Reasons(), code) {
			return refusal.New(refusal.InvalidArgument, "skip", fmt.Sprintf("%q is not the code of a finding", code), "give the codes that the preflight prints, each by itself")
		}
	}
	return nil
}

// Skip turns findings with one of these codes into information, so that they do not block.
func Skip(findings []refusal.Finding, codes []refusal.Reason) refusal.Findings {
	out := slices.Clone(findings)
	for i := range out {
		if out[i].Severity == placement.SeverityError && slices.Contains(codes, out[i].Code) {
			out[i].Severity, out[i].Message = placement.SeverityInfo, out[i].Message+" (skipped)"
		}
	}
	return out
}
