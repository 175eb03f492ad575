package controlplane

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// How a node is added. Each step is repeated harmlessly, by AddNode again or by
// the reconcile loop, which completes a node that is in the metadata and not in the
// quorum:
//
//	read the node's info at its admin address · reach its raft address from here
//	· try what could refuse it later
//	· metadata.AddNode gives it an id · admit tells it, which writes it to its
//	disk · it becomes a learner

const (
	methodAdmit = "admit"
	// methodMayAdmit asks whether a node would take a place, and changes nothing.
	methodMayAdmit = "may-admit"

	infoTimeout  = 3 * time.Second
	infoSizeMax  = 64 << 10
	admitTimeout = 2 * time.Second
)

// InfoPath is where a node's admin endpoint answers its NodeInfo.
const InfoPath = "/ister/node"

// admission tells a node its place.
type admission struct {
	Cluster     model.ClusterID   `json:"cluster"`
	Node        model.NodeID      `json:"node"`
	Incarnation model.Incarnation `json:"incarnation"` // of the node meant
	Lineage     model.Lineage     `json:"lineage,omitempty"`
	OtherNodes  []otherNode       `json:"fellows"`
	// Certificate is for the key that the node has shown, and Authorities are the CAs to trust,
	// in DER. Both are empty in a cluster that speaks no TLS.
	Certificate []byte   `json:"certificate,omitempty"`
	Authorities [][]byte `json:"authorities,omitempty"`
}

type addNode struct {
	Admin  string `json:"admin"`
	DryRun bool   `json:"dry_run"`
}

var verbAddNode = verb[addNode, membership.NodeInfo]{
	name:       "add-node",
	repeatable: always[addNode],
	run:        (*controllerTerm).addNode,
}

// AddNode admits the node whose admin endpoint (host:port or a URL) is given, as
// a learner. Repeating it completes an admission that was cut short. On a dry
// run everything is checked and nothing written. The result has the node's id
// when it has one.
func (p *Plane) AddNode(ctx context.Context, adminAddress string, dryRun bool) (membership.NodeInfo, error) {
	return ask(p, ctx, verbAddNode, addNode{Admin: adminAddress, DryRun: dryRun})
}

func (term *controllerTerm) addNode(ctx context.Context, r addNode) (membership.NodeInfo, error) {
	info, err := term.readInfo(ctx, r.Admin)
	if err != nil {
		return info, err
	}
	if r.DryRun {
		return info, term.tryCandidate(ctx, info)
	}
	return term.admitCandidate(ctx, info, nil)
}

// tryCandidate is the dry run of an admission.
func (term *controllerTerm) tryCandidate(ctx context.Context, info membership.NodeInfo) error {
	if err := term.vouched(info); err != nil {
		return err
	}
	if err := term.judgeCandidate(ctx, info); err != nil {
		return err
	}
	return term.try(&metadata.AddNode{Node: info.NewNode()})
}

// try tells whether a command would be refused now, and writes nothing.
func (term *controllerTerm) try(cmd metadata.Command) error {
	_, err := metadata.Decide(term.plane.Image(), cmd, metadata.Env{Now: term.plane.now().UTC()})
	return err
}

// admitCandidate gives a node its place. One that joins by itself shows a proof.
func (term *controllerTerm) admitCandidate(ctx context.Context, info membership.NodeInfo, proof *metadata.JoinProof) (membership.NodeInfo, error) {
	cmd := &metadata.AddNode{Node: info.NewNode(), Token: proof}
	if proof != nil {
		// Nobody without a token has this node connect anywhere.
		if err := term.try(cmd); err != nil {
			return info, err
		}
		m, err := term.members()
		if err != nil {
			return info, err
		}
		cmd.Voters = votersNow(m)
	} else if err := term.vouched(info); err != nil {
		return info, err
	}
	if err := term.judgeCandidate(ctx, info); err != nil {
		return info, err
	}
	term.hasAddedByHand.Store(proof == nil)
	out := term.submit(ctx, cmd)
	if out.err != nil {
		return info, out.err
	}
	n := term.plane.Image().Nodes[out.result.(*metadata.NodeResult).ID]
	if n == nil {
		return info, refusal.New(refusal.NodeStateConflict, info.Endpoints.Admin, "the node was removed while it was added", "start it with an empty data directory and --join")
	}
	if err := term.claim(ctx); err != nil {
		return info, err
	}
	defer term.release()
	if err := term.admit(ctx, n); err != nil {
		return info, err
	}
	if err := term.makeLearner(ctx, n); err != nil {
		return info, err
	}
	info.Node, info.Cluster, info.State = n.ID, term.plane.Image().Cluster, StateMember
	term.plane.log.Info("node was added", "node", n.ID, "peer", n.Endpoints.Raft)
	return info, nil
}

