package metadata

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func removedRefusal(t *Tombstone) error {
	return refusal.New(refusal.NodeRemoved, t.ID.String(),
		fmt.Sprintf("node %d was removed from this cluster and its id is retired", t.ID),
		"start with an empty data directory and --join to come back as a new node")
}

func nodeNotFound(id model.NodeID) error {
	return refusal.New(refusal.NodeNotFound, id.String(), fmt.Sprintf("node %d is not a member", id), "see `cluster members`")
}

// addressIn names an address that two nodes have in common, and what it is for.
func addressIn(a, b Endpoints) (kind, address string) {
	for _, pair := range [][3]string{{"broker", a.Kafka, b.Kafka}, {"admin", a.Admin, b.Admin}, {"raft", a.Raft, b.Raft}} {
		if pair[1] == pair[2] && pair[1] != "" {
			return pair[0], pair[1]
		}
	}
	return "", ""
}

// without returns the endpoints less the addresses that another node has taken.
func (e Endpoints) without(taken Endpoints) Endpoints {
	for _, address := range []*string{&e.Kafka, &e.Admin, &e.Raft} {
		if slices.Contains(taken.All(), *address) {
			*address = ""
		}
	}
	return e
}

func endpointTaken(kind, address string, by *Node) error {
	return refusal.New(refusal.EndpointInUse, address,
		fmt.Sprintf("%s address %s is advertised by node %d already", kind, address, by.ID),
		"give this node its own advertised addresses")
}

func tombstoned(im *Image, inc model.Incarnation) *Tombstone {
	for _, t := range im.Tombstones {
		if t.Incarnation == inc {
			return t
		}
	}
	return nil
}

func decideAddNode(im *Image, c *AddNode, env Env) (Decision, error) {
	n := c.Node
	if im.Security != nil && im.Security.Mode == SecurityRequired && len(n.Key) == 0 {
		return Decision{}, refusal.New(refusal.CertificateRefused, n.Endpoints.Admin, "the cluster speaks TLS, and the node was started without it", "start it with --secure")
	}
	if n.Incarnation == "" || n.Endpoints.Kafka == "" || n.Endpoints.Admin == "" || n.Endpoints.Raft == "" {
		return Decision{}, refusal.New(refusal.InvalidArgument, "node", "a node needs an incarnation and its three addresses", "")
	}
	if t := tombstoned(im, n.Incarnation); t != nil {
		return Decision{}, removedRefusal(t)
	}
	if err := im.unreadable(n.Endpoints.Admin, n.Levels); err != nil {
		return Decision{}, err
	}
	// The token comes first, also for a member's incarnation: that is no secret.
	if c.Token != nil && !im.joinedWith(c.Token, n.Incarnation, env.Now) {
		if _, err := im.useToken(c.Token, n.ID, env.Now); err != nil {
			return Decision{}, err
		}
	}
	for _, known := range im.SortedNodes() {
		if known.Incarnation == n.Incarnation {
			return Decision{Result: &NodeResult{ID: known.ID, Epoch: known.Epoch}}, nil
		}
	}
	id := n.ID
	switch {
	case id == model.NoNode:
		id = im.NextNode
	case im.Tombstones[id] != nil:
		return Decision{}, removedRefusal(im.Tombstones[id])
	case im.Nodes[id] != nil:
		return Decision{}, refusal.New(refusal.NodeExists, id.String(),
			fmt.Sprintf("node id %d belongs to another node (incarnation %s)", id, im.Nodes[id].Incarnation),
			"leave --node-id out, or remove that node first")
	case id < 0:
		return Decision{}, refusal.New(refusal.InvalidArgument, id.String(), fmt.Sprintf("node id is %d, expected 1 or more", id), "")
	}
	if err := im.mayReplace(n.Replaces); err != nil {
		return Decision{}, err
	}
	d := Decision{Result: &NodeResult{ID: id}}
	for _, known := range im.SortedNodes() {
		changed := *known
		kind, address := addressIn(n.Endpoints, known.Endpoints)
		switch {
		case address == "":
		case !known.Fenced:
			return Decision{}, endpointTaken(kind, address, known)
		default:
			// The new node answers there, so the old one does not: its machine came back
			// with an empty disk. The old node stays a member, without an address, until
			// its replicas have moved to others and it is removed.
			changed.Endpoints = Endpoints{}
			changed.Reason = fmt.Sprintf("node %d has its addresses", id)
		}
		replaced := known.ID == n.Replaces
		if replaced {
			changed.Goal, changed.Reason = GoalLeave, fmt.Sprintf("node %d takes its place", id)
			if known.State == NodeActive {
				changed.State = NodeCordoned
			}
		}
		if replaced || address != "" {
			d.Records = append(d.Records, &NodeChanged{Node: &changed})
		}
	}
	node := &Node{
		ID: id, Incarnation: n.Incarnation, State: NodeJoining, Fenced: true,
		Endpoints: n.Endpoints, Rack: n.Rack, Version: n.Version, Levels: n.Levels, Key: n.Key,
	}
	d.Records = append(d.Records, &NodeChanged{Node: node})
	if c.Token == nil {
		return d, nil
	}
	token, err := im.useToken(c.Token, id, env.Now)
	if err != nil {
		return Decision{}, err
	}
	node.Goal = GoalServe
	d.Records = append(d.Records, &JoinTokenChanged{Token: token})
	return im.handVoters(d, c.Voters), nil
}

