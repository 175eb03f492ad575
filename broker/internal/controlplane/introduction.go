package controlplane

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// A member introduces itself to the other nodes when it starts, before it takes part in raft, and again for as long as
// it has no lease. Caller and callee tell each other the same things, so the order in which they start does not matter.
// It needs no controller, and settles three questions that the metadata cannot:
//
//   - where a node listens that came back at another address (addresses.go);
//   - whether another process runs on a copy of its data directory (duplicate.go);
//   - whether its data directory is older than what it has acknowledged (restored.go).
//
// A node of an older release does not know the method, and counts as one that does not answer. See decision 18.

const (
	methodIntroduce = "introduce"

	// introduceTimeout bounds one round. It leaves the callee time for a probe.
	introduceTimeout = 2 * probeTimeout
	introducePause   = 300 * time.Millisecond
	// nodesPerPause is how many nodes a registered node calls for each introducePause.
	nodesPerPause     = 3
	introducePauseMax = 5 * time.Second
	// introduceWords is the time between log lines about why the node is not in its cluster yet.
	introduceWords = 10 * time.Second
)

// introduction is both the request and the response.
type introduction struct {
	From    peer.Identity `json:"from"`
	Address string        `json:"address"` // advertised for raft
	// InQuorum is false while the sender keeps out of raft. Nobody sends raft's messages to its address then.
	InQuorum bool `json:"in_quorum,omitempty"`
	// Restored is true while the sender's data directory is known to be an older copy, and it has not registered.
	Restored   bool           `json:"restored,omitempty"`
	Reach      quorum.Reach   `json:"reach"`
	Revision   model.Revision `json:"revision"` // of the metadata on its disk, committed or not
	Controller model.NodeID   `json:"controller,omitempty"`
	// Nodes are the members as the sender knows them.
	Nodes map[model.NodeID]knownNode `json:"nodes"`
	// Voters and Learners are the latest configuration in the sender's raft log, committed or not.
	Voters   []model.NodeID `json:"voters,omitempty"`
	Learners []model.NodeID `json:"learners,omitempty"`
}

// knownNode is what one node knows of another.
type knownNode struct {
	Address string `json:"address,omitempty"`
	// Epoch is the latest registration that is known to be committed. Logged is the latest in the raft log.
	Epoch  model.NodeEpoch `json:"epoch,omitempty"`
	Logged model.NodeEpoch `json:"logged,omitempty"`
}

// introduction describes this node. It is false until the quorum is open.
func (p *Plane) introduction() (introduction, bool) {
	q, disk := p.quorum.Load(), p.atStart.Load()
	if q == nil || disk == nil {
		return introduction{}, false
	}
	members, err := q.Members()
	if err != nil {
		return introduction{}, false
	}
	im := p.Image()
	out := introduction{
		From: p.peer.Identity(), Address: p.cfg.Endpoints.Raft, InQuorum: !p.outOfQuorum.Load(),
		Reach: q.Reach(), Revision: max(im.Revision, disk.revision), Nodes: map[model.NodeID]knownNode{},
	}
	out.Restored = p.restored.Load() && out.From.Epoch == 0
	out.Controller, _ = q.Leader()
	for _, m := range members.All {
		if m.Voter {
			out.Voters = append(out.Voters, m.Node)
		} else {
			out.Learners = append(out.Learners, m.Node)
		}
	}
	for id, n := range disk.nodes {
		out.Nodes[id] = knownNode{Logged: n.Epoch}
	}
	for id, n := range im.Nodes {
		out.Nodes[id] = knownNode{Epoch: n.Epoch, Logged: max(n.Epoch, out.Nodes[id].Logged)}
	}
	for id, known := range out.Nodes {
		known.Address, _ = p.raftAddress(id)
		out.Nodes[id] = known
	}
	return out, true
}

