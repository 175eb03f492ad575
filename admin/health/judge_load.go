package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// hasLoad reports whether the controller is of a release that measures load.
func (j *judge) hasLoad() bool {
	isJudged := len(j.facts.Load) > 0 || j.facts.Wanted != nil
	return isJudged || slices.ContainsFunc(j.facts.Balance.GetBrokers(), func(l *adminv1.Load) bool {
		return l.GetInBytesPerSecond() != nil || l.GetDiskTotalBytes() != nil
	})
}

// load passes on why the controller finds brokers busy or full. It runs after the checks that find the symptoms, since
// it corrects their advice.
func (j *judge) load() string {
	var againstSaturation advice.Advice
	for _, f := range j.facts.Load {
		about := object{f.GetObject(), Subject{Broker: f.GetAbout().GetBrokerId(), Topic: f.GetAbout().GetTopic()}}
		steps := advice.Read(f.GetRemedy(), f.GetSteps())
		switch f.GetCode() {
		case "TRAFFIC_UNEVEN", "PARTITION_HOT", "RACK_BUSY":
			againstSaturation = append(againstSaturation, steps...)
		case "DISKS_UNEVEN":
			j.adviseFirst(steps, about, "DISK_FILLS", "DISK_LOW", "DISK_FULL")
		case "BROKERS_BUSY":
			if j.hasSlowBroker() { // It saturates all of its leaders, however many brokers there are.
				continue
			}
		}
		severity, isKnown := severities[f.GetSeverity()]
		if !isKnown {
			severity = Unknown
		}
		j.advise(severity, f.GetCode(), about, steps, "%s", f.GetMessage())
	}
	// A saturated broker knows only itself, and advises more brokers.
	for i, f := range j.report.Findings {
		if f.Code == "BROKER_SATURATED" && len(againstSaturation) > 0 {
			j.report.Findings[i].setAdvice(againstSaturation)
		}
	}
	clauses := append(ops.ClientLoadSummary(j.facts.Balance.GetBrokers()), j.wanted())
	return strings.Join(append([]string{j.trafficRange()}, clauses...), "; ")
}

func (j *judge) hasSlowBroker() bool {
	return slices.ContainsFunc(j.report.Findings, func(f Finding) bool {
		return f.Code == "FOLLOWER_SLOW" || f.Code == "BROKER_SLOW" && len(f.Subjects) > 0
	})
}

// adviseFirst puts steps before the advice of an object's findings with these codes.
func (j *judge) adviseFirst(steps advice.Advice, about object, codes ...string) {
	for i, f := range j.report.Findings {
		if f.Object == about.name && slices.Contains(codes, f.Code) {
			j.report.Findings[i].setAdvice(slices.Concat(steps, advice.Of(f.Remedy, f.Steps)))
		}
	}
}

func (f *Finding) setAdvice(steps advice.Advice) {
	f.Remedy, f.Steps = steps.String(), steps
	if steps.IsPlain() {
		f.Steps = nil
	}
}

func (j *judge) trafficRange() string {
	var rates []int64
	for _, l := range j.facts.Balance.GetBrokers() {
		if l.GetInBytesPerSecond() != nil {
			rates = append(rates, l.GetInBytesPerSecond().GetValue()+l.GetOutBytesPerSecond().GetValue())
		}
	}
	if len(rates) == 0 {
		return "the traffic is not known"
	}
	says := fmt.Sprintf("brokers carry between %s/s and %s/s",
		userinput.FormatSize(slices.Min(rates)), userinput.FormatSize(slices.Max(rates)))
	if unknown := len(j.facts.Balance.GetBrokers()) - len(rates); unknown > 0 {
		says += "; not known of " + plural.Count(unknown, "broker")
	}
	return says
}

// plannedByTrafficFrom is the traffic of a broker, in bytes per second, from which plans rank it above the counts.
const plannedByTrafficFrom = 128 << 10

// fewestLeadersAreBusy reports that the brokers with the fewest leaders send about as much as those with the most, or
// more. A rebalance would give them no further leaders.
func (j *judge) fewestLeadersAreBusy(fewest, most int32) bool {
	sent := map[int32][]int64{}
	for _, l := range j.facts.Balance.GetBrokers() {
		sent[l.GetLeaders()] = append(sent[l.GetLeaders()], l.GetOutBytesPerSecond().GetValue())
	}
	return slices.Min(sent[fewest]) >= max(plannedByTrafficFrom, slices.Max(sent[most])*4/5)
}