// mayReplace judges the node whose place a new one takes; NoNode: none. One that was removed has made room.
func (im *Image) mayReplace(id model.NodeID) error {
	old := im.Nodes[id]
	switch {
	case id == model.NoNode || im.Tombstones[id] != nil:
		return nil
	case old == nil:
		return nodeNotFound(id)
	case !old.Fenced:
		return refusal.New(refusal.NodeStateConflict, id.String(), fmt.Sprintf("node %d is alive, and only a dead one is replaced without being drained first", id),
			fmt.Sprintf("start the new node without --replace, then run `cluster decommission %d`", id))
	}
	return nil
}

func decideRegister(im *Image, c *RegisterNode) (Decision, error) {
	if c.Cluster != im.Cluster {
		return Decision{}, refusal.New(refusal.WrongCluster, string(c.Cluster),
			fmt.Sprintf("the node belongs to cluster %s, this is %s", c.Cluster, im.Cluster), "check the seed addresses and the data directory")
	}
	if t := im.Tombstones[c.ID]; t != nil {
		return Decision{}, removedRefusal(t)
	}
	n := im.Nodes[c.ID]
	if n == nil {
		return Decision{}, nodeNotFound(c.ID)
	}
	if n.Lost {
		return Decision{}, lostRefusal(n)
	}
	if n.Incarnation != c.Incarnation {
		return Decision{}, refusal.New(refusal.WrongIncarnation, c.ID.String(),
			fmt.Sprintf("node %d has incarnation %s, got %s: its data directory is not the one it joined with", c.ID, n.Incarnation, c.Incarnation),
			"start it with an empty data directory and --join, and put it in the old one's place with `brokers replace`")
	}
	if err := im.unreadable(c.ID.String(), c.Levels); err != nil {
		return Decision{}, err
	}
	// Nodes may have swapped their addresses. One that is fenced gives up those at which this one answers, and tells
	// its new ones when it registers.
	var freed []Record
	for _, known := range im.SortedNodes() {
		kind, address := addressIn(c.Endpoints, known.Endpoints)
		switch {
		case address == "" || known.ID == c.ID:
		case !known.Fenced || known.Epoch == 0: // one that was just added is told its place there
			return Decision{}, endpointTaken(kind, address, known)
		default:
			other := *known
			other.Endpoints = known.Endpoints.without(c.Endpoints)
			freed = append(freed, &NodeChanged{Node: &other})
		}
	}
	if err := mustBePropagated(n); err != nil {
		return Decision{}, err
	}
	changed := *n
	changed.Epoch = model.NodeEpoch(im.Revision + 1)
	changed.Fenced, changed.Propagation = true, PropagateRestart
	if !c.Clean {
		changed.Propagation = PropagateLoss
	}
	changed.Endpoints, changed.Rack, changed.Version, changed.ReplicasMax = c.Endpoints, c.Rack, c.Version, c.ReplicasMax
	changed.Levels = c.Levels
	return Decision{Records: append(freed, im.changeNode(&changed)...), Result: &NodeResult{ID: c.ID, Epoch: changed.Epoch}}, nil
}

// mustBePropagated refuses a change of a fenced node while its partitions have not been
// told of the one before: until then an ISR may list a copy that has lost records.
func mustBePropagated(n *Node) error {
	if !n.Fenced || n.Propagation == Propagated {
		return nil
	}
	return refusal.New(refusal.NodeNotReady, n.ID.String(),
		fmt.Sprintf("the partitions of node %d are still being handed to others", n.ID), "wait a moment; it goes on by itself")
}

