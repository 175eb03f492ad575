package health

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The limits of what is fine.
const (
	leadersCVMax  = 0.25
	leadersApart  = 2 // up to this difference is no imbalance, as long as every broker leads something
	clockApartMax = 3 * time.Second
)

// Judge says how the cluster is. It is a function of the facts alone.
func Judge(f Facts) Report {
	j := &judge{facts: f, report: Report{CheckedAt: f.At, Checks: []Check{}, Findings: []Finding{}, Versions: []string{}}}
	j.apart()
	for _, c := range []struct {
		name string
		run  func() string
	}{
		{"controller", j.controller}, {"voters", j.voters}, {"brokers", j.brokers}, {"partitions", j.partitions}, {"balance", j.balance},
		{"operations", j.operations}, {"replicas", j.replicas}, {"disk", j.disk}, {"clocks", j.clocks}, {"versions", j.versions}, {"certificates", j.certificates},
		{"store", j.store}, {"groups", j.groups}, {"racks", j.racks}, {"machines", j.machines}, {"access", j.access},
		{"self-checks", j.selfChecks}, {"listeners", j.listeners}, {"pace", j.pace}, {"load", j.load},
	} {
		if slices.Contains([]string{"self-checks", "listeners", "pace"}, c.name) && !j.isChecked() {
			continue
		}
		if c.name == "store" && !j.hasStore() || c.name == "groups" && !j.hasGroupMetrics() ||
			c.name == "racks" && !j.hasRacks() || c.name == "access" && !j.hasAccessCheck() ||
			c.name == "load" && !j.hasLoad() || c.name == "machines" && len(j.facts.brokersByMachine()) == 0 {
			continue
		}
		before := len(j.report.Findings)
		says := c.run()
		worst := OK
		for _, found := range j.report.Findings[before:] {
			if rank(found.Severity) < rank(worst) {
				worst = found.Severity
			}
		}
		j.report.Checks = append(j.report.Checks, Check{c.name, worst, says})
	}
	j.report.Findings = grouped(j.report.Findings)
	j.report.Status = statusOf(j.report.Findings)
	return j.report
}

func rank(s Severity) int {
	for i, known := range []Severity{Error, Warning, Unknown, Info} {
		if s == known {
			return i
		}
	}
	return 4
}

func statusOf(findings []Finding) Status {
	status := Healthy
	for _, f := range findings {
		switch {
		case f.Severity == Error:
			return Unhealthy
		case f.Severity == Warning:
			status = Degraded
		case f.Severity == Unknown && status == Healthy:
			status = NotKnown
		}
	}
	return status
}

type judge struct {
	facts     Facts
	report    Report
	waiting   []string // admin addresses of brokers that wait to be added
	displaced []int32  // brokers at whose address another cluster answers
}

// object is the object of a finding with its subject.
type object struct {
	name string
	Subject
}

func (j *judge) found(severity Severity, code string, o object, remedy, format string, args ...any) {
	j.add(o, Finding{Code: code, Severity: severity, Message: fmt.Sprintf(format, args...), Remedy: remedy})
}

// advise is found for a remedy with an action, a condition or a risk, which its commands alone do not show.
func (j *judge) advise(severity Severity, code string, o object, steps advice.Advice, format string, args ...any) {
	j.add(o, Finding{
		Code: code, Severity: severity, Message: fmt.Sprintf(format, args...), Remedy: steps.String(), Steps: steps,
	})
}

func (j *judge) add(o object, f Finding) {
	if f.Steps = advice.Of(f.Remedy, f.Steps); advice.Advice(f.Steps).IsPlain() {
		f.Steps = nil
	}
	if f.Object = o.name; o.Subject != (Subject{}) {
		f.Subjects = []Subject{o.Subject}
	}
	if action, helps := actions[f.Code]; helps && f.Next == "" {
		f.Next = action.String()
	}
	j.report.Findings = append(j.report.Findings, f)
}

