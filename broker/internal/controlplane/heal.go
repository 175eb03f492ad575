package controlplane

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	methodOfferSnapshot = "metadata-snapshot"
	methodReadSnapshot  = "metadata-snapshot-part"

	// snapshotPartBytes fits a control call, also in base64.
	snapshotPartBytes = peer.ControlSizeMax / 4
	// catchUpTimeout bounds the wait for this node's log to reach a fetched snapshot.
	catchUpTimeout = 10 * time.Second
	// The pause between attempts to heal doubles from healPauseMin to healPauseMax.
	healPauseMin = 100 * time.Millisecond
	healPauseMax = 5 * time.Second
)

// Replicas is the data plane, as a forked node needs it. Both calls may be repeated.
type Replicas interface {
	// Suspend closes all replicas until the node has registered again.
	Suspend(ctx context.Context) error
	// KeepForked sets aside, durably, the replicas whose records the majority's metadata would give up.
	KeepForked(ctx context.Context, majority *metadata.Image) error
}

var errQuorumNotOpen = errors.New("the metadata quorum is not open on this node yet")

// snapshotPart asks for an offered snapshot from a byte on.
type snapshotPart struct {
	Offer  quorum.SnapshotOffer `json:"offer"`
	Offset int64                `json:"offset"`
}

// handleForks sets the control methods by which members compare and heal.
func (p *Plane) handleForks() {
	p.peer.Handle(methodDigest, peer.MembersOnly, peer.Decoded(p.handleDigest))
	p.peer.Handle(methodOfferSnapshot, peer.MembersOnly, peer.Decoded(p.handleOfferSnapshot))
	p.peer.Handle(methodReadSnapshot, peer.MembersOnly, peer.Decoded(p.handleReadSnapshot))
}

func (p *Plane) handleOfferSnapshot(ctx context.Context, _ peer.Identity, least model.Index) (any, error) {
	q := p.quorum.Load()
	if q == nil {
		return nil, errQuorumNotOpen
	}
	return q.OfferSnapshot(ctx, least)
}

func (p *Plane) handleReadSnapshot(_ context.Context, _ peer.Identity, part snapshotPart) (any, error) {
	q := p.quorum.Load()
	if q == nil {
		return nil, errQuorumNotOpen
	}
	return q.ReadSnapshot(part.Offer, part.Offset, snapshotPartBytes)
}

// heal returns when this node has the majority's metadata, or ends.
func (p *Plane) heal(ctx context.Context) {
	self := p.store.get().Node
	for pause := healPauseMin; p.ended.Load() == nil; pause = min(2*pause, healPauseMax) {
		err := p.healOnce(ctx)
		if err == nil {
			p.fork.hasHealed.Store(true)
			p.fork.obstacle.Store(nil)
			p.fork.isForked.Store(false)
			p.log.Warn("forked metadata was replaced by that of the majority", "node", self,
				"revision", p.Image().Revision)
			return
		}
		why := err.Error()
		if before := p.fork.obstacle.Swap(&why); ctx.Err() == nil && (before == nil || *before != why) {
			p.log.Warn("forked metadata was not replaced yet", "node", self, "reason", why)
		}
		if sleep.For(ctx, pause) != nil {
			return
		}
	}
}

// healOnce goes through all steps. The mark in the identity file is written first and removed last, so a node that is
// killed in between serves nothing at its next start, and begins again.
func (p *Plane) healOnce(ctx context.Context) error {
	// The replicas are closed even if the disk does not take the mark.
	err := p.markForked(true)
	if p.cfg.Replicas != nil {
		err = errors.Join(err, p.cfg.Replicas.Suspend(ctx))
	}
	if err != nil {
		return err
	}
	// The snapshot is chosen only now, so that it is no older than any image on which the replicas have acted.
	adoption, majority, err := p.fetchMajority(ctx)
	if err != nil {
		return err
	}
	if p.cfg.Replicas != nil {
		if err := p.cfg.Replicas.KeepForked(ctx, majority); err != nil {
			return err
		}
	}
	if err := p.adoptSnapshot(adoption, majority); err != nil {
		return fmt.Errorf("store the majority's snapshot: %w", err)
	}
	return p.markForked(false)
}

