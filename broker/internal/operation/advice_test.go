package operation

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// operated is the toy cluster with a controller's loops and a quorum, and an operator who types admin commands.
type operated struct {
	*world
	voters   []model.NodeID
	nextID   model.NodeID
	nextRack string // of the next broker that is started with --join
	typed    []string
	warned   bool // of fewer than three voters
}

func newOperated(t *testing.T, racks []string, voters int) *operated {
	c := &operated{world: newWorld(t, len(racks)), nextID: model.NodeID(len(racks) + 1)}
	for i, rack := range racks {
		c.startIn(model.NodeID(i+1), rack)
		if i < voters {
			c.voters = append(c.voters, model.NodeID(i+1))
		}
	}
	c.typed = []string{fmt.Sprintf("racks %q, %d voters", racks, voters)}
	return c
}

func (c *operated) startIn(id model.NodeID, rack string) {
	n := newNode(id)
	c.must(&metadata.RegisterNode{
		Levels: n.Levels, ID: id, Cluster: "c1", Incarnation: n.Incarnation, Endpoints: n.Endpoints,
		Rack: rack, Clean: true,
	})
	c.must(&metadata.UnfenceNode{ID: id, Epoch: c.image.Nodes[id].Epoch})
}

func (c *operated) standing() membership.Evidence {
	q := c.quorum(c.voters)
	for _, n := range c.image.SortedNodes() {
		if !model.HasNode(c.voters, n.ID) {
			q.Learners = append(q.Learners, membership.MemberView{Node: n.ID, Known: true, Alive: !n.Fenced})
		}
	}
	return membership.Standing(c.image, q)
}

func (c *operated) fatalf(format string, args ...any) {
	c.t.Helper()
	c.t.Fatalf("%s\n%s\nvoters %v\n%s",
		fmt.Sprintf(format, args...), strings.Join(c.typed, "\n"), c.voters, c.describe())
}

// operate plans a request and starts it, as the controller does.
func (c *operated) operate(r Request) error {
	plan, found := Preflight(c.standing(), r)
	if errors := found.Errors(); len(errors) > 0 {
		return refusal.Blocked(errors[0].Of(), "", errors)
	}
	if plan.Empty() && r.Kind != metadata.OpUnload {
		return nil
	}
	_, err := c.begin(plan)
	return err
}

func (c *operated) decommission(id model.NodeID) error {
	command := &metadata.Decommission{Nodes: []model.NodeID{id}, Voters: metadata.VotersKept(len(c.voters))}
	if _, err := metadata.Decide(c.image, command, metadata.Env{}); err != nil {
		return err
	}
	if err := c.allow(membership.ChangeDecommission.Of(id)); err != nil {
		return err
	}
	_, err := c.propose(command)
	return err
}

func (c *operated) allow(q membership.Question) error {
	check, _ := membership.Judge(c.standing(), q)
	if len(check.Blockers()) == 0 {
		c.warned = c.warned || slices.ContainsFunc(check.Findings, func(f refusal.Finding) bool {
			return f.Code == membership.QuorumSmall
		})
	}
	return membership.Allow(c.standing(), q)
}

// take is one step towards a goal. A step that is refused is tried again, or shows as a goal that is never reached.
func (c *operated) take(step Pursuit) {
	switch step.Do {
	case ActShare:
		_ = c.operate(Request{Kind: metadata.OpRebalance})
		fallthrough
	case ActAdvance:
		_, _ = c.propose(&metadata.PursueGoal{ID: step.Node, From: step.Goal})
	case ActPromote:
		c.voters = append(c.voters, step.Node)
	case ActReplace:
		_ = c.decommission(step.Replaces)
	case ActUnload:
		_ = c.operate(Request{Kind: metadata.OpUnload, Node: step.Node})
	case ActRemove:
		if membership.Allow(c.standing(), membership.ChangeRemove.Of(step.Node)) == nil {
			c.must(&metadata.RemoveNode{ID: step.Node})
			c.voters = model.WithoutNode(c.voters, step.Node)
		}
	}
}

