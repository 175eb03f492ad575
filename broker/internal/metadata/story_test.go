package metadata

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/ister-mq/ister/broker/internal/model"
)

// story runs commands against one image. Each line of input is a command; the
// output is what changed, or the refusal. Partitions are written topic/index,
// printed as: replicas | isr | leader@epoch, with +adding -removing ~retiring, then
// who else may lead and whose copy is impaired.
type story struct {
	t     testing.TB
	image *Image
	uuids byte
}

func (s *story) env() Env {
	return Env{
		Now: time.Unix(1_700_000_000+int64(s.image.Revision), 0).UTC(),
		NewUUID: func() [16]byte {
			s.uuids++
			return [16]byte{15: s.uuids}
		},
	}
}

// fence is none, or with stale one of a placement before the present one.
func (s *story) fence(args map[string]string) model.Revision {
	if args["stale"] == "" {
		return 0
	}
	return s.image.PlacementRevision - 1
}

func (s *story) propose(cmd Command) string {
	raw, err := EncodeCommand(cmd)
	if err != nil {
		s.t.Fatal(err)
	}
	if cmd, err = DecodeCommand(raw); err != nil {
		s.t.Fatal(err)
	}
	d, err := Decide(s.image, cmd, s.env())
	if err != nil {
		return err.Error() + "\n"
	}
	if len(d.Records) == 0 {
		return "nothing to write\n"
	}
	raw, err = EncodeBatches([]Batch{{Base: s.image.Revision, Records: d.Records}})
	if err != nil {
		s.t.Fatal(err)
	}
	batches, err := DecodeBatches(raw)
	if err != nil {
		s.t.Fatal(err)
	}
	before := s.image
	after, ok := before.Apply(batches[0])
	if !ok {
		s.t.Fatal("batch was stale")
	}
	if _, again := after.Apply(batches[0]); again {
		s.t.Fatal("a batch applied twice")
	}
	s.image = after
	checkImage(s.t, after)
	checkDigest(s.t, after, after.DigestSince(before, before.Digest()))
	return s.diff(before)
}

// checkImage asserts what doc.go says must hold.
func checkImage(t testing.TB, im *Image) {
	t.Helper()
	checkIndexes(t, im)
	for _, p := range im.SortedPartitions() {
		if len(p.ISR) == 0 {
			t.Fatalf("%s: the ISR is empty", p.ID)
		}
		if p.Leader != model.NoNode && !model.HasNode(p.ISR, p.Leader) {
			t.Fatalf("%s: leader %d is not in the ISR %v", p.ID, p.Leader, p.ISR)
		}
		if p.Leader != model.NoNode && !im.Unfenced(p.Leader) {
			t.Fatalf("%s: leader %d is fenced", p.ID, p.Leader)
		}
		for _, n := range p.ISR {
			if !model.HasNode(p.Replicas, n) {
				t.Fatalf("%s: ISR member %d is not a replica %v", p.ID, n, p.Replicas)
			}
		}
		for _, n := range p.Eligible {
			if !model.HasNode(p.Replicas, n) || model.HasNode(p.ISR, n) {
				t.Fatalf("%s: node %d is eligible, with replicas %v and ISR %v", p.ID, n, p.Replicas, p.ISR)
			}
		}
		for _, i := range p.Impaired {
			if !p.remembers(i) {
				t.Fatalf("%s: node %d is remembered as %s and no member", p.ID, i.Node, i.State)
			}
		}
	}
}