// withNode is the image with one node replaced, for choosing leaders; it is
// never published.
func (im *Image) withNode(n *Node) *Image {
	d := newDraft(im).own()
	own(&d.nodes, &d.image.Nodes)[n.ID] = n
	return d.image
}

func decideFence(im *Image, c *FenceNode) (Decision, error) {
	n := im.Nodes[c.ID]
	if n == nil {
		return Decision{}, nodeNotFound(c.ID)
	}
	if n.Fenced || n.Epoch != c.Epoch {
		return Decision{}, nil
	}
	changed := *n
	changed.Fenced, changed.Propagation = true, PropagateFence
	return Decision{Records: im.changeNode(&changed)}, nil
}

func decideUnfence(im *Image, c *UnfenceNode) (Decision, error) {
	n := im.Nodes[c.ID]
	switch {
	case n == nil && im.Tombstones[c.ID] != nil:
		return Decision{}, removedRefusal(im.Tombstones[c.ID])
	case n == nil:
		return Decision{}, nodeNotFound(c.ID)
	case n.Epoch != c.Epoch:
		return Decision{}, refusal.New(refusal.StaleNodeEpoch, c.ID.String(),
			fmt.Sprintf("node %d is at epoch %d, got %d", c.ID, n.Epoch, c.Epoch), "register again")
	case !n.Fenced:
		return Decision{}, nil
	}
	if err := mustBePropagated(n); err != nil {
		return Decision{}, err
	}
	changed := *n
	changed.Fenced, changed.Propagation = false, PropagateReturn
	return Decision{Records: im.changeNode(&changed)}, nil
}

func decideNodeState(im *Image, c *SetNodeState) (Decision, error) {
	n := im.Nodes[c.ID]
	if n == nil {
		if t := im.Tombstones[c.ID]; t != nil {
			return Decision{}, removedRefusal(t)
		}
		return Decision{}, nodeNotFound(c.ID)
	}
	if n.State == c.State {
		return Decision{}, nil
	}
	if err := im.CheckPlacement(c.PlacementRevision); err != nil {
		return Decision{}, err
	}
	conflict := func(message, advice string) (Decision, error) {
		return Decision{}, refusal.New(refusal.NodeStateConflict, c.ID.String(), message, advice)
	}
	if n.State == NodeLeaving && c.State != NodeLeaving {
		return conflict(fmt.Sprintf("node %d is leaving", c.ID), "let the removal finish; then join as a new node")
	}
	if n.Goal == GoalLeave && c.State == NodeActive {
		return conflict(fmt.Sprintf("node %d is being decommissioned", c.ID), fmt.Sprintf("run `cluster decommission %d --cancel`", c.ID))
	}
	switch c.State {
	case NodeActive:
		if n.Epoch == 0 {
			return conflict(fmt.Sprintf("node %d has not registered yet", c.ID), "start it and wait until `cluster members` shows it alive")
		}
		if o := im.liveUnload(c.ID); o != nil {
			return Decision{}, refusal.New(refusal.OperationConflict, c.ID.String(),
				fmt.Sprintf("node %d is being unloaded by %s", c.ID, o.ID), fmt.Sprintf("cancel it first: `cluster operations cancel %s`", o.ID))
		}
	case NodeCordoned:
		if n.State != NodeActive {
			return conflict(fmt.Sprintf("node %d is %s; only an active node can be cordoned", c.ID, n.State),
				fmt.Sprintf("nothing has to be done, since it takes no new replicas; `brokers activate --broker-id %d` changes that", c.ID))
		}
	case NodeDraining:
		if n.State != NodeCordoned && n.State != NodeDrained {
			return conflict(fmt.Sprintf("node %d is %s; only a cordoned node can be drained", c.ID, n.State), fmt.Sprintf("run `cluster scale-in start --node-id %d` first", c.ID))
		}
	case NodeLeaving:
		if blockers := removalBlockers(im, n); len(blockers) > 0 {
			return Decision{}, joinRefusals(blockers)
		}
	default:
		return Decision{}, refusal.New(refusal.InvalidArgument, string(c.State),
			fmt.Sprintf("state %q cannot be set by hand, expected active, cordoned, draining or leaving", c.State), "use `brokers unload` to drain")
	}
	changed := *n
	changed.State, changed.Reason = c.State, c.Reason
	return Decision{Records: []Record{&NodeChanged{Node: &changed}}}, nil
}