// settle runs the controller until nothing changes. Healing comes first in each round, which is the worst order for a
// replacement.
func (c *operated) settle() {
	for range 200 {
		revision, voters := c.image.Revision, len(c.voters)
		c.now = c.now.Add(unloadPause + time.Second)
		_ = c.operate(Request{Kind: metadata.OpHeal})
		for _, step := range Pursue(c.image, c.standing().Quorum, c.now) {
			c.take(step)
		}
		c.handAway()
		c.step()
		c.serve()
		if c.image.Revision == revision && len(c.voters) == voters {
			break
		}
	}
	for _, n := range c.image.SortedNodes() {
		if n.Goal != "" || n.Replaces != model.NoNode {
			c.fatalf("node %d does not reach its goal %q: %+v",
				n.ID, n.Goal, membership.DepartureOf(c.standing(), n.ID))
		}
	}
}

// add admits a new broker, in the place of old unless that is NoNode.
func (c *operated) add(old model.NodeID) error {
	n := newNode(c.nextID)
	n.Rack = c.nextRack
	if old != model.NoNode {
		info := membership.NodeInfo{Incarnation: n.Incarnation, Endpoints: n.Endpoints, Rack: n.Rack, Levels: n.Levels}
		question := membership.Question{Change: membership.ChangeReplace, Nodes: []model.NodeID{old}, Candidate: info}
		if err := membership.Allow(c.standing(), question); err != nil {
			return err
		}
	}
	c.nextID++
	c.must(&metadata.AddNode{Node: n})
	c.startIn(n.ID, n.Rack)
	if old != model.NoNode {
		c.must(&metadata.ReplaceNode{Old: old, New: n.ID})
	}
	c.must(&metadata.Serve{Nodes: []model.NodeID{n.ID}, Voters: metadata.VotersKept(len(c.voters))})
	return nil
}

var numberWord = regexp.MustCompile(`[ =](\d+)\b`)

// run carries out a command as advice spells it, and waits for its end.
func (c *operated) run(line string) (err error) {
	c.typed = append(c.typed, fmt.Sprintf("%s (a new broker is in %q)", line, c.nextRack))
	words, number := strings.Fields(line), 0
	if found := numberWord.FindStringSubmatch(line); found != nil {
		number, _ = strconv.Atoi(found[1])
	}
	id := model.NodeID(number)
	topic := func() model.TopicName {
		return model.TopicName{Namespace: "default", Topic: strings.TrimPrefix(words[2], "/default/")}
	}
	switch words[0] + " " + words[1] {
	case "brokers add", "brokers replace":
		err = c.add(id)
	case "brokers remove":
		err = c.decommission(id)
	case "brokers cordon":
		_, err = c.propose(&metadata.SetNodeState{ID: id, State: metadata.NodeCordoned})
	case "brokers activate", "brokers uncordon":
		_, err = c.propose(&metadata.SetNodeState{ID: id, State: metadata.NodeActive})
	case "brokers rebalance":
		err = c.operate(Request{Kind: metadata.OpRebalance})
	case "topics alter":
		_, err = c.propose(&metadata.AlterTopic{Name: topic(), Set: map[string]string{metadata.KeyMinISR: id.String()}})
	case "topics set-replication":
		err = c.operate(Request{Kind: metadata.OpResize, Topic: topic(), Factor: number})
	case "cluster voters":
		_, err = c.propose(&metadata.SetVoters{Count: number})
	case "cluster promote-node":
		if err = c.allow(membership.ChangePromote.Of(id)); err == nil && !model.HasNode(c.voters, id) {
			c.voters = append(c.voters, id)
		}
	case "cluster demote-node":
		if err = c.allow(membership.ChangeDemote.Of(id)); err == nil {
			c.voters = model.WithoutNode(c.voters, id)
		}
	default:
		c.fatalf("the test does not know the command %q", line)
	}
	c.settle()
	return err
}

var commandInAdvice, rackInAdvice = regexp.MustCompile("`([^`]+)`"), regexp.MustCompile(`--rack (\w+)|--join and`)

