package health

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// A pod may be on another machine after each start, so the metadata does not have machines. Each broker names its own
// when it is checked.

// brokersByMachine has the brokers that have named their machine.
func (f *Facts) brokersByMachine() map[string][]int32 {
	out := map[string][]int32{}
	for _, n := range f.Nodes {
		if machine := n.Check.GetMachine(); machine != "" {
			out[machine] = append(out[machine], n.ID)
		}
	}
	return out
}

// describeForMachines reads the partitions of the topics that fit on the brokers of one machine. It sends no request
// if each broker has a machine of its own, or if all share one.
func (f *Facts) describeForMachines(ctx context.Context, admin *client.Client) {
	most := 0
	for _, brokers := range f.brokersByMachine() {
		most = max(most, len(brokers))
	}
	if most == len(f.Brokers) {
		return
	}
	for i, topic := range f.Topics {
		if replicas := int(topic.GetReplicationFactor()); replicas < 2 || replicas > most {
			continue
		}
		switch d, err := admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: topic.GetName()}); {
		case err == nil:
			f.Topics[i] = d.GetTopic()
		case !client.IsReason(err, adminv1.Reason_TOPIC_NOT_FOUND.String()): // It may have been deleted meanwhile.
			f.Unread["machines"] = err.Error()
			return
		}
	}
}

// machines finds replicated partitions that would not outlive one machine.
func (j *judge) machines() string {
	if j.facts.Brokers == nil || j.facts.Topics == nil { // told as NOT_READ
		return "not known"
	}
	byMachine, unnamed := j.facts.brokersByMachine(), len(j.facts.Brokers)
	for _, machine := range slices.Sorted(maps.Keys(byMachine)) {
		j.machine(machine, byMachine[machine])
		unnamed -= len(byMachine[machine])
	}
	switch {
	case j.facts.Unread["machines"] != "":
		return j.unread("machines")
	case unnamed > 0:
		return fmt.Sprintf("%d; not known for %s", len(byMachine), plural.Count(unnamed, "broker"))
	}
	return fmt.Sprintf("%d for %s", len(byMachine), plural.Count(len(j.facts.Brokers), "broker"))
}

func (j *judge) machine(name string, brokers []int32) {
	const code, remedy = "REPLICAS_SHARE_MACHINE", "run these brokers on different machines: " +
		"on Kubernetes, see that other nodes have room, and delete one pod at a time"
	if len(brokers) < 2 {
		return
	}
	about := object{name: "machine " + name}
	if len(brokers) == len(j.facts.Brokers) {
		// There may be no second machine, as on a laptop, and then nothing could clear a warning.
		j.found(Info, code, about, remedy,
			"all %d brokers run on the machine %s, so every partition has all its replicas there", len(brokers), name)
		return
	}
	isElsewhere := func(id int32) bool { return !slices.Contains(brokers, id) }
	isConfined := func(p *adminv1.Partition) bool {
		return len(p.GetReplicas())-len(p.GetAdding()) > 1 && !slices.ContainsFunc(p.GetReplicas(), isElsewhere)
	}
	var topics []string
	partitions := 0
	for _, t := range j.facts.Topics {
		if n := number(t, isConfined); n > 0 {
			topics = append(topics, t.GetName())
			partitions += n
		}
	}
	if partitions > 0 {
		j.found(Warning, code, about, remedy, "the brokers %v share the machine %s, and have all replicas of %s of %s",
			brokers, name, plural.Count(partitions, "partition"), few(topics))
	}
}
