package dataplane

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/internal/sleep"
)

const (
	// methodStore is the peer call that asks whether a node reaches the store now.
	methodStore = "data.store"
	// The store is asked every probeInterval, and every probeAgain while it fails.
	probeInterval = 5 * time.Second
	probeAgain    = 500 * time.Millisecond
	probeTimeout  = 10 * time.Second
	// firstProbeWait bounds how long a new node is not ready for a store that does not answer.
	firstProbeWait = 2 * time.Second
)

// reaching is what reachLoop remembers.
type reaching struct {
	location string
	close    func()
	// claim is the token of a marker that this node has written, until the controller has decided on it.
	claim string
	// isJudged: the node's first outcome is known.
	isJudged bool
	probedAt time.Time
	problem  string
}

// reachLoop opens the store, enters it into the metadata, and finds out when it works again.
func (p *Plane) reachLoop() {
	r := reaching{close: func() {}}
	defer func() { r.close() }()
	timer := time.AfterFunc(firstProbeWait, func() { p.tier.isTried.Store(true) })
	defer timer.Stop()
	for {
		if p.reach(&r); sleep.For(p.ctx, tickInterval) != nil {
			return
		}
	}
}

func (p *Plane) reach(r *reaching) {
	im := p.control.Image()
	self, _ := p.control.Self()
	isKnown := im.Tier != nil && model.HasNode(im.Tier.Nodes, self)
	pause := probeAgain
	if isKnown && p.reachedStore() != nil {
		pause = probeInterval
	}
	if isKnown || im.Level < metadata.Level3 {
		p.tier.isTried.Store(true)
	}
	if time.Since(r.probedAt) < pause && r.isJudged {
		return
	}
	ctx, cancel := context.WithTimeout(p.ctx, probeTimeout)
	defer cancel()
	err := p.probe(ctx, im, r)
	r.probedAt = time.Now()
	if p.ctx.Err() != nil || errors.Is(err, errUndecided) {
		return
	}
	if !r.isJudged && !isKnown && err != nil && p.isOwnFault(im, err) {
		p.cfg.Remote.OnRefused(fmt.Errorf("remote store %s: %w; %s", r.location, err, tier.Advice(err)))
		r.isJudged = true
		return
	}
	r.isJudged = true
	p.tier.isTried.Store(true)
	p.noteStore(r, err)
}

// errUndecided means that the controller has not said yet which store is the cluster's.
var errUndecided = errors.New("the store is not in the metadata yet")

func (p *Plane) probe(ctx context.Context, im *metadata.Image, r *reaching) error {
	s, err := p.openStore(im, r)
	if err != nil {
		return err
	}
	if err := im.Needs(metadata.Level3, "tiered storage"); err != nil {
		return err
	}
	self, _ := p.control.Self()
	entry := &metadata.ReachStore{Node: self, Location: r.location}
	if im.Tier != nil {
		entry.Token, err = im.Tier.Token, s.Reach(ctx, im.Cluster, im.Tier.Token)
		if err == nil && r.claim != "" && (r.claim == entry.Token || s.Disclaim(ctx, im.Cluster, r.claim) == nil) {
			r.claim = ""
		}
		// A store that holds nothing gives way to the one that a broker is started with.
		mayReplace := !r.isJudged && !im.Tier.IsUsed() && r.location != im.Tier.Location && errors.Is(err, tier.ErrOtherStore)
		if !mayReplace && (err != nil || model.HasNode(im.Tier.Nodes, self)) {
			return err
		}
		if mayReplace {
			entry.Replaces = im.Tier.Token
		}
	}
	if im.Tier == nil || entry.Replaces != "" {
		if r.claim == "" {
			if entry.Token, err = s.Claim(ctx, im.Cluster); err != nil {
				return err
			}
			r.claim = entry.Token
		}
		entry.Token = r.claim
	}
	if _, err := p.control.Propose(ctx, entry); err == nil {
		p.awaitImages(ctx, probeAgain, 1, func(int) bool { return p.control.Image().Tier == im.Tier })
	}
	return errUndecided
}

// openStore returns the store at the location that counts for this node.
func (p *Plane) openStore(im *metadata.Image, r *reaching) (*tier.Store, error) {
	location := p.cfg.Remote.Location
	if im.Tier != nil {
		location = cmp.Or(location, im.Tier.Location)
	}
	if s := p.tier.store.Load(); s != nil && location == r.location {
		return s, nil
	}
	p.tier.store.Store(nil)
	r.close()
	r.location, r.close = location, func() {}
	objects, err := p.cfg.Remote.Open(location)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(p.ctx)
	s := tier.Open(ctx, tier.Config{
		Objects: objects, Location: location, ChunkBytes: p.cfg.Remote.ChunkBytes, Memory: p.cfg.Remote.Memory,
		OnRequest: func(op tier.Operation, bytes int, err error) { p.metrics.CountRemote(string(op), bytes, err) },
	})
	r.close = func() { cancel(); s.Close() }
	p.tier.store.Store(s)
	return s, nil
}

