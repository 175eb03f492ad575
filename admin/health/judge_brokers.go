package health

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// brokers checks that each is alive, ready and active.
func (j *judge) brokers() string {
	if j.facts.Brokers == nil {
		return j.unread("brokers")
	}
	nodes := map[int32]Node{}
	for _, n := range j.facts.Nodes {
		nodes[n.ID] = n
	}
	total, alive := len(j.facts.Brokers), 0
	for _, b := range j.facts.Brokers {
		id, object := b.GetBrokerId(), node(b.GetBrokerId())
		n, asked := nodes[id]
		switch {
		case b.GetFenced() && j.isArriving(b, n):
			why := cmp.Or(strings.Join(n.Status.GetNotReadyReasons(), "; "), "the controller still has it fenced")
			j.found(Warning, "BROKER_NOT_READY", object, "wait for what it names; if it stays so, read its log",
				"broker %d is new and not ready yet: %s", id, why)
			continue
		case b.GetFenced():
			j.down(b, n)
			continue
		case !asked || n.Status == nil:
			j.found(Unknown, "BROKER_NOT_ASKED", object, "name its admin address with --admin-addr, as it is reached from here",
				"broker %d runs, as the controller says, but does not answer here at %s: %s", id, orUnknown(b.GetEndpoints().GetAdmin()), orUnknown(n.Err))
		case !n.Status.GetReady() && n.hasStalledDisk():
			// It stores no metadata and so loses its lease, for which its own reasons blame the voters.
			j.found(Error, "BROKER_NOT_READY", object, "check its disk", "broker %d is not ready: its disk hangs", id)
		case !n.Status.GetReady():
			j.found(Error, "BROKER_NOT_READY", object, "wait for what it names; if it stays so, read its log", "broker %d is not ready: %s", id, strings.Join(n.Status.GetNotReadyReasons(), "; "))
		}
		alive++
		j.state(b)
	}
	j.report.Brokers, j.report.BrokersAlive = &total, &alive
	return fmt.Sprintf("%d of %d alive", alive, total)
}

// isArriving reports a new broker that runs, and on which no partition depends yet.
func (j *judge) isArriving(b *adminv1.Broker, n Node) bool {
	isNew := b.GetState() == adminv1.Node_JOINING && b.GetReplicas() == 0
	runs := n.Status != nil && !slices.Contains(j.displaced, b.GetBrokerId())
	return isNew && runs && !j.leaves(b.GetBrokerId())
}

// down tells of a broker that is fenced, what that means, and how it comes back.
func (j *judge) down(b *adminv1.Broker, n Node) {
	id, at := b.GetBrokerId(), b.GetEndpoints()
	if j.leaves(id) {
		j.found(Info, "BROKER_LEAVING", node(id), "`cluster decommission "+fmt.Sprint(id)+" --wait` follows it", "broker %d is down and is being removed", id)
		return
	}
	held, offline := int32(0), int32(0)
	for _, t := range j.facts.Topics {
		held, offline = held+t.GetPartitionCount(), offline+t.GetOfflinePartitions()
	}
	meaning := ""
	switch {
	case offline == 1:
		meaning = ", and 1 partition is offline"
	case offline > 0:
		meaning = fmt.Sprintf(", and %d partitions are offline", offline)
	case held > 0:
		meaning = ". Other brokers took over its partitions"
	}
	runs := func(remedy, why string) {
		j.found(Error, "BROKER_FENCED", node(id), remedy, "broker %d runs and is out of service (%s)%s", id, why, meaning)
	}
	switch {
	case slices.Contains(j.displaced, id):
		j.found(Error, "BROKER_FENCED", node(id), "stop the broker of the other cluster at its address first",
			"broker %d is down%s", id, meaning)
		return
	case len(n.Status.GetNotReadyReasons()) > 0:
		runs("wait for what it names; if it stays so, read its log", strings.Join(n.Status.GetNotReadyReasons(), "; "))
		return
	case strings.Contains(n.Err, "certificate has expired"):
		runs("check the clocks; it asks the voters for a new one, and its log says why it gets none",
			"its certificate has expired or is not valid yet")
		return
	}
	start, command := "start it again", ""
	if host, _, err := net.SplitHostPort(at.GetAdmin()); err == nil && at.GetKafka() != "" && at.GetRaft() != "" {
		command = fmt.Sprintf("ister broker --data-dir DIRECTORY --broker-addr %s --admin-addr %s --raft-addr %s %s",
			at.GetKafka(), at.GetAdmin(), at.GetRaft(), j.joinFlags(id))
		start += fmt.Sprintf(" on %s, with the data directory and settings that it had: `%s`", host, command)
	}
	replace := func(says, other string) advice.Step {
		return advice.Run(says+". %s puts the new one in its place",
			"brokers", "replace", fmt.Sprint(id), "--with", other, "--wait").If("its disk is lost")
	}
	steps := advice.Advice{
		advice.Do(advice.StartBroker, start),
		replace("If its disk is lost, start an empty broker with --join and --seed-nodes", "ADDRESS").AfterAdding(""),
	}
	if len(j.waiting) > 0 {
		steps[1] = replace("", j.waiting[0])
	}
	j.add(node(id), Finding{
		Code: "BROKER_FENCED", Severity: Error, Message: fmt.Sprintf("broker %d is down%s", id, meaning), Start: command,
		Remedy: steps.String(), Steps: steps,
	})
}

