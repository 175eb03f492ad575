package controlplane

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/keyring"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/cleartext"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// How a node joins by itself. It asks the seed nodes in turn to be let in, and shows a join token. Any
// member sends the request on to the controller, which reads who the node is, admits it like one that a
// person adds, and gives it the goal to serve (see pursue.go). Until then the node has written nothing,
// and asks again; the controller knows it by its incarnation.

const (
	methodJoin = "join"

	joinPause   = 200 * time.Millisecond
	joinTimeout = 5 * time.Second
	joinWords   = 5 * time.Second // between log lines about why it is not in yet
)

// joinRequest asks to be let in. Token is that of the file; its secret stays on the way to the first
// member, which sends on the hash.
type joinRequest struct {
	Token string              `json:"token,omitempty"`
	Proof *metadata.JoinProof `json:"proof,omitempty"`
	Info  membership.NodeInfo `json:"info"`
}

var verbJoin = verb[joinRequest, membership.NodeInfo]{
	name:       "join-node",
	repeatable: always[joinRequest],
	run: func(term *controllerTerm, ctx context.Context, r joinRequest) (membership.NodeInfo, error) {
		return term.admitCandidate(ctx, r.Info, r.Proof)
	},
}

// join asks to be let in until the node has its place.
func (p *Plane) join(ctx context.Context) {
	var said time.Time
	for p.store.get().State == StateFresh {
		err := p.askToJoin(ctx)
		if ctx.Err() != nil {
			return
		}
		if r := refusal.As(err); r != nil && r.Reason == refusal.LevelUnreadable {
			p.end(unreadableError(r))
			return
		}
		if err != nil {
			why := err.Error()
			p.waits.Store(&why)
			if time.Since(said) > joinWords {
				said = time.Now()
				p.log.Info("node was not let in yet", "reason", why)
			}
		}
		if sleep.For(ctx, joinPause) != nil {
			return
		}
	}
	p.waits.Store(nil)
}

// askToJoin asks one seed node after the other. The token is read anew each time, since it may be
// replaced while the node waits.
func (p *Plane) askToJoin(ctx context.Context) error {
	token, err := readToken(p.cfg.JoinTokenFile)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	last := fmt.Errorf("no seed node answers at %s", strings.Join(p.cfg.SeedNodes, ", "))
	for _, address := range p.seedAddresses(ctx) {
		if err := p.checkCleartext(token, address); err != nil {
			last = err
			continue
		}
		err := p.peer.Call(ctx, peer.Target{Address: address}, methodJoin, joinRequest{Token: token, Info: p.Info()}, nil)
		if err == nil {
			return nil
		}
		if r := refusal.As(err); r != nil && r.Reason != refusal.NodeNotReady {
			return err // of the cluster, and the others would say the same
		}
		last = fmt.Errorf("ask %s: %w", address, err)
	}
	return last
}

// checkCleartext keeps a node without TLS from sending its token to another machine by mistake. Only --insecure lets
// such a node have a raft address beyond loopback, so that address is its consent. A token that names a CA is of a
// cluster with TLS, to which that consent does not extend.
func (p *Plane) checkCleartext(token, seed string) error {
	switch {
	case p.cfg.Keyring != nil && p.cfg.Keyring.Mode() != keyring.Plain:
		return nil
	case metadata.AuthorityOf(token) != "":
		return cleartext.Check(seed, "the join token is of a cluster with TLS: start this broker with --secure")
	case cleartext.IsLocal(p.cfg.Endpoints.Raft):
		return cleartext.Check(seed, "give this broker a --raft-addr that the cluster reaches, and --secure or --insecure")
	}
	return nil
}

func readToken(name string) (string, error) {
	token, err := userinput.ReadToken(name)
	if err != nil {
		return "", fmt.Errorf("read the join token: %w", err)
	}
	return token, nil
}

// seedAddresses are those of the seed nodes. A name may stand for many nodes, as that of a headless service.
func (p *Plane) seedAddresses(ctx context.Context) []string {
	var out []string
	for _, seed := range p.cfg.SeedNodes {
		host, port, err := net.SplitHostPort(seed)
		found := []string{host}
		if err == nil && net.ParseIP(host) == nil {
			if all, err := net.DefaultResolver.LookupHost(ctx, host); err == nil {
				found = all
			}
		}
		for _, one := range found {
			if address := net.JoinHostPort(one, port); address != p.cfg.Endpoints.Raft && !slices.Contains(out, address) {
				out = append(out, address)
			}
		}
	}
	return out
}

// handleJoin sends a request to be let in on to the controller.
func (p *Plane) handleJoin(ctx context.Context, _ peer.Identity, r joinRequest) (any, error) {
	if id := p.store.get(); id.State != StateMember || p.epoch.Load() == 0 {
		return nil, refusal.New(refusal.NodeNotReady, p.cfg.Endpoints.Raft, "this node is not in a cluster yet", "ask another one, or wait")
	}
	proof, err := metadata.ProofOf(r.Token)
	if err != nil {
		return nil, err
	}
	r.Token, r.Proof = "", proof
	return ask(p, ctx, verbJoin, r)
}

// votersNow is how many voters the controller keeps when it is first left to it.
func votersNow(m quorum.Members) int {
	n := xslices.Count(m.All, func(one quorum.Member) bool { return one.Voter })
	return metadata.VotersKept(n)
}