// readInfo asks the candidate's admin endpoint who it is.
func (term *controllerTerm) readInfo(ctx context.Context, admin string) (membership.NodeInfo, error) {
	var info membership.NodeInfo
	unreachable := func(err error) error {
		return refusal.New(refusal.NodeUnreachable, admin, fmt.Sprintf("the node at %s does not tell who it is: %v", admin, err),
			"check that it runs with --join and that its --admin-addr can be reached from the controller")
	}
	address, secure := strings.TrimPrefix(strings.TrimSuffix(admin, "/"), "http://"), term.plane.callStranger()
	switch {
	case strings.Contains(address, "://"):
	case secure != nil: // a cluster that speaks TLS asks nobody without it
		address = "https://" + address
	default:
		address = "http://" + address
	}
	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address+InfoPath, nil)
	if err != nil {
		return info, refusal.New(refusal.InvalidArgument, admin, fmt.Sprintf("node address %q is not a URL: %v", admin, err), "give it as http://HOST:PORT of its --admin-addr")
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: term.plane.cfg.Dial, TLSClientConfig: secure}}
	resp, err := client.Do(req)
	if err != nil {
		if outer := (*url.Error)(nil); errors.As(err, &outer) {
			err = outer.Err // without the words Get and the URL
		}
		return info, unreachable(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return info, unreachable(fmt.Errorf("HTTP status %s", resp.Status))
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, infoSizeMax)).Decode(&info); err != nil {
		return info, unreachable(err)
	}
	if info.Incarnation == "" {
		return info, unreachable(errors.New("its answer is not that of a broker"))
	}
	return info, nil
}

// judgeCandidate refuses a node of another cluster, a removed one, and one whose
// raft address does not lead to it from here.
func (term *controllerTerm) judgeCandidate(ctx context.Context, info membership.NodeInfo) error {
	add := membership.Question{Change: membership.ChangeAdd, Candidate: info}
	if err := membership.Allow(term.plane.Standing(), add); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()
	by, err := term.plane.peer.Probe(ctx, peer.Target{Address: info.Endpoints.Raft, Stranger: true})
	if err != nil && !refusal.Is(err, refusal.NodeRemoved) {
		return refusal.New(refusal.NodeUnreachable, info.Endpoints.Raft, fmt.Sprintf("the node's raft address %s cannot be reached from the controller: %v", info.Endpoints.Raft, err),
			"check its advertised --raft-addr and the network between")
	}
	if by.Incarnation != info.Incarnation {
		return refusal.New(refusal.EndpointInUse, info.Endpoints.Raft, fmt.Sprintf("another node answers at the raft address %s", info.Endpoints.Raft),
			"give the new node its own advertised --raft-addr")
	}
	return term.tryAdmit(ctx, info)
}

// tryAdmit meets the refusals of admit before the node is in the metadata, where it would stay as a dead member.
func (term *controllerTerm) tryAdmit(ctx context.Context, info membership.NodeInfo) error {
	id := cmp.Or(info.NewNode().ID, term.plane.Image().NextNode)
	n := &metadata.Node{ID: id, Incarnation: info.Incarnation, Endpoints: info.Endpoints, Key: info.Key}
	a, err := term.admissionOf(n)
	if err != nil {
		return err
	}
	// The certificate only shows that one can be made. It must not leave this node, since the id is not given out yet.
	to := peer.Target{Address: info.Endpoints.Raft, Incarnation: info.Incarnation, Stranger: true}
	err = term.plane.peer.Call(ctx, to, methodMayAdmit, a.OtherNodes, nil)
	if refusal.Is(err, refusal.NodeStateConflict) {
		return refusal.As(err)
	}
	return nil // An earlier release lacks the method, and admit is repeated after a failure that passes.
}

// handleMayAdmit refuses to join these members if this node waits to form a cluster with others.
func (p *Plane) handleMayAdmit(_ context.Context, _ peer.Identity, members []otherNode) (any, error) {
	if p.store.get().State == StateFresh && !p.cfg.Join && !p.joinsByItself() && !p.hasSeedAmong(members) {
		return nil, refusal.New(refusal.NodeStateConflict, p.cfg.Endpoints.Admin,
			"this node was started to form a cluster, not to join one", "start it with --join")
	}
	return nil, nil
}

