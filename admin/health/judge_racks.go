package health

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

// hasRacks reports whether any broker was started with --rack.
func (j *judge) hasRacks() bool {
	return slices.ContainsFunc(j.facts.Brokers, func(b *adminv1.Broker) bool { return b.GetRack() != "" })
}

// racks tells what the controller finds of the spread of replicas and voters. It judges that with the code that plans
// the repair, so there is no finding that the advice would not clear.
func (j *judge) racks() string {
	names := map[string]bool{}
	for _, b := range j.facts.Brokers {
		if names[b.GetRack()] = true; b.GetRack() == "" && !j.leaves(b.GetBrokerId()) {
			j.found(Info, "BROKER_WITHOUT_RACK", node(b.GetBrokerId()),
				"restart it with --rack; until then all brokers without one count as one more rack",
				"%s has no rack, and others have one", broker(b.GetBrokerId()))
		}
	}
	if j.facts.RackSpread == nil { // told as NOT_READ
		return "not known"
	}
	found := j.facts.RackSpread.GetFindings()
	for _, f := range found {
		one := Finding{Code: f.GetCode(), Severity: Warning, Message: f.GetMessage(), Remedy: f.GetRemedy()}
		one.Steps = advice.Steps(f.GetSteps())
		about := object{name: f.GetObject()}
		if topic := f.GetAbout().GetTopic(); topic != "" {
			about = object{topic, Subject{Topic: topic}}
			one.alike = "have partitions with more replicas in one rack than they need to"
		}
		j.add(about, one)
	}
	if len(found) > 0 {
		return fmt.Sprintf("%d; replicas or voters could be spread better", len(names))
	}
	return fmt.Sprintf("%d; replicas and voters are spread as well as the brokers allow", len(names))
}