func (s *story) diff(before *Image) string {
	var b strings.Builder
	c := s.image.ChangedSince(before)
	for _, id := range c.Nodes {
		fmt.Fprintf(&b, "node %d: %s\n", id, s.node(id))
	}
	for _, id := range c.Configured {
		fmt.Fprintf(&b, "%s: %v\n", s.image.Topics.Get(id).Name, s.image.Topics.Get(id).Config)
	}
	for id, t := range s.image.Topics.All() {
		if was := before.Topics.Get(id); was != nil && was.DesiredReplicas != t.DesiredReplicas {
			fmt.Fprintf(&b, "%s wants %d replicas\n", t.Name, t.DesiredReplicas)
		}
	}
	for _, id := range c.Partitions {
		if p := s.image.Partition(id); p != nil {
			fmt.Fprintf(&b, "%s\n", s.partition(p))
		} else {
			fmt.Fprintf(&b, "partition of a deleted topic gone\n")
		}
	}
	for _, id := range c.Operations {
		if o := s.image.Operations[id]; o != nil {
			fmt.Fprintf(&b, "%s %s: %s %s\n", o.ID, o.Kind, o.State, moveStates(o))
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(maps.Collect(s.image.Deleted.All())), func(a, b model.TopicID) int { return bytes.Compare(a[:], b[:]) }) {
		if !slices.Equal(s.image.Deleted.Get(id), before.Deleted.Get(id)) {
			fmt.Fprintf(&b, "a deleted topic is still on %s\n", ids(s.image.Deleted.Get(id)))
		}
	}
	if s.image.Deleted.Len() < before.Deleted.Len() {
		b.WriteString("a deleted topic is forgotten\n")
	}
	if s.image.PlacementRevision != before.PlacementRevision {
		b.WriteString("placement changed\n")
	}
	if b.Len() == 0 {
		return "ok\n"
	}
	return b.String()
}

func moveStates(o *Operation) string {
	states := make([]string, o.Moves.Len())
	for i, m := range o.Moves.Slice() {
		states[i] = string(m.State)
	}
	return "[" + strings.Join(states, " ") + "]"
}

func (s *story) node(id model.NodeID) string {
	n := s.image.Nodes[id]
	if n == nil {
		return "removed"
	}
	out := string(n.State)
	if n.Fenced {
		out += " fenced"
	}
	return fmt.Sprintf("%s epoch %d", out, n.Epoch)
}

func (s *story) partition(p *Partition) string {
	name := s.image.Topics.Get(p.ID.Topic).Name.Topic
	out := fmt.Sprintf("%s/%d: %s | isr %s | leader %d@%d", name, p.ID.Index, ids(p.Replicas), ids(p.ISR), p.Leader, p.LeaderEpoch)
	for _, part := range []struct {
		sign  string
		nodes []model.NodeID
	}{{"+", p.Adding}, {"-", p.Removing}, {"~", p.Retiring}} {
		if len(part.nodes) > 0 {
			out += " " + part.sign + ids(part.nodes)
		}
	}
	if len(p.Eligible) > 0 {
		out += " | eligible " + ids(p.Eligible)
	}
	for _, i := range p.Impaired {
		out += fmt.Sprintf(" | %d %s after epoch %d, end %d", i.Node, i.State, i.Epoch, i.End)
	}
	return out
}

func ids(nodes []model.NodeID) string {
	parts := make([]string, len(nodes))
	for i, n := range nodes {
		parts[i] = n.String()
	}
	return strings.Join(parts, ",")
}

func parseIDs(v string) []model.NodeID {
	var out []model.NodeID
	for _, f := range strings.FieldsFunc(v, func(r rune) bool { return r == ',' }) {
		n, _ := strconv.Atoi(f)
		out = append(out, model.NodeID(n))
	}
	return out
}

func (s *story) partitionID(v string) model.Partition {
	name, index, _ := strings.Cut(v, "/")
	i, _ := strconv.Atoi(index)
	t := s.image.Topic(model.TopicName{Namespace: "default", Topic: name})
	if t == nil {
		return model.Partition{Index: int32(i)}
	}
	return model.Partition{Topic: t.ID, Index: int32(i)}
}

func endpoints(n int) Endpoints {
	return Endpoints{Kafka: fmt.Sprintf("h%d:6650", n), Admin: fmt.Sprintf("h%d:50051", n), Raft: fmt.Sprintf("h%d:7650", n)}
}

func incarnation(n int) model.Incarnation { return model.Incarnation(fmt.Sprintf("inc-%d", n)) }

// line turns one line into a command and runs it.
func (s *story) line(line string) string {
	f := strings.Fields(line)
	args := map[string]string{}
	var words []string
	for _, w := range f[1:] {
		if k, v, ok := strings.Cut(w, "="); ok {
			args[k] = v
		} else {
			words = append(words, w)
		}
	}
	number := func(v string) int { n, _ := strconv.Atoi(v); return n }
	first := func() int { return number(words[0]) }
	id := func() model.NodeID { return model.NodeID(first()) }
	epoch := func(n model.NodeID) model.NodeEpoch {
		if v, ok := args["epoch"]; ok {
			return model.NodeEpoch(number(v))
		}
		if node := s.image.Nodes[n]; node != nil {
			return node.Epoch
		}
		return 0
	}
	switch f[0] {
	case "form":
		c := &FormCluster{Cluster: "c1"}
		for i := 1; i <= first(); i++ {
			c.Nodes = append(c.Nodes, NewNode{ID: model.NodeID(i), Incarnation: incarnation(i), Endpoints: endpoints(i)})
		}
		return s.propose(c)
	case "up": // register and unfence each
		out := ""
		for _, n := range parseIDs(words[0]) {
			s.propose(&RegisterNode{Levels: Supported, ID: n, Cluster: "c1", Incarnation: incarnation(int(n)), Endpoints: endpoints(int(n)), Clean: true})
			out += s.propose(&UnfenceNode{ID: n, Epoch: s.image.Nodes[n].Epoch})
		}
		return out
	case "add": // at=node: with the addresses of that node
		at := first()
		if v, ok := args["at"]; ok {
			at = number(v)
		}
		return s.propose(&AddNode{Node: NewNode{
			Levels: Supported, ID: model.NodeID(number(args["id"])), Incarnation: incarnation(first()), Endpoints: endpoints(at), Replaces: model.NodeID(number(args["replaces"])),
		}})
	case "register":
		inc, cluster := first(), "c1"
		if v, ok := args["inc"]; ok {
			inc = number(v)
		}
		if v, ok := args["cluster"]; ok {
			cluster = v
		}
		return s.propose(&RegisterNode{Levels: Supported, ID: id(), Cluster: model.ClusterID(cluster), Incarnation: incarnation(inc), Endpoints: endpoints(first()), Clean: args["clean"] == "true"})
	case "unfence":
		return s.propose(&UnfenceNode{ID: id(), Epoch: epoch(id())})
	case "fence":
		return s.propose(&FenceNode{ID: id(), Epoch: epoch(id())})
	case "state":
		return s.propose(&SetNodeState{ID: id(), State: NodeState(words[1])})
	case "remove":
		return s.propose(&RemoveNode{ID: id()})
	case "decommission":
		return s.propose(&Decommission{Nodes: parseIDs(words[0]), Cancel: slices.Contains(words, "cancel")})
	case "recover": // recover lost,nodes topic/index=leader ...
		r := Recovery{Lineage: s.image.Lineage.Next([16]byte{1, 2, 3, 4}), Lost: parseIDs(words[0])}
		for _, at := range slices.Sorted(maps.Keys(args)) {
			r.Leaders = append(r.Leaders, Election{Partition: s.partitionID(at), Leader: model.NodeID(number(args[at]))})
		}
		after, err := s.image.Recover(r)
		if err != nil {
			return err.Error() + "\n"
		}
		before := s.image
		s.image = after
		checkImage(s.t, after)
		return fmt.Sprintf("lineage %s\n", after.Lineage) + s.diff(before)
	case "namespace":
		if words[0] == "delete" {
			return s.propose(&DeleteNamespace{Name: words[1], PlacementRevision: s.fence(args)})
		}
		return s.propose(&CreateNamespace{Name: words[1]})
	case "create":
		n, err := model.ParseTopicName(words[0])
		if err != nil {
			return err.Error() + "\n"
		}
		c := &CreateTopic{Name: n, Partitions: number(args["p"]), Replicas: number(args["rf"]), Dispatch: Dispatch(args["dispatch"]), Config: map[string]string{}}
		for k, v := range args {
			if strings.Contains(k, ".") {
				c.Config[k] = v
			}
		}
		return s.propose(c)
	case "delete":
		n, _ := model.ParseTopicName(words[0])
		return s.propose(&DeleteTopic{Name: n, PlacementRevision: s.fence(args)})
	case "alter": // alter topic name=value ... -name: back to its default; replace; dry; add:name=value and take:name=value for lists
		n, _ := model.ParseTopicName(words[0])
		c := &AlterTopic{Name: n, Set: args}
		for _, name := range slices.Sorted(maps.Keys(args)) {
			if how, list, ok := strings.Cut(name, ":"); ok {
				c.Lists = append(c.Lists, ListChange{Name: list, Value: args[name], Remove: how == "take"})
				delete(args, name)
			}
		}
		for _, w := range words[1:] {
			switch name, back := strings.CutPrefix(w, "-"); {
			case back:
				c.Delete = append(c.Delete, name)
			case w == "replace":
				c.Replace = true
			case w == "dry":
				c.ValidateOnly = true
			}
		}
		return s.propose(c)
	case "partitions": // partitions topic total, then the replicas of each new one, or dry
		n, _ := model.ParseTopicName(words[0])
		c := &AddPartitions{Name: n, Partitions: number(words[1]), ValidateOnly: slices.Contains(words, "dry")}
		for _, replicas := range words[2:] {
			if replicas != "dry" {
				c.Assignment = append(c.Assignment, parseIDs(replicas))
			}
		}
		return s.propose(c)
	case "isr":
		return s.alterISR(words, args)
	case "elect":
		return s.propose(&ElectLeaders{Elections: []Election{{Partition: s.partitionID(words[0]), Leader: model.NodeID(number(args["leader"]))}}})
	case "move":
		return s.startMove(words, args)
	case "reassign": // reassign partition to=replicas, or nothing to take it back; keep: not their number
		change := Reassignment{Partition: s.partitionID(words[0]), To: parseIDs(args["to"])}
		cmd := &Reassign{Actor: "test", Changes: []Reassignment{change}, KeepFactor: slices.Contains(words, "keep")}
		if d, err := Decide(s.image, cmd, s.env()); err == nil {
			if r := d.Result.(*ReassignResult).Refusals[0]; r != nil {
				return r.Error() + "\n"
			}
		}
		return s.propose(cmd)
	case "advance":
		return s.propose(&AdvanceMove{Operation: model.OperationID(first()), Partition: s.partitionID(words[1]), To: MoveState(words[2])})
	case "finish":
		return s.propose(&FinishOperation{Operation: model.OperationID(first()), State: OperationState(words[1]), Message: args["why"]})
	case "cancel":
		return s.propose(&CancelOperation{Operation: model.OperationID(first()), Actor: "test"})
	case "retired":
		return s.propose(&ReplicaRetired{Node: id(), Epoch: epoch(id()), Partitions: []model.Partition{s.partitionID(words[1])}})
	case "cleared": // the node has no data of any deleted topic
		return s.propose(&ReplicaRetired{Node: id(), Epoch: epoch(id()), Topics: s.image.DeletedOn(id())})
	case "report": // report node partition state reach=epoch end=offset
		state := CopyState(words[2])
		if state == "whole" {
			state = CopyWhole
		}
		return s.propose(&ReportCopies{Node: id(), Epoch: epoch(id()), Copies: []CopyReport{{
			Partition: s.partitionID(words[1]), State: state, Epoch: model.LeaderEpoch(number(args["reach"])), End: model.Offset(number(args["end"])),
		}}})
	case "why":
		return s.image.WhyOffline(s.image.Partition(s.partitionID(words[0]))) + "\n"
	case "show":
		var b strings.Builder
		for _, n := range s.image.SortedNodes() {
			fmt.Fprintf(&b, "node %d: %s\n", n.ID, s.node(n.ID))
		}
		for _, p := range s.image.SortedPartitions() {
			fmt.Fprintf(&b, "%s\n", s.partition(p))
		}
		return b.String()
	}
	s.t.Fatalf("command %q is not known", f[0])
	return ""
}

func (s *story) alterISR(words []string, args map[string]string) string {
	p := s.image.Partition(s.partitionID(words[0]))
	change := ISRChange{Partition: p.ID, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
	if v, ok := args["leader_epoch"]; ok {
		n, _ := strconv.Atoi(v)
		change.LeaderEpoch = model.LeaderEpoch(n)
	}
	if args["stale"] == "true" {
		change.PartitionEpoch--
	}
	for _, n := range parseIDs(args["to"]) {
		m := ISRMember{Node: n}
		if node := s.image.Nodes[n]; node != nil {
			m.Epoch = node.Epoch
		}
		if args["old"] == n.String() {
			m.Epoch--
		}
		change.ISR = append(change.ISR, m)
	}
	leader := p.Leader
	if v, ok := args["by"]; ok {
		leader = parseIDs(v)[0]
	}
	cmd := &AlterISR{Leader: leader, Epoch: s.image.Nodes[leader].Epoch, Changes: []ISRChange{change}}
	d, err := Decide(s.image, cmd, s.env())
	if err == nil {
		if r := d.Result.(*AlterISRResult).Changes[0]; r.Refusal != "" {
			return "refused " + r.Refusal + "\n"
		}
	}
	return s.propose(cmd)
}

func (s *story) startMove(words []string, args map[string]string) string {
	p := s.image.Partition(s.partitionID(words[0]))
	m := &Move{Partition: p.ID, From: p.Replicas, To: parseIDs(args["to"])}
	if v, ok := args["leader"]; ok {
		m.Leader = parseIDs(v)[0]
	}
	c := &StartOperation{Kind: OpMoveTopic, Subject: words[0], Actor: "test", Key: "move " + words[0], Moves: []*Move{m}, PlacementRevision: s.image.PlacementRevision}
	if v, ok := args["unload"]; ok {
		c.Kind, c.Node, c.Key = OpUnload, parseIDs(v)[0], "unload "+v
	}
	if v, ok := args["kind"]; ok {
		c.Kind = OperationKind(v)
	}
	if args["stale"] == "true" {
		c.PlacementRevision--
	}
	return s.propose(c)
}

func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata/stories", func(t *testing.T, path string) {
		s := &story{t: t, image: Empty()}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.t = t
			var out strings.Builder
			for _, line := range strings.Split(strings.TrimSpace(d.Input), "\n") {
				got := s.line(line)
				if strings.Count(d.Input, "\n") > 0 {
					fmt.Fprintf(&out, "> %s\n", line)
				}
				out.WriteString(got)
			}
			return out.String()
		})
		raw, err := s.image.Encode()
		if err != nil {
			t.Fatal(err)
		}
		back, err := DecodeImage(raw)
		if err != nil {
			t.Fatal(err)
		}
		again, _ := back.Encode()
		if !slices.Equal(raw, again) {
			t.Fatal("the image changed over its encoding")
		}
	})
}
