package remote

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
	"github.com/ister-mq/ister/internal/leaf/sleep"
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
	// proven is as in Manager.
	proven   string
	probedAt time.Time
	problem  string
}

// reachLoop opens the store, enters it into the metadata, and finds out when it works again.
func (nt *Manager) reachLoop() {
	r := reaching{close: func() {}}
	defer func() { r.close() }()
	timer := time.AfterFunc(firstProbeWait, func() { nt.isTried.Store(true) })
	defer timer.Stop()
	for {
		nt.reach(&r)
		if sleep.For(nt.ctx, tickInterval) != nil {
			return
		}
	}
}

func (nt *Manager) reach(r *reaching) {
	im := nt.control.Image()
	self, _ := nt.control.Self()
	isKnown := im.Tier != nil && model.HasNode(im.Tier.Nodes, self)
	pause := probeAgain
	if s := nt.Reached(); isKnown && s != nil && s.Status().IsReached {
		pause = probeInterval
	}
	isJudged := nt.isJudged.Load()
	if time.Since(r.probedAt) < pause && isJudged {
		return
	}
	ctx, cancel := context.WithTimeout(nt.ctx, probeTimeout)
	defer cancel()
	err := nt.probe(ctx, im, r)
	r.probedAt = time.Now()
	if nt.ctx.Err() != nil || errors.Is(err, errUndecided) {
		return
	}
	if !isJudged && !isKnown && err != nil && nt.isOwnFault(im, err) {
		nt.cfg.OnRefused(fmt.Errorf("remote store %s: %w; %s", r.location, err, tier.Advice(err)))
		nt.isJudged.Store(true)
		return
	}
	nt.isJudged.Store(true)
	nt.isTried.Store(true)
	if s := nt.store.Load(); err == nil && s != nil {
		err = s.Trouble()
	}
	nt.noteStore(r, err)
}

// errUndecided means that the controller has not said yet which store is the cluster's.
var errUndecided = errors.New("the store is not in the metadata yet")

func (nt *Manager) probe(ctx context.Context, im *metadata.Image, r *reaching) error {
	s, err := nt.openStore(im, r)
	if err != nil {
		return err
	}
	self, _ := nt.control.Self()
	entry := &metadata.ReachStore{Node: self, Location: r.location}
	if im.Tier != nil {
		entry.Token, err = im.Tier.Token, nt.reachKnown(ctx, im, r, s)
		// A store that no topic uses gives way to the one that a broker is started with. If deleted topics have objects
		// in it, then only once no broker reaches it.
		mayReplace := im.Tier.Topics.Len() == 0 && r.location != im.Tier.Location && errors.Is(err, tier.ErrOtherStore) &&
			(!nt.isJudged.Load() && !im.Tier.IsUsed() || nt.othersReach(im) == unreached)
		if !mayReplace && (err != nil || model.HasNode(im.Tier.Nodes, self)) {
			return err
		}
		if mayReplace {
			entry.Replaces = im.Tier.Token
		}
	}
	if im.Tier == nil || entry.Replaces != "" {
		if r.claim == "" {
			if r.claim, err = nt.claim(ctx, im, s); err != nil {
				return err
			}
		}
		entry.Token = r.claim
	}
	return nt.enter(ctx, im, entry)
}

// reachKnown makes sure that a store is the one which the metadata has.
func (nt *Manager) reachKnown(ctx context.Context, im *metadata.Image, r *reaching, s *tier.Store) error {
	isSure := r.location == im.Tier.Location || r.proven == im.Tier.Token
	if !isSure && s.Token() != im.Tier.Token {
		s.Distrust(errUnproven)
	}
	err := s.Reach(ctx, im.Cluster, im.Tier.Token)
	if s.Token() != im.Tier.Token || errors.Is(err, tier.ErrOtherStore) {
		s.Distrust(nil) // The store has a better reason, and is not used.
		return err
	}
	if !isSure {
		doubt := nt.prove(ctx, im, r, s)
		if errors.Is(doubt, errUndecided) {
			return doubt
		}
		s.Distrust(doubt)
		s.Recheck(ctx)
		return cmp.Or(doubt, err)
	}
	s.Distrust(nil)
	if err == nil && r.claim != "" && (r.claim == im.Tier.Token || s.Disclaim(ctx, im.Cluster, r.claim) == nil) {
		r.claim = ""
	}
	s.Recheck(ctx)
	return err
}

// claim writes a marker, and returns its token. The token is empty after an error.
func (nt *Manager) claim(ctx context.Context, im *metadata.Image, s *tier.Store) (string, error) {
	token, err := s.Claim(ctx, im.Cluster)
	if err != nil {
		return "", err
	}
	return token, nil
}

// enter proposes what this node has found, and returns errUndecided: the next probe goes by the image.
func (nt *Manager) enter(ctx context.Context, im *metadata.Image, entry *metadata.ReachStore) error {
	if _, err := nt.control.Propose(ctx, entry); err == nil {
		nt.host.AwaitImages(ctx, probeAgain, 1, func(int) bool { return nt.control.Image().Tier == im.Tier })
	}
	return errUndecided
}

// storeLocation returns this node's own location, or else the cluster's. It returns "" if there is neither.
func (nt *Manager) storeLocation(im *metadata.Image) string {
	if im.Tier == nil {
		return nt.cfg.Location
	}
	return cmp.Or(nt.cfg.Location, im.Tier.Location)
}