// handleIntroduce answers a member, also one whose registration is out of date: it has no other way to find that out.
func (p *Plane) handleIntroduce(ctx context.Context, from peer.Identity, other introduction) (any, error) {
	from.Epoch = other.From.Epoch // the connection may be older than the registration
	other.From = from
	if r := p.judgeIntroduced(from); r != nil {
		return nil, r
	}
	if _, ok := p.introduction(); !ok {
		return nil, refusal.New(refusal.NodeNotReady, p.cfg.Endpoints.Raft, "this node is starting", "retry")
	}
	if err := p.learnFrom(ctx, other); err != nil {
		return nil, err
	}
	self, _ := p.introduction()
	return self, nil
}

// judgeIntroduced refuses everybody but the other members of this cluster.
func (p *Plane) judgeIntroduced(from peer.Identity) *refusal.Refusal {
	id := p.store.get()
	if id.Cluster == "" || from.Cluster != id.Cluster || from.Node == id.Node || !id.believes(from.Node) {
		return refusal.New(refusal.WrongCluster, from.Node.String(),
			fmt.Sprintf("node %v of cluster %q is no other member of cluster %q", from.Node, from.Cluster, id.Cluster),
			"check that --seed-nodes names the nodes of one cluster")
	}
	from.Epoch = 0
	return p.verify(from)
}

// learnFrom takes in what another member said. The error refuses it as the duplicate of a process that runs.
func (p *Plane) learnFrom(ctx context.Context, other introduction) error {
	if err := p.learnAddress(ctx, other); err != nil {
		return err
	}
	p.compareWithOwnStart(other)
	return nil
}

// learnAddress notes where a member listens, unless another process of it answers at the address known so far.
func (p *Plane) learnAddress(ctx context.Context, other introduction) error {
	from, im := other.From, p.Image()
	latest := other.Nodes[from.Node].Epoch
	for _, n := range []*metadata.Node{im.Nodes[from.Node], p.atStart.Load().nodes[from.Node]} {
		if n != nil {
			latest = max(latest, n.Epoch)
		}
	}
	if n := im.Nodes[from.Node]; n != nil && from.Epoch != 0 && from.Epoch < n.Epoch {
		return nil // another process has registered since, which the answer tells this one
	}
	entry, _ := p.addresses.get(from.Node, im)
	known, _ := p.raftAddress(from.Node)
	if from.Epoch == 0 && entry.process != from.Process && known != "" {
		if found := p.findOtherProcess(ctx, known, from); found == processAnswers {
			return duplicateRefusal(from.Node, known)
		} else if found == processSilent && !other.InQuorum {
			return nil
		}
	}
	if !other.InQuorum {
		return nil
	}
	if known != other.Address {
		p.log.Info("node was found at another address", "node", from.Node, "peer", other.Address)
	}
	latest = max(latest, from.Epoch)
	p.addresses.forgetDeparted(im)
	p.addresses.put(from.Node, addressEntry{address: other.Address, process: from.Process, epoch: latest})
	return nil
}

// introduceTo makes one introduction. It ends this node when the answer says that it is a duplicate.
func (p *Plane) introduceTo(ctx context.Context, to peer.Target) (introduction, error) {
	var other introduction
	self, _ := p.introduction()
	err := p.peer.Call(ctx, to, methodIntroduce, self, &other)
	if r := refusal.As(err); r != nil && r.Reason == refusal.NodeExists && p.epoch.Load() == 0 {
		p.end(duplicateError(r))
	}
	if err != nil {
		return other, err
	}
	if r := p.judgeIntroduced(other.From); r != nil {
		// It is not wrapped: a refusal of the other node must not pass for one of this node, which would end it.
		return other, fmt.Errorf("the answer from %s does not count: %s", to.Address, r.Message)
	}
	return other, p.learnFrom(ctx, other)
}

// introduceToAll returns the answers from these addresses. A node that is opening its quorum is waited for: two nodes
// that start together must not both miss the other.
func (p *Plane) introduceToAll(ctx context.Context, addresses []string) map[model.NodeID]introduction {
	ctx, cancel := context.WithTimeout(ctx, introduceTimeout)
	defer cancel()
	all := make([]*introduction, len(addresses))
	var wait sync.WaitGroup
	for i, address := range addresses {
		wait.Go(func() {
			for {
				other, err := p.introduceTo(ctx, peer.Target{Address: address})
				if err == nil {
					all[i] = &other
				}
				if !refusal.Is(err, refusal.NodeNotReady) || sleep.For(ctx, askPause) != nil {
					return
				}
			}
		})
	}
	wait.Wait()
	answers := map[model.NodeID]introduction{}
	for _, other := range all {
		if other != nil {
			answers[other.From.Node] = *other
		}
	}
	return answers
}

