package health

import (
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// isChecked reports whether any broker is of a release that checks itself.
func (j *judge) isChecked() bool {
	return slices.ContainsFunc(j.facts.Nodes, func(n Node) bool { return n.Check != nil || n.CheckErr != "" })
}

var severities = map[adminv1.Finding_Severity]Severity{
	adminv1.Finding_INFO: Info, adminv1.Finding_WARNING: Warning, adminv1.Finding_ERROR: Error,
}

// selfChecks passes on what the brokers find in themselves, also under codes that this release does not know.
func (j *judge) selfChecks() string {
	checked := 0
	for _, n := range j.facts.Nodes {
		switch {
		case n.CheckErr != "":
			j.found(Unknown, "NOT_READ", node(n.ID), "ask again",
				"%s did not check itself: %s", broker(n.ID), n.CheckErr)
		case n.Check != nil:
			checked++
		}
		j.forked(n)
		for _, f := range n.Check.GetFindings() {
			j.passOn(n, f)
		}
	}
	return "made by " + plural.Count(checked, "broker")
}

// forked reads a metric, since a forked broker is soon fenced, and then not asked to check itself.
func (j *judge) forked(n Node) {
	if n.Metrics["ister_node_metadata_forked"] > 0 {
		j.found(Error, "METADATA_FORKED", node(n.ID),
			"it takes the majority's metadata by itself; if this lasts, start all voters, and see its log for the reason",
			"the metadata of %s differs from that of the majority, so it does not serve", broker(n.ID))
	}
}

// voterNotStoring is a finding of the controller about another broker.
const voterNotStoring = "VOTER_NOT_STORING"

// storesNothing reports a voter that runs, and does not help to commit.
func (j *judge) storesNothing(id int32) bool {
	return slices.ContainsFunc(j.facts.Nodes, func(n Node) bool {
		return slices.ContainsFunc(n.Check.GetFindings(), func(f *adminv1.Finding) bool {
			return f.GetCode() == voterNotStoring && f.GetAbout().GetBrokerId() == id
		})
	})
}

// hasStalledDisk reports that the broker has found its own disk to hang.
func (n Node) hasStalledDisk() bool {
	isStall := func(f *adminv1.Finding) bool { return f.GetCode() == "DISK_STALLED" }
	return slices.ContainsFunc(n.Check.GetFindings(), isStall)
}

func (j *judge) passOn(n Node, f *adminv1.Finding) {
	about := node(n.ID)
	if f.GetCode() == voterNotStoring {
		about = node(f.GetAbout().GetBrokerId())
	}
	if topic := f.GetAbout().GetTopic(); topic != "" {
		about = object{topic, Subject{Topic: topic}}
	}
	// The metadata has told of this already, with the broker that is down as its cause.
	isTold := f.GetCode() == "WRITES_REFUSED" && slices.ContainsFunc(j.report.Findings, func(told Finding) bool {
		return told.Code == "PARTITIONS_BELOW_MIN_ISR" && told.Object == about.name
	})
	if isTold {
		return
	}
	severity, isKnown := severities[f.GetSeverity()]
	if !isKnown {
		severity = Unknown
	}
	j.advise(severity, f.GetCode(), about, advice.Read(f.GetRemedy(), f.GetSteps()), "%s", f.GetMessage())
}
