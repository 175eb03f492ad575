package cli

import (
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// fewerVotersFlag acknowledges that a command leaves fewer than three voters. The command goes on either way, as
// scripts expect it to.
const fewerVotersFlag = "accept-fewer-voters"

// mayLeaveFewerVoters are the commands with that flag.
var mayLeaveFewerVoters = []string{
	"brokers remove", "cluster decommission", "cluster demote-node", "cluster remove-node", "cluster voters set",
	"cluster preflight decommission", "cluster preflight remove", "cluster scale-in plan", "cluster scale-in start",
	"cluster scale-in drain", "cluster scale-in advance", "cluster scale-in status", "cluster scale-in remove",
}

func addFewerVotersFlags(root *cobra.Command) {
	for _, path := range mayLeaveFewerVoters {
		commandAt(root, path).Flags().Bool(fewerVotersFlag, false,
			"acknowledge that fewer than three voters are left, so that it is no warning")
	}
}

// markFewerVoters marks the findings of a response, if the command has the flag.
func (c *call) markFewerVoters(r proto.Message) {
	if c.command.Flags().Lookup(fewerVotersFlag) == nil {
		return
	}
	switch r := r.(type) {
	case interface{ GetWarnings() []*adminv1.Finding }:
		markSmallQuorum(r.GetWarnings(), c.isSet(fewerVotersFlag))
	case *adminv1.PreflightResponse:
		markSmallQuorum(r.GetFindings(), c.isSet(fewerVotersFlag))
	}
}

// markSmallQuorum turns the warning of too few voters into information if it was accepted, and else says how to do that.
func markSmallQuorum(findings []*adminv1.Finding, isAccepted bool) {
	switch f, isThere := xslices.Find(findings, isSmallQuorum); {
	case !isThere:
	case isAccepted:
		f.Severity, f.Message, f.Remedy = adminv1.Finding_INFO, f.GetMessage()+" (accepted)", ""
	default:
		f.Remedy += ". If this is meant, say so with --" + fewerVotersFlag
	}
}

func isSmallQuorum(f *adminv1.Finding) bool { return f.GetCode() == "QUORUM_SMALL" }