// candidates are the addresses at which other members may listen: the seed nodes, what this node knows, and what the
// last answers named. So one seed that is right is enough for all to find each other.
func (p *Plane) candidates(ctx context.Context, answers map[model.NodeID]introduction) []string {
	ctx, cancel := context.WithTimeout(ctx, introduceTimeout)
	defer cancel()
	id := p.store.get()
	all := p.seedAddresses(ctx)
	for _, f := range id.OtherNodes {
		all = append(all, f.Address)
	}
	self, _ := p.introduction()
	add := func(one introduction) {
		for node, known := range one.Nodes {
			if node != id.Node {
				all = append(all, known.Address)
			}
		}
	}
	add(self)
	for _, other := range answers {
		add(other)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(a string) bool { return a == "" || a == p.cfg.Endpoints.Raft })
}

// arrive is the life of a member beside raft. It lets the node into the quorum once that is safe, and then looks for
// the other nodes whenever it has no lease. First are the addresses that answered a moment ago.
func (p *Plane) arrive(ctx context.Context, first []string) {
	if !p.awaitFormerCluster() {
		return
	}
	began, said, isRunning := time.Now(), time.Now(), false
	answers := p.introduceToAll(ctx, first)
	for {
		why := ""
		if p.outOfQuorum.Load() {
			why = p.enterQuorum(ctx, answers, began)
		}
		if ctx.Err() != nil || p.ended.Load() != nil {
			return
		}
		if why == "" && !isRunning {
			isRunning = true
			p.beside(func() { p.govern(ctx) })
			p.beside(func() { p.attendUnlessForked(ctx) })
			p.beside(func() { p.watchController(ctx) })
			p.beside(func() { p.holdLifelines(ctx) })
		}
		if why != "" {
			p.waits.Store(&why)
		}
		if time.Since(said) > introduceWords && p.epoch.Load() == 0 {
			said = time.Now()
			p.sayWhyAlone(why, len(answers))
		}
		for sleep.For(ctx, p.introductionPause()) == nil && (p.LeaseValid() || p.stepped.Load()) {
			answers = nil
		}
		answers = p.introduceToAll(ctx, p.candidates(ctx, answers))
	}
}

// introductionPause grows with the cluster once this node has registered. All nodes lose their leases together when the
// controller is too busy, and each of them then calls every other.
func (p *Plane) introductionPause() time.Duration {
	if p.epoch.Load() == 0 {
		return introducePause
	}
	return min(introducePause*time.Duration(max(1, len(p.Image().Nodes)/nodesPerPause)), introducePauseMax)
}

// enterQuorum lets this node take part in raft, or says what it waits for.
func (p *Plane) enterQuorum(ctx context.Context, answers map[model.NodeID]introduction, began time.Time) string {
	if why := p.awaitFormerProcess(ctx, began); why != "" {
		return why
	}
	p.entry <- struct{}{}
	defer func() { <-p.entry }()
	if p.ended.Load() != nil {
		return "it ends"
	}
	if p.restored.Load() {
		if why := p.awaitWitnesses(answers); why != "" {
			return why
		}
	}
	p.outOfQuorum.Store(false)
	return ""
}

func (p *Plane) sayWhyAlone(why string, answered int) {
	id := p.store.get()
	switch {
	case why != "":
		p.log.Warn("node keeps out of the quorum", "node", id.Node, "reason", why)
	case p.certificateFault() != nil: // keepCertificates tells
	case answered == 0 && len(id.OtherNodes) > 0:
		p.log.Warn("no other node of the cluster was found", "node", id.Node,
			"reason", "if the others run at new addresses, name at least one of them in --seed-nodes")
	}
}