// openStore returns the store at storeLocation. It opens a new one if the location has changed.
func (nt *Manager) openStore(im *metadata.Image, r *reaching) (*tier.Store, error) {
	location := nt.storeLocation(im)
	if s := nt.store.Load(); s != nil && location == r.location {
		return s, nil
	}
	nt.store.Store(nil)
	r.close()
	r.location, r.close = location, func() {}
	r.claim, r.proven = "", ""
	s, closeStore, err := nt.newStore(location)
	if err == nil {
		r.close = closeStore
		nt.store.Store(s)
	}
	return s, err
}

func (nt *Manager) newStore(location string) (_ *tier.Store, closeStore func(), _ error) {
	objects, err := nt.cfg.Open(location)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(nt.ctx)
	s := tier.Open(ctx, tier.Config{
		Objects: objects, Location: location, ChunkBytes: nt.cfg.ChunkBytes, Memory: nt.cfg.Memory,
		OnRequest: func(op tier.Operation, bytes int, err error) { nt.host.Metrics.CountRemote(string(op), bytes, err) },
	})
	return s, func() { cancel(); s.Close() }, nil
}

// isOwnFault reports that a starting node has to be refused for an error of the store. An outage must not keep a
// cluster from growing, so the nodes that have reached the store are asked whether they still do.
func (nt *Manager) isOwnFault(im *metadata.Image, err error) bool {
	isMeant := nt.cfg.Location != "" || im.Tier.IsUsed() && !nt.isLate.Load()
	if !isMeant || !tier.IsPermanent(err) {
		return false
	}
	return !im.Tier.IsUsed() || nt.othersReach(im) == reached
}

// reachability is whether nodes can use the cluster's store at this moment. Of several, the greatest counts.
type reachability uint8

const (
	unreached reachability = iota
	// undecided is that of a node which has had no answer of the store yet, or gives none itself.
	undecided
	reached
)

func (nt *Manager) answerStore(ctx context.Context, _ peer.Identity, _ json.RawMessage) (any, error) {
	own := nt.reachesNow(ctx)
	if own == undecided {
		return nil, ErrNotOpen
	}
	return own == reached, nil
}

// reachesNow finds out whether this node can use the cluster's store.
func (nt *Manager) reachesNow(ctx context.Context) reachability {
	ctx, cancel := context.WithTimeout(ctx, firstProbeWait/2)
	defer cancel()
	otherwise := undecided
	if nt.isJudged.Load() {
		otherwise = unreached
	}
	s, im := nt.store.Load(), nt.control.Image()
	if s == nil || im.Tier == nil {
		return otherwise
	}
	mayBeCopy := s.Status().Location != im.Tier.Location && nt.Reached() == nil
	if mayBeCopy || s.Reach(ctx, im.Cluster, im.Tier.Token) != nil {
		return otherwise
	}
	return reached
}

// othersReach asks the running nodes that have reached the cluster's store whether they still do.
func (nt *Manager) othersReach(im *metadata.Image) reachability {
	self, _ := nt.control.Self()
	out := unreached
	for _, id := range model.WithoutNode(im.Tier.Nodes, self) {
		var reaches bool
		switch {
		case !im.Unfenced(id):
		case nt.host.Call(nt.ctx, id, methodStore, struct{}{}, &reaches) != nil:
			out = undecided
		case reaches:
			return reached
		}
	}
	return out
}

// noteStore logs that the store fails, or works again.
func (nt *Manager) noteStore(r *reaching, err error) {
	nt.host.Metrics.SetRemoteUp(err == nil)
	switch {
	case err != nil && r.problem == "":
		r.problem = err.Error()
		advice := tier.Advice(err)
		if refusal.As(err) != nil {
			advice = ""
		}
		nt.host.Log(telemetry.StoreFailed{Location: r.location, Err: err, Advice: advice})
	case err == nil && r.problem != "":
		r.problem = ""
		nt.host.Log(telemetry.StoreRecovered{Location: r.location})
	}
}

// AwaitsStore reports that a new node has yet to find out whether it can use the remote store.
func (nt *Manager) AwaitsStore() bool {
	return !nt.isTried.Load() && !nt.isLate.Load() && nt.SeeksStore()
}

// SeeksStore reports that this node or its cluster has a store, and that the metadata does not say that the node has
// reached it.
func (nt *Manager) SeeksStore() bool {
	im := nt.control.Image()
	if im.Tier == nil {
		return nt.cfg.Location != "" && im.IsServed()
	}
	self, _ := nt.control.Self()
	return !model.HasNode(im.Tier.Nodes, self)
}

// StoreStatus says how the remote store answers this node. It returns false if there is no store.
func (nt *Manager) StoreStatus() (tier.Status, bool) {
	im, s := nt.control.Image(), nt.store.Load()
	switch {
	case s != nil:
		status := s.Status()
		if !status.IsReached && status.IsPermanent && im.Tier != nil && status.Location != im.Tier.Location {
			status.Advice += "; the cluster's store is " + im.Tier.Location
		}
		return status, true
	}
	status := tier.Status{Location: nt.storeLocation(im)}
	if nt.isJudged.Load() {
		status.Problem, status.Advice = "the broker has not opened it", "see its log"
	}
	return status, status.Location != ""
}