// actions are the requests that help with findings.
var actions = map[string]adminv1.NextAction_Action{
	"BROKER_NOT_ADDED":         adminv1.NextAction_ADD,
	"BROKER_NOT_ACTIVE":        adminv1.NextAction_ACTIVATE,
	"BROKER_FENCED":            adminv1.NextAction_REPLACE,
	"LEARNER":                  adminv1.NextAction_PROMOTE,
	"QUORUM_SMALL":             adminv1.NextAction_SET_VOTERS,
	"LEADERS_UNBALANCED":       adminv1.NextAction_REBALANCE,
	"TRAFFIC_UNEVEN":           adminv1.NextAction_REBALANCE,
	"DISKS_UNEVEN":             adminv1.NextAction_REBALANCE,
	"PARTITION_HOT":            adminv1.NextAction_SHOW_TOPIC,
	"REPLICAS_SHARE_RACK":      adminv1.NextAction_REBALANCE,
	"OPERATION_BLOCKED":        adminv1.NextAction_SHOW_OPERATION,
	"PARTITIONS_OFFLINE":       adminv1.NextAction_SHOW_TOPIC,
	"PARTITIONS_BELOW_MIN_ISR": adminv1.NextAction_SHOW_TOPIC,
	"PARTITIONS_UNDERSIZED":    adminv1.NextAction_SHOW_TOPIC,
}

// unread notes that a question had no answer.
func (j *judge) unread(question string) string {
	why := cmp.Or(j.facts.Unread[question], "it was not asked")
	if strings.HasPrefix(why, "NO_CONTROLLER") {
		why = "there is no controller"
	}
	j.found(Unknown, "NOT_READ", object{name: question}, "ask again, or ask another broker with --admin-addr", "%s could not be read: %s", question, why)
	return "not known"
}

// node names the object of a finding, broker is the same in a sentence.
func node(id int32) object   { return object{fmt.Sprintf("node %d", id), Subject{Broker: id}} }
func broker(id int32) string { return fmt.Sprintf("broker %d", id) }

func brokerAt(address string) object {
	return object{"broker at " + address, Subject{Address: address}}
}

// apart leaves out the brokers that are in no cluster yet, or in another one: what they lack is no fault of
// this one. Each is named.
func (j *judge) apart() {
	if j.facts.Cluster == "" {
		j.facts.Cluster = mainCluster(j.facts.Nodes)
	}
	var in []Node
	for _, n := range j.facts.Nodes {
		if j.facts.isForeign(n) {
			j.foreign(n)
			continue
		}
		if j.removed(n) {
			j.found(Info, "BROKER_REMOVED", brokerAt(n.Address), "leave its endpoint out", "the broker at %s was removed from the cluster, and its process has not ended yet", n.Address)
			continue
		}
		if n.Status == nil || n.Status.GetClusterId() != "" {
			in = append(in, n)
			continue
		}
		if why := strings.Join(n.Status.GetNotReadyReasons(), "; "); why != "" && !strings.Contains(why, waitsToBeAdded) {
			j.found(Info, "BROKER_WAITS", brokerAt(n.Address), "see to what it waits for; it then goes on by itself",
				"the broker at %s is in no cluster yet: it %s", n.Address, why)
			continue
		}
		j.waits(n.Address)
	}
	j.facts.Nodes = in
	for _, w := range j.facts.Members.GetWaiting() {
		j.waits(w.GetEndpoints().GetAdmin())
	}
}

// removed reports a broker that still answers and is no member any more. It knows no controller, which is no fault
// of the cluster.
func (j *judge) removed(n Node) bool {
	if n.Status.GetClusterId() == "" || n.Status.GetReady() || j.facts.Brokers == nil || j.facts.Members == nil {
		return false
	}
	listed := slices.ContainsFunc(j.facts.Brokers, func(b *adminv1.Broker) bool { return b.GetBrokerId() == n.ID }) ||
		slices.ContainsFunc(j.facts.Members.GetMembers(), func(m *adminv1.Member) bool { return m.GetNodeId() == n.ID })
	ours := slices.ContainsFunc(j.facts.Nodes, func(one Node) bool { return one.ID != n.ID && one.Status.GetClusterId() == n.Status.GetClusterId() })
	return !listed && ours
}

// waitsToBeAdded is what a broker of any release says that was started with --join. A seed, or one that was started
// with --auto-join, needs no `brokers add`.
const waitsToBeAdded = "waits to be added"

// waits notes a broker that waits to be added. It can be known from itself and from the cluster.
func (j *judge) waits(address string) {
	address = strings.TrimPrefix(address, "http://")
	if slices.Contains(j.waiting, address) {
		return
	}
	j.waiting = append(j.waiting, address)
	j.found(Info, "BROKER_NOT_ADDED", brokerAt(address), fmt.Sprintf("`brokers add %s --wait`", address), "a broker at %s waits to be added", address)
}

// withoutController is a remedy whose commands need no controller.
var withoutController = advice.Advice{
	advice.Do(advice.StartBroker, "start the brokers that do not run: a majority of the voters must run and reach each other"),
	advice.Run(", and %s lists them", "cluster", "status"),
	advice.Run("If the majority is lost for ever, %s says how the others can go on",
		"cluster", "recover", "--unsafe", "--dry-run").If("the majority is lost for ever"),
}