// insist runs a command, and while that is refused follows one of the ways that the advice names.
func (c *operated) insist(line string, random *rand.Rand, depth int) {
	for range 12 {
		r := refusal.As(c.run(line))
		if r == nil || r.Reason == refusal.NodeRemoved || r.Reason == refusal.NodeNotFound { // It was replaced.
			return
		}
		c.typed = append(c.typed, "  refused: "+r.Error())
		ways := slices.DeleteFunc(strings.Split(r.Advice, ", or "), func(s string) bool {
			return !strings.Contains(s, "`")
		})
		if len(ways) == 0 || depth > 3 {
			c.fatalf("the advice leads nowhere")
		}
		way, rack := ways[random.IntN(len(ways))], c.nextRack
		if named := rackInAdvice.FindStringSubmatch(way); named != nil {
			c.nextRack = named[1]
		}
		for _, command := range commandInAdvice.FindAllStringSubmatch(way, -1) {
			c.insist(command[1], random, depth+1)
		}
		c.nextRack = rack
	}
	c.fatalf("%q is still refused", line)
}

// heed runs what the findings about racks advise, once. None may be left.
func (c *operated) heed() {
	look := func() refusal.Findings {
		return append(membership.VoterRackFindings(c.standing()), placement.RackFindings(c.plan())...)
	}
	for _, f := range look() {
		for _, command := range commandInAdvice.FindAllStringSubmatch(f.Remedy, -1) {
			if err := c.run(command[1]); err != nil {
				c.fatalf("the advice of %s is refused: %v", f.Code, err)
			}
		}
	}
	if left := look(); len(left) > 0 {
		c.fatalf("the advice was followed, and left %+v", left)
	}
	inRack, activeRacks := map[string]int{}, map[string]bool{}
	for _, id := range c.voters {
		inRack[c.image.Nodes[id].Rack]++
	}
	for _, n := range c.image.ActiveNodes() {
		activeRacks[n.Rack] = true
	}
	for rack, voters := range inRack {
		if len(activeRacks) >= 3 && len(c.voters) >= 3 && 2*voters >= len(c.voters) {
			c.fatalf("nothing is found, and the quorum is lost with rack %q", rack)
		}
	}
}

// withTopics makes an internal topic and a topic with defaults, which both want three replicas, and a topic with the
// given number of replicas.
func (c *operated) withTopics(replicas int) {
	c.must(&metadata.CreateTopic{Name: model.OffsetsTopic, Partitions: 2})
	c.must(&metadata.CreateTopic{Name: model.TopicName{Namespace: "default", Topic: "plain"}, Partitions: 2})
	c.must(&metadata.CreateTopic{
		Name: model.TopicName{Namespace: "default", Topic: "t"}, Partitions: 3, Replicas: replicas,
	})
	c.settle()
}

func TestAnyBrokerOfAnyClusterCanBeReplaced(t *testing.T) {
	for brokers := 1; brokers <= 4; brokers++ {
		for voters := 1; voters <= brokers; voters++ {
			for replicas := 1; replicas <= brokers; replicas++ {
				c := newOperated(t, make([]string, brokers), voters)
				c.withTopics(replicas)
				for old := 1; old <= brokers; old++ {
					if err := c.run(fmt.Sprintf("brokers replace %d --with ADDRESS", old)); err != nil {
						c.fatalf("%v", err)
					}
				}
				if len(c.image.Nodes) != brokers || c.image.Topic(model.OffsetsTopic).DesiredReplicas != 3 {
					c.fatalf("the cluster has %d brokers, or wants fewer replicas than before", len(c.image.Nodes))
				}
			}
		}
	}
}