// admissionOf is what a node is told of its place.
func (term *controllerTerm) admissionOf(n *metadata.Node) (admission, error) {
	im := term.plane.Image()
	a := admission{Cluster: im.Cluster, Node: n.ID, Incarnation: n.Incarnation, Lineage: im.Lineage}
	for _, other := range im.SortedNodes() {
		if other.ID != n.ID && other.Endpoints.Raft != "" {
			a.OtherNodes = append(a.OtherNodes, otherNode{Node: other.ID, Address: other.Endpoints.Raft})
		}
	}
	// While TLS is optional a node may come without a key. It then gets its certificate as the first members did.
	var err error
	if im.Security != nil && len(n.Key) > 0 {
		a.Authorities = im.Security.Authorities
		a.Certificate, err = term.plane.sign(n)
	}
	return a, err
}

// admit tells a node its place.
func (term *controllerTerm) admit(ctx context.Context, n *metadata.Node) error {
	a, err := term.admissionOf(n)
	if err != nil {
		return err
	}
	ctx, cancel := term.plane.withCommitTimeout(ctx, admitTimeout) // The node syncs its identity before it answers.
	defer cancel()
	to := peer.Target{Address: n.Endpoints.Raft, Incarnation: n.Incarnation, Stranger: true}
	err = term.plane.peer.Call(ctx, to, methodAdmit, a, nil)
	if r := refusal.As(err); r != nil {
		return r
	}
	if err != nil {
		return refusal.New(refusal.NodeUnreachable, n.ID, fmt.Sprintf("node %v could not be told its place: %v", n.ID, err), "repeat the request; the controller also goes on trying")
	}
	return nil
}

// handleAdmit takes the place that the controller gives to this node.
func (p *Plane) handleAdmit(ctx context.Context, from peer.Identity, a admission) (any, error) {
	if err := p.speaksFor(from, a.Cluster); err != nil {
		return nil, err
	}
	id := p.store.get()
	switch {
	case a.Incarnation != id.Incarnation:
		return nil, refusal.New(refusal.WrongIncarnation, a.Node.String(), fmt.Sprintf("this node has incarnation %s, not %s", id.Incarnation, a.Incarnation), "add it again")
	case id.State == StateRemoved:
		return nil, removedRefusal(id)
	case id.State != StateFresh && (id.Cluster != a.Cluster || id.Node != a.Node):
		return nil, refusal.New(refusal.NodeInOtherCluster, id.Node.String(), fmt.Sprintf("this is node %v of cluster %s", id.Node, id.Cluster), "check the address, or "+refusal.JoinAnew)
	}
	if _, err := p.handleMayAdmit(ctx, from, a.OtherNodes); err != nil {
		return nil, err
	}
	if !a.Lineage.Valid() {
		return nil, refusal.New(refusal.InvalidArgument, "lineage", fmt.Sprintf("lineage %q is none", a.Lineage), "run the same build on every node")
	}
	if id.State == StateFresh {
		if err := p.install(a.Certificate, a.Authorities); err != nil {
			return nil, err
		}
		isPlaced := false
		err := p.store.update(func(i *identity) {
			isPlaced = i.State != StateFresh // The intent of its seed nodes may have come meanwhile.
			if !isPlaced {
				i.Cluster, i.Node, i.State, i.OtherNodes, i.Lineage = a.Cluster, a.Node, StateMember, a.OtherNodes, a.Lineage
			}
		})
		if err != nil {
			return nil, err
		}
		if isPlaced {
			return p.handleAdmit(ctx, from, a)
		}
		p.log.Info("node was admitted", "node", a.Node)
		p.identify(0)
	}
	p.enterSoon()
	return nil, nil
}

func removedRefusal(id identity) error {
	return refusal.New(refusal.NodeRemoved, id.Node.String(), fmt.Sprintf("node %v was removed from cluster %s", id.Node, id.Cluster), refusal.JoinAnew)
}

// makeLearner adds a node to the quorum unless it is there.
func (term *controllerTerm) makeLearner(ctx context.Context, n *metadata.Node) error {
	return term.change(ctx, func(m quorum.Members) (func() error, error) {
		if _, ok := m.Get(n.ID); ok {
			return nil, nil
		}
		return func() error {
			return term.quorum.AddLearner(ctx, quorum.Member{Node: n.ID, Incarnation: n.Incarnation, Address: n.Endpoints.Raft}, m.Index)
		}, nil
	})
}