// isOwnFault reports that a starting node has to be refused for an error of the store. An outage must not keep a
// cluster from growing, so the nodes that have reached the store are asked whether they still do.
func (p *Plane) isOwnFault(im *metadata.Image, err error) bool {
	isMeant := p.cfg.Remote.Location != "" || im.Tier.IsUsed() && !p.tier.isLate.Load()
	if !isMeant || !tier.IsPermanent(err) {
		return false
	}
	if !im.Tier.IsUsed() {
		return true
	}
	for _, id := range im.Tier.Nodes {
		var reaches bool
		if im.Unfenced(id) && p.call(p.ctx, id, methodStore, struct{}{}, &reaches) == nil {
			return reaches
		}
	}
	return false
}

func (p *Plane) answerStore(ctx context.Context, _ peer.Identity, _ json.RawMessage) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, firstProbeWait/2)
	defer cancel()
	s, im := p.tier.store.Load(), p.control.Image()
	return s != nil && im.Tier != nil && s.Reach(ctx, im.Cluster, im.Tier.Token) == nil, nil
}

// noteStore logs that the store fails, or works again.
func (p *Plane) noteStore(r *reaching, err error) {
	p.metrics.SetRemoteUp(err == nil)
	switch {
	case err != nil && r.problem == "":
		r.problem = err.Error()
		advice := tier.Advice(err)
		if refusal.As(err) != nil {
			advice = ""
		}
		p.log(telemetry.StoreFailed{Location: r.location, Err: err, Advice: advice})
	case err == nil && r.problem != "":
		r.problem = ""
		p.log(telemetry.StoreRecovered{Location: r.location})
	}
}

// AwaitsStore reports that a new node has yet to find out whether it can use the remote store.
func (p *Plane) AwaitsStore() bool { return !p.tier.isTried.Load() && !p.tier.isLate.Load() }

// StoreStatus says how the remote store answers this node. False: there is none.
func (p *Plane) StoreStatus() (tier.Status, bool) {
	im, s := p.control.Image(), p.tier.store.Load()
	switch {
	case s != nil && im.Level < metadata.Level3:
		return tier.Status{
			Location: p.cfg.Remote.Location, Problem: "tiered storage needs format level 3", IsPermanent: true,
			Advice: "run this build on every broker, then `cluster upgrade finalize`",
		}, true
	case s != nil:
		return s.Status(), true
	case im.Tier != nil:
		return tier.Status{Location: im.Tier.Location, Problem: "the broker has not opened it", Advice: "see its log"}, true
	}
	return tier.Status{}, false
}

// DamagedInStore lists the partitions led here of which an object was found missing or damaged.
func (p *Plane) DamagedInStore() []model.Partition {
	var out []model.Partition
	for _, l := range p.snapshot() {
		if l.tier.damagedAt.Load() != 0 && l.leads.Load() {
			out = append(out, l.id)
		}
	}
	return out
}

// checksMax is how often a partition is checked while its head changes, which deletes what the one before has listed.
const checksMax = 3

// CheckStored compares the store with a partition's head, on any node. An error means that it could not find out.
func (p *Plane) CheckStored(ctx context.Context, id model.Partition, from model.Offset, bytesMax int64, isDeep bool) (tier.Checked, error) {
	check := tier.Check{From: from, IsDeep: isDeep, BytesMax: bytesMax}
	l := p.local(id)
	for range checksMax {
		place, s := placeOf(p.control.Image(), id), p.tier.store.Load()
		if place.Head == nil {
			return tier.Checked{From: from, To: from}, nil
		}
		if s == nil || place.Head.Unsure {
			break
		}
		if l != nil {
			check.Log, check.Committed = l.committed()
		}
		checked, err := s.Check(ctx, place, check)
		if err != nil || len(checked.Faults) == 0 {
			return checked, err
		}
		if head := p.control.Image().Head(id); head != nil && *head == *place.Head {
			if l != nil {
				l.noteDamage(checked.Faults[0].From, errors.New(checked.Faults[0].Message))
			}
			return checked, nil
		}
	}
	return tier.Checked{}, errStore(id, errors.New("what it has of the partition is not known now"))
}