// joinFlags keep a broker whose disk turns out to be empty from founding a cluster of its own. A member ignores --join.
func (j *judge) joinFlags(id int32) string {
	const seedsMax = 3
	var seeds []string
	for _, b := range j.facts.Brokers {
		if raft := b.GetEndpoints().GetRaft(); b.GetBrokerId() != id && !b.GetFenced() && raft != "" && len(seeds) < seedsMax {
			seeds = append(seeds, raft)
		}
	}
	if len(seeds) == 0 {
		return "--join"
	}
	return "--join --seed-nodes " + strings.Join(seeds, ",")
}

// leaves reports a broker that is being decommissioned.
func (j *judge) leaves(id int32) bool {
	return slices.ContainsFunc(j.facts.Members.GetMembers(), func(m *adminv1.Member) bool { return m.GetNodeId() == id && m.GetGoal() == "leave" })
}

// liveUnload finds the operation that drains a broker.
func (j *judge) liveUnload(id int32) (*adminv1.Operation, bool) {
	return xslices.Find(j.facts.Operations.GetOperations(), func(op *adminv1.Operation) bool {
		return op.GetKind() == adminv1.Operation_UNLOAD && op.GetNodeId() == id && !client.Ended(op.GetState())
	})
}

// state tells of a broker that runs and takes no partitions.
func (j *judge) state(b *adminv1.Broker) {
	id, object, state := b.GetBrokerId(), node(b.GetBrokerId()), strings.ToLower(b.GetState().String())
	unload, isUnloading := j.liveUnload(id)
	switch {
	case j.leaves(id):
		j.found(Info, "BROKER_LEAVING", object, fmt.Sprintf("`cluster decommission %d --wait` follows it, and with --cancel takes it back", id), "broker %d is being removed; %d of its replicas are left to move", id, b.GetReplicas())
	case b.GetState() == adminv1.Node_ACTIVE:
	case isUnloading: // It cannot be activated meanwhile.
		name := fmt.Sprintf("op-%d", unload.GetOperationId())
		steps := advice.Advice{
			advice.Run("%s follows it", "cluster", "operations", "show", name, "--wait"),
			advice.Run(", and %s stops it", "cluster", "operations", "cancel", name).If("it is to keep its partitions"),
		}
		object.Operation = unload.GetOperationId()
		j.add(object, Finding{
			Code: "BROKER_NOT_ACTIVE", Severity: Info, Remedy: steps.String(), Steps: steps,
			Next: adminv1.NextAction_SHOW_OPERATION.String(),
			Message: fmt.Sprintf("broker %d is being drained by %s; it still holds %d of its replicas",
				id, name, b.GetReplicas()),
		})
	case b.GetState() == adminv1.Node_JOINING && b.GetEndpoints().GetAdmin() != "":
		j.found(Info, "BROKER_NOT_ACTIVE", object, fmt.Sprintf("`brokers add %s --wait` brings it into service", b.GetEndpoints().GetAdmin()), "broker %d was added and takes no partitions yet", id)
	default:
		activate := advice.Run("%s, if it is to take partitions", "brokers", "activate", "--broker-id", fmt.Sprint(id))
		j.advise(Info, "BROKER_NOT_ACTIVE", object, advice.Advice{activate.If("it is to take partitions")}, "broker %d is %s: it takes no new partitions", id, state)
	}
}

func orUnknown(text string) string {
	return cmp.Or(text, "an address that is not known")
}
