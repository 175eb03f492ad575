package health

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// orHomes is the remedy for a topic that has a replica on a broker which was given up, while no other broker can take
// that replica. For any other it is the usual steps.
func (j *judge) orHomes(t *adminv1.Topic, usual ...advice.Step) advice.Advice {
	for _, b := range j.facts.Brokers {
		if !b.GetFenced() || !j.leaves(b.GetBrokerId()) {
			continue
		}
		for _, p := range t.GetPartitions() {
			if !slices.Contains(p.GetReplicas(), b.GetBrokerId()) {
				continue
			}
			if homes, idle := j.homesOf(p); homes < len(p.GetReplicas()) {
				return makeHome(b.GetBrokerId(), idle)
			}
		}
	}
	return usual
}

// homesOf counts the brokers that stay, and that have a replica of a partition or can take one. It also returns one
// that could once it is activated, or 0.
func (j *judge) homesOf(p *adminv1.Partition) (homes int, idle int32) {
	for _, b := range j.facts.Brokers {
		id := b.GetBrokerId()
		switch {
		case j.leaves(id):
		case b.GetState() == adminv1.Node_ACTIVE, slices.Contains(p.GetReplicas(), id), j.becomesActive(id):
			homes++
		case !b.GetFenced() && idle == 0:
			idle = id
		}
	}
	return homes, idle
}

// becomesActive reports a broker that the controller is bringing into service, or back into it.
func (j *judge) becomesActive(id int32) bool {
	m, _ := xslices.Find(j.facts.Members.GetMembers(), func(m *adminv1.Member) bool { return m.GetNodeId() == id })
	return m.GetGoal() == "serve" || m.GetGoal() == "stay"
}

func makeHome(lost, idle int32) advice.Advice {
	stuck := "the replicas of " + broker(lost) + " have no broker to go to: "
	add := func(says string) advice.Step {
		return advice.Run(says+" with --join, and add it with %s", "brokers", "add", "ADDRESS", "--wait").AfterAdding("")
	}
	if idle == 0 {
		return advice.Advice{add(stuck + "start one")}
	}
	return advice.Advice{
		advice.Run(stuck+"%s lets "+broker(idle)+" take them", "brokers", "activate", fmt.Sprint(idle)),
		add("if that broker is to stay out of service, start another").If("that broker is to stay out of service"),
	}
}