// apartFromController is the remedy for a broker that has lost touch with a controller which works.
var apartFromController = advice.Advice{
	advice.Say("look at that broker's load and at its network to the others; it follows the controller again by itself"),
}

// hasMajority reports that most voters name the same controller. views has the brokers that name each.
func (j *judge) hasMajority(views map[int32][]int32) bool {
	voters := xslices.Filter(j.facts.Members.GetMembers(), func(m *adminv1.Member) bool {
		return m.GetRole() == adminv1.Member_VOTER
	})
	for _, naming := range views {
		agree := xslices.Count(voters, func(m *adminv1.Member) bool { return slices.Contains(naming, m.GetNodeId()) })
		if agree > len(voters)/2 {
			return true
		}
	}
	return false
}

// do is a remedy that is one action.
func do(action advice.Action, says string) advice.Advice {
	return advice.Advice{advice.Do(action, says)}
}

// controller checks that every broker that answered names one controller.
func (j *judge) controller() string {
	views := map[int32][]int32{}
	for _, n := range j.facts.Nodes {
		if n.Status == nil {
			continue
		}
		views[n.Status.GetControllerId()] = append(views[n.Status.GetControllerId()], n.ID)
		j.report.ClusterID = n.Status.GetClusterId()
	}
	if len(views) == 0 {
		return j.unread("status")
	}
	without := sortedIDs(views[0])
	delete(views, 0)
	for _, id := range without {
		if j.hasMajority(views) {
			j.advise(Error, "NO_CONTROLLER", node(id), apartFromController,
				"broker %d sees no controller, although a majority of the voters does", id)
			continue
		}
		j.advise(Error, "NO_CONTROLLER", node(id), withoutController,
			"broker %d sees no controller, so nothing can be changed", id)
	}
	switch len(views) {
	case 0:
		return "none is known"
	case 1:
		for id := range views {
			j.report.Controller = id
		}
		if len(without) > 0 {
			return node(j.report.Controller).name + "; not all brokers see it"
		}
		return node(j.report.Controller).name + "; all brokers that were asked agree"
	}
	j.found(Error, "CONTROLLERS_DIFFER", object{name: "controller"}, "ask again in a few seconds; if it stays so, look for brokers that others cannot reach", "brokers name different controllers: %s", said(views))
	return "different ones are named"
}

// said is "2 (says node 1, 3); 4 (says node 5)".
func said[K int32 | string](groups map[K][]int32) string {
	var parts []string
	for key, ids := range groups {
		names := xslices.Map(sortedIDs(ids), func(id int32) string { return fmt.Sprint(id) })
		parts = append(parts, fmt.Sprintf("%v (says node %s)", key, strings.Join(names, ", ")))
	}
	sort.Strings(parts)
	return strings.Join(parts, "; ")
}

func sortedIDs(ids []int32) []int32 {
	out := append([]int32(nil), ids...)
	sort.Slice(out, func(a, b int) bool { return out[a] < out[b] })
	return out
}

// voters checks that a majority is alive, with one to spare.
func (j *judge) voters() string {
	if j.facts.Members == nil {
		return j.unread("members")
	}
	total, alive, leaving := 0, 0, 0
	var learners []*adminv1.Member
	for _, m := range j.facts.Members.GetMembers() {
		switch m.GetRole() {
		case adminv1.Member_VOTER:
			total++
			if !m.GetFenced() && !j.storesNothing(m.GetNodeId()) {
				alive++
			}
			if j.leaves(m.GetNodeId()) {
				leaving++
			}
		case adminv1.Member_LEARNER:
			if !m.GetFenced() && !j.leaves(m.GetNodeId()) {
				learners = append(learners, m)
			}
		}
	}
	j.report.Voters, j.report.VotersAlive = &total, &alive
	majority := total/2 + 1
	switch {
	case alive < majority:
		j.advise(Error, "QUORUM_LOST", object{name: "voters"}, do(advice.StartBroker, "start the voters that do not run"), "only %d of %d voters are alive, and %d are needed: nothing can be changed", alive, total, majority)
	case total > 2 && alive == majority:
		j.advise(Warning, "QUORUM_WITHOUT_SPARE", object{name: "voters"}, do(advice.StartBroker, "start the voters that do not run before anything else is stopped"), "%d of %d voters are alive: if one more stops, nothing can be changed", alive, total)
	case total <= 2 && total-leaving+len(learners) > 2:
		j.found(Warning, "QUORUM_SMALL", object{name: "voters"}, moreVoters(learners), "only %d of %d brokers vote: if one of them stops, nothing can be changed", total, total+len(learners))
		learners = nil
	case total <= 2:
		j.advise(Info, "QUORUM_SMALL", object{name: "voters"}, do(advice.AddBroker, "add brokers: a quorum of three tolerates one failure"), "%s: if one stops, nothing can be changed", plural.Count(total, "voter"))
	}
	if total%2 == 1 { // one more would not help: an even number survives no more losses
		learners = nil
	}
	for _, m := range learners {
		id := m.GetNodeId()
		promote := advice.Run("%s, if it is to vote", "cluster", "promote-node", "--node-id", fmt.Sprint(id))
		j.advise(Info, "LEARNER", node(id), advice.Advice{promote.If("it is to vote")}, "broker %d does not vote", id)
	}
	if j.facts.Members.GetMembershipChangePending() {
		j.found(Info, "MEMBERSHIP_CHANGE_PENDING", object{name: "voters"}, "it ends by itself; another change waits", "a change of quorum membership is under way")
	}
	return fmt.Sprintf("%d of %d alive, %d needed", alive, total, majority)
}