func (p *Plane) markForked(is bool) error {
	if p.store.get().Forked == is {
		return nil
	}
	return p.store.update(func(i *identity) { i.Forked = is })
}

// fetchMajority gets a snapshot from one of the majority. After a crash in healOnce, this node may be among them.
func (p *Plane) fetchMajority(ctx context.Context) (quorum.Adoption, *metadata.Image, error) {
	a := p.compareWithVoters(ctx, p.appliedIndex())
	if _, hasMajority := a.Majority(); !hasMajority {
		err := fmt.Errorf("no majority of the voters %v answers with the same metadata: start all of them", a.Voters)
		return quorum.Adoption{}, nil, err
	}
	agreeing, _ := a.Sides()
	var failures error
	for _, node := range agreeing {
		var im *metadata.Image
		adoption, err := p.fetchSnapshot(ctx, node, a.Index)
		if err == nil {
			im, err = p.confirmSnapshot(ctx, adoption)
		}
		if err == nil {
			return adoption, im, nil
		}
		failures = errors.Join(failures, fmt.Errorf("get the snapshot of node %v: %w", node, err))
	}
	return quorum.Adoption{}, nil, failures
}

func (p *Plane) fetchSnapshot(
	ctx context.Context, from model.NodeID, least model.Index,
) (a quorum.Adoption, err error) {
	if from == p.store.get().Node {
		q := p.quorum.Load()
		if a.Offer, err = q.OfferSnapshot(ctx, least); err == nil {
			a.Content, err = q.ReadSnapshot(a.Offer, 0, a.Offer.Bytes())
		}
		return a, err
	}
	if err := p.query(ctx, from, methodOfferSnapshot, least, &a.Offer); err != nil {
		return a, err
	}
	var parts [][]byte
	for offset := int64(0); offset < a.Offer.Bytes(); {
		var part []byte
		if err := p.query(ctx, from, methodReadSnapshot, snapshotPart{a.Offer, offset}, &part); err != nil {
			return a, err
		}
		if len(part) == 0 {
			return a, fmt.Errorf("it ends after %d of %d bytes", offset, a.Offer.Bytes())
		}
		parts = append(parts, part)
		offset += int64(len(part))
	}
	a.Content = slices.Concat(parts...)
	return a, nil
}

// confirmSnapshot holds what has arrived against the majority's digest.
func (p *Plane) confirmSnapshot(ctx context.Context, a quorum.Adoption) (*metadata.Image, error) {
	index := a.Offer.Index()
	majority, hasMajority := p.compareWithVoters(ctx, index).Majority()
	im, err := metadata.DecodeImage(a.Content)
	if err != nil {
		return nil, err
	}
	if digest := im.Digest(); !hasMajority || digest != majority {
		return nil, fmt.Errorf("no majority of the voters confirms its digest %v at index %d", digest, index)
	}
	if err := p.awaitIndex(ctx, index, catchUpTimeout); err != nil {
		return nil, fmt.Errorf("this node is behind: %w", err)
	}
	return im, nil
}

// adoptSnapshot closes the quorum, replaces its state, and opens it again, which restores the snapshot.
func (p *Plane) adoptSnapshot(a quorum.Adoption, majority *metadata.Image) error {
	p.opening <- struct{}{}
	defer func() { <-p.opening }()
	if majority.Lineage != p.store.get().Lineage {
		return errors.New("the cluster was recovered meanwhile")
	}
	a.Dir = p.quorumDir(majority.Lineage)
	a.OpenStore = p.cfg.OpenStore
	a.Logger = p.log
	if err := p.replaceQuorum(majority.Lineage, func() error { return quorum.Adopt(a) }); err != nil {
		return err
	}
	// What was read from the disk at the start is forked too, and may have a later revision than the majority.
	reach := p.atStart.Load().reach
	p.atStart.Store(&diskState{
		nodes: majority.Nodes, revision: majority.Revision, access: majority.Access, reach: reach,
	})
	return nil
}
