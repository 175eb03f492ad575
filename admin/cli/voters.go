package cli

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
)

// fewerVoters is the flag of every command that can leave fewer than three voters: whether that was acknowledged.
// The command goes on either way, as scripts expect it to.
type fewerVoters bool

const fewerVotersFlag = "accept-fewer-voters"

func acceptFewerVotersFlag(c *cobra.Command) *fewerVoters {
	return (*fewerVoters)(c.Flags().Bool(fewerVotersFlag, false,
		"acknowledge that fewer than three voters are left, so that it is no warning"))
}

// mark turns the warning of too few voters into information if it was acknowledged, and else says how to do that. It
// returns the warning if it still is one.
func (isAccepted *fewerVoters) mark(findings []*adminv1.Finding) *adminv1.Finding {
	at := slices.IndexFunc(findings, func(f *adminv1.Finding) bool { return f.GetCode() == "QUORUM_SMALL" })
	if at < 0 {
		return nil
	}
	f := findings[at]
	if *isAccepted {
		f.Severity, f.Message, f.Remedy = adminv1.Finding_INFO, f.GetMessage()+" (accepted)", ""
		return nil
	}
	f.Remedy += ". If this is meant, say so with --" + fewerVotersFlag
	return f
}