// moreVoters is the advice that makes three voters. The controller promotes no learner that was never active.
func moreVoters(learners []*adminv1.Member) string {
	var commands []string
	for _, m := range learners {
		if m.GetState() == adminv1.Node_JOINING {
			commands = append(commands, fmt.Sprintf("`brokers activate --broker-id %d`, then ", m.GetNodeId()))
		}
	}
	return strings.Join(commands, "") + "`cluster voters set 3` has the controller choose the third"
}

// balance checks how leaders are spread.
func (j *judge) balance() string {
	b := j.facts.Balance
	if b == nil {
		return j.unread("balance")
	}
	cv := b.GetCoefficientOfVariation()
	if cv == nil {
		return "nothing is placed"
	}
	value := cv.GetValue()
	j.report.LeadersCV = &value
	down := map[int32]bool{}
	for _, b := range j.facts.Brokers {
		down[b.GetBrokerId()] = b.GetFenced()
	}
	var leaders []int32
	for _, l := range b.GetBrokers() {
		if !down[l.GetBrokerId()] {
			leaders = append(leaders, l.GetLeaders())
		}
	}
	if len(leaders) == 0 {
		return "no broker leads anything"
	}
	least, most := slices.Min(leaders), slices.Max(leaders)
	isUneven := most-least > leadersApart && value > leadersCVMax || least == 0 && most > 1
	if isUneven && !j.fewestLeadersAreBusy(least, most) {
		j.found(Info, "LEADERS_UNBALANCED", object{name: "brokers"}, "`brokers rebalance --wait` spreads them evenly", "some brokers lead %d partitions, and others %d", most, least)
	}
	return fmt.Sprintf("brokers lead between %d and %d partitions", least, most)
}

// operations looks for those that a person has to help.
func (j *judge) operations() string {
	if j.facts.Operations == nil {
		return j.unread("operations")
	}
	live, blocked := 0, 0
	for _, op := range j.facts.Operations.GetOperations() {
		switch op.GetState() {
		case adminv1.Operation_BLOCKED:
			live++
			blocked++
			name := fmt.Sprintf("op-%d", op.GetOperationId())
			steps := advice.Advice{
				advice.Say("it goes on by itself when that has changed"),
				advice.Run("%s gives it up", "cluster", "operations", "cancel", name),
			}
			if op.GetKind() == adminv1.Operation_UNLOAD && op.GetActor() == "system" {
				steps[1] = advice.Run("%s gives it up", "cluster", "decommission", op.GetSubject(), "--cancel")
			}
			j.advise(Warning, "OPERATION_BLOCKED", object{name, Subject{Operation: op.GetOperationId()}}, steps,
				"%s (%s) waits: %s", name, strings.ToLower(strings.TrimSpace(op.GetKind().String()+" "+op.GetSubject())), orReason(op))
		case adminv1.Operation_RUNNING, adminv1.Operation_CANCELLING:
			live++
		}
	}
	return fmt.Sprintf("%d under way, %d blocked", live, blocked)
}

// orReason is what an operation waits for, in words where it has some.
func orReason(op *adminv1.Operation) string {
	if op.GetMessage() != "" {
		return op.GetMessage()
	}
	return op.GetReason()
}