// An operator scales a cluster at random and does what refusals and findings say. Every command then comes to its
// end, replicas and voters end up spread, and the voters never fall below three without a warning.
func TestAdviceOnScalingLeadsToTheEnd(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		names := []string{"", "a", "b", "c"}[seed%2 : 1+seed%2+random.Uint64N(3)]
		racks := make([]string, 1+random.IntN(6))
		for i := range racks {
			racks[i] = names[random.IntN(len(names))]
		}
		c := newOperated(t, racks, 1+random.IntN(len(racks)))
		c.withTopics(1 + random.IntN(min(4, len(racks))))
		for range 6 {
			nodes, voters := c.image.SortedNodes(), len(c.voters)
			id := nodes[random.IntN(len(nodes))].ID
			c.nextRack, c.warned = names[random.IntN(len(names))], false
			commands := []string{
				"brokers add ADDRESS", "brokers remove " + id.String(), "brokers remove " + id.String(),
				"brokers replace " + id.String(), "brokers cordon " + id.String(),
				"cluster promote-node " + id.String(), fmt.Sprint("cluster voters set ", 3+2*random.IntN(2)),
			}
			if len(nodes) > 1 {
				commands = append(commands, "cluster demote-node "+id.String())
			}
			c.insist(commands[random.IntN(len(commands))], random, 0)
			if len(c.voters) < min(voters, 3) && !c.warned {
				c.fatalf("%d of %d voters are left without a warning", len(c.voters), voters)
			}
			c.heed()
		}
	}
}

// The successor of a voter comes from the rack with the fewest voters, even when every rack has a voter.
func TestSuccessorFollowsRacks(t *testing.T) {
	c := newOperated(t, []string{"a", "a", "b", "b", "c", "a", "c"}, 5)
	if err := c.run("brokers remove 3"); err != nil {
		t.Fatal(err)
	}
	if !model.HasNode(c.voters, 7) || len(c.voters) != 5 {
		t.Errorf("the voters are %v, expected node 7 among five", c.voters)
	}
}

func TestEveryWayBelowThreeVotersIsWarnedOf(t *testing.T) {
	for _, change := range []membership.Change{
		membership.ChangeDecommission, membership.ChangeScaleIn, membership.ChangeRemove, membership.ChangeDemote,
	} {
		for brokers := 2; brokers <= 5; brokers++ {
			for voters := 2; voters <= brokers; voters++ {
				c := newOperated(t, make([]string, brokers), voters)
				check, _ := membership.Judge(c.standing(), change.Of(2))
				isWarned := slices.ContainsFunc(check.Findings, func(f refusal.Finding) bool {
					return f.Code == membership.QuorumSmall && f.Severity == refusal.SeverityWarning
				})
				hasSuccessor := change == membership.ChangeDecommission && brokers > 3
				if isWarned != (voters <= 3 && !hasSuccessor) {
					t.Errorf("%s of one of %d voters among %d brokers: %+v", change, voters, brokers, check.Findings)
				}
			}
		}
	}
}

func TestALearnerThatTheControllerPromotesPreventsTheWarning(t *testing.T) {
	for _, change := range []membership.Change{membership.ChangeScaleIn, membership.ChangeRemove} {
		for brokers := 3; brokers <= 5; brokers++ {
			c := newOperated(t, make([]string, brokers), 3)
			c.must(&metadata.SetVoters{Count: 3})
			if warnings := membership.QuorumWarnings(c.standing(), change, 2); (len(warnings) > 0) != (brokers == 3) {
				t.Errorf("%s of a voter among %d brokers: %+v", change, brokers, warnings)
			}
		}
	}
}

// A broker that was started with --replace is admitted in the same step in which the dead broker begins to leave.
func TestVoteAndReplicasWaitForTheBrokerThatBringsTheirRackBack(t *testing.T) {
	c := newOperated(t, []string{"a", "b", "c", "a"}, 3)
	c.withTopics(3)
	c.kill(3)
	fresh := newNode(5)
	fresh.Rack, fresh.Replaces = "c", 3
	c.must(&metadata.AddNode{Node: fresh})
	c.must(&metadata.Serve{Nodes: []model.NodeID{5}, Voters: 3})
	arrivals := Arrivals{}
	steps := func(after time.Duration) []Pursuit {
		return arrivals.Hold(Pursue(c.image, c.standing().Quorum, c.now), c.image, c.now.Add(after))
	}
	if now := steps(0); len(now) > 0 {
		t.Errorf("before the new broker has registered, the steps are %+v", now)
	}
	if late := steps(arrivalWait); len(late) != 2 {
		t.Errorf("when it does not come, the steps are %+v, expected a promotion and an unload", late)
	}
}