func (im *Image) liveUnload(id model.NodeID) *Operation {
	for _, o := range im.LiveOperations() {
		if o.Kind == OpUnload && o.Node == id {
			return o
		}
	}
	return nil
}

// removalBlockers lists why the metadata forbids removing a node.
func removalBlockers(im *Image, n *Node) []*refusal.Refusal {
	var out []*refusal.Refusal
	load := im.NodeLoad(n.ID)
	drain := fmt.Sprintf("run `brokers unload --broker-id %d --wait` first", n.ID)
	if load.Leaders > 0 {
		out = append(out, refusal.New(refusal.NodeHoldsLeaders, n.ID.String(), fmt.Sprintf("node %d leads %d partitions", n.ID, load.Leaders), drain))
	}
	if load.Replicas > 0 {
		out = append(out, refusal.New(refusal.NodeHoldsReplicas, n.ID.String(), fmt.Sprintf("node %d holds %d replicas", n.ID, load.Replicas), drain))
	}
	for _, o := range im.LiveOperations() {
		for _, m := range o.Moves {
			if !m.State.Done() && (model.HasNode(m.To, n.ID) || model.HasNode(m.From, n.ID)) {
				out = append(out, refusal.New(refusal.NodeHasMoves, n.ID.String(),
					fmt.Sprintf("node %d takes part in moves of %s", n.ID, o.ID), "wait for it, or cancel it"))
				break
			}
		}
	}
	// A copy that a live node has still to give up is not kept by its removal:
	// only a node that can answer is waited for.
	if load.Retiring > 0 && !n.Fenced {
		out = append(out, refusal.New(refusal.NodeHoldsReplicas, n.ID.String(),
			fmt.Sprintf("node %d is still giving up %d copies", n.ID, load.Retiring), "wait a moment and repeat"))
	}
	return out
}

func decideRemoveNode(im *Image, c *RemoveNode, env Env) (Decision, error) {
	n := im.Nodes[c.ID]
	if n == nil {
		if im.Tombstones[c.ID] != nil {
			return Decision{}, nil
		}
		return Decision{}, nodeNotFound(c.ID)
	}
	if err := im.CheckPlacement(c.PlacementRevision); err != nil {
		return Decision{}, err
	}
	if len(im.Nodes) == 1 {
		return Decision{}, refusal.New(refusal.LastVoter, c.ID.String(), "the last node cannot be removed", "stop it instead")
	}
	if blockers := removalBlockers(im, n); len(blockers) > 0 {
		return Decision{}, joinRefusals(blockers)
	}
	d := Decision{Records: im.cleared(c.ID, im.DeletedOn(c.ID))}
	for _, p := range im.SortedPartitions() {
		if !model.HasNode(p.Retiring, c.ID) {
			continue
		}
		if len(d.Records) >= PropagateMax {
			d.Result = &RemoveResult{Unfinished: true}
			return d, nil
		}
		np := p.clone()
		np.Retiring = model.WithoutNode(p.Retiring, c.ID)
		d.Records = append(d.Records, &PartitionChanged{Partition: np})
	}
	d.Records = append(d.Records, &NodeRemoved{Tombstone: &Tombstone{
		ID: n.ID, Incarnation: n.Incarnation, RemovedAt: env.Now, Reason: c.Reason,
		// An unfinished removal leaves at least one retiring replica to its last step, so the count still tells.
		// A lost node may have replicas that the recovered metadata does not list.
		Emptied: !n.Lost && im.NodeLoad(n.ID).Retiring == 0,
	}})
	return d, nil
}

// joinRefusals names every blocker in one refusal with the first one's reason.
func joinRefusals(all []*refusal.Refusal) *refusal.Refusal {
	blockers := make([]refusal.Finding, len(all))
	for i, r := range all {
		blockers[i] = refusal.Finding{Code: r.Reason, Severity: refusal.SeverityError, Object: "node " + r.Subject, Message: r.Message, Remedy: r.Advice}
	}
	return refusal.Blocked(all[0].Subject, "", blockers)
}

// CheckPlacement refuses a fence that is not at the present placement, with
// STALE_REVISION. 0 is no fence.
func (im *Image) CheckPlacement(fence model.Revision) error {
	if fence == 0 || fence == im.PlacementRevision {
		return nil
	}
	return staleRevision(im, fence)
}

func staleRevision(im *Image, got model.Revision) error {
	return refusal.New(refusal.StaleRevision, "placement",
		fmt.Sprintf("the placement changed since revision %d (now %d)", got, im.PlacementRevision), "read again and plan again")
}
