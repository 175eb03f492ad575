package dataplane

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/parallel"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// A backup holds compaction, and each pass asks whether it may begin. The controller answers that. Without one, the
// partition's leader does, so a hold counts only once every leader of its topics knows it. A hold that begins without
// a controller is in the leaders' memory alone. See docs/decisions/0019.

// The peer calls for it.
const (
	methodPermit = "data.permit"
	methodHold   = "data.hold"
)

var (
	errCompactionHeld = errors.New("a backup holds compaction")
	errHoldsUnknown   = errors.New("neither the controller nor the leader said whether a backup holds compaction")
)

// permitCompaction does not go by this node's image, which may lag behind its logs. A hold that begins after the answer
// need not stop the pass: the pass goes only by records that were committed before the question, and all of those lie
// before the moment of that backup.
func (p *Plane) permitCompaction(l *local) error {
	if t := p.control.Image().Topics.Get(l.id.Topic); t != nil && t.Name.IsInternal() {
		return nil // No backup copies it.
	}
	isHeld, err := p.isHeld(l)
	switch {
	case err != nil:
		return cmp.Or(p.ctx.Err(), fmt.Errorf("%w: %w", errHoldsUnknown, err))
	case isHeld:
		return errCompactionHeld
	}
	return nil
}

func (p *Plane) isHeld(l *local) (isHeld bool, err error) {
	if p.holds.cover(l.id.Topic) {
		return true, nil
	}
	if p.control.LeaseValid() {
		if result, err := p.control.Propose(p.ctx, &metadata.BeginCompaction{Topic: l.id.Topic}); err == nil {
			return result.(*metadata.HoldResult).ID != "", nil
		}
	}
	l.mu.Lock()
	leader, question := l.replica.Leader(), leaderQuestion{l.id, l.replica.LeaderEpoch()}
	l.mu.Unlock()
	if self, _ := p.control.Self(); leader == self {
		return p.isHeldAtLeader(question)
	}
	err = p.call(p.ctx, leader, methodPermit, question, &isHeld)
	return isHeld, err
}

func (p *Plane) answerPermit(_ context.Context, _ peer.Identity, request json.RawMessage) (any, error) {
	var question leaderQuestion
	if err := json.Unmarshal(request, &question); err != nil {
		return nil, err
	}
	return p.isHeldAtLeader(question)
}

// isHeldAtLeader answers in place of the controller. A hold in the image counts however old it is, since this node may
// have missed its renewals. A leader that was replaced unawares may answer: its epoch has no record from after the
// moment of a backup that began later.
func (p *Plane) isHeldAtLeader(q leaderQuestion) (bool, error) {
	l, im := p.local(q.Partition), p.control.Image()
	if l == nil {
		return false, errNotLeading(q.Partition)
	}
	l.mu.Lock()
	err := l.serving(q.LeaderEpoch)
	l.mu.Unlock()
	if err != nil {
		return false, err
	}
	return im.HoldsCompaction(q.Partition.Topic) || p.holds.cover(q.Partition.Topic), nil
}

// holdRequest tells a leader of a hold. Its answer is whether the hold is in force there.
type holdRequest struct {
	Step   holdStep        `json:"step"`
	ID     string          `json:"id"`
	Topics []model.TopicID `json:"topics,omitempty"`
}

type holdStep string

const (
	holdConfirm holdStep = "confirm" // that a hold of the controller is in the image
	// The other steps are those of a hold in memory.
	holdBegin   holdStep = "begin"
	holdRenew   holdStep = "renew"
	holdRelease holdStep = "release"
)

func (p *Plane) answerHold(_ context.Context, _ peer.Identity, body json.RawMessage) (any, error) {
	var request holdRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, err
	}
	return p.holdHere(request), nil
}

func (p *Plane) holdHere(r holdRequest) bool {
	if r.Step == holdConfirm {
		return p.control.Image().HasCompactionHold(r.ID)
	}
	// Once there is a controller, other nodes may come to lead, and they know nothing of the hold.
	if p.control.LeaseValid() {
		r.Step = holdRelease
	}
	return p.holds.apply(r)
}

// told is what leaders said of a hold.
type told struct {
	holding  []model.NodeID // are those at which it is in force.
	isDenied bool           // reports that it is not in force at one that answered.
	err      error          // is set if one did not answer.
}

// tellLeaders sends a request to some nodes at once.
func (p *Plane) tellLeaders(ctx context.Context, nodes []model.NodeID, r holdRequest) (t told) {
	self, _ := p.control.Self()
	isInForce, errs := make([]bool, len(nodes)), make([]error, len(nodes))
	parallel.Each(len(nodes), len(nodes), func(i int) {
		if nodes[i] == self {
			isInForce[i] = p.holdHere(r)
		} else {
			errs[i] = p.call(ctx, nodes[i], methodHold, r, &isInForce[i])
		}
	})
	for i, id := range nodes {
		switch {
		case errs[i] != nil:
			t.err = errNotHeld(fmt.Sprintf("broker %d did not answer: %v", id, errs[i]))
		case isInForce[i]:
			t.holding = append(t.holding, id)
		default:
			t.isDenied = true
		}
	}
	return t
}

func errNotHeld(why string) error {
	return refusal.New(refusal.NodeNotReady, "compaction", "compaction could not be held: "+why,
		"retry; `ister admin cluster health` shows brokers and partitions that are away")
}

// leadersOf lists the nodes that lead partitions of some topics, and names a partition that has no leader.
func leadersOf(im *metadata.Image, topics []model.TopicID) (nodes []model.NodeID, leaderless string) {
	leaders := map[model.NodeID]bool{}
	for _, id := range topics {
		if t := im.Topics.Get(id); t != nil {
			for _, p := range t.Partitions {
				if p.Leader == model.NoNode {
					leaderless = fmt.Sprintf("partition %d of %s", p.ID.Index, t.Name)
				} else {
					leaders[p.Leader] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(leaders)), leaderless
}

// HoldCompaction begins or renews a hold, as the command describes it, with or without a controller.
func (p *Plane) HoldCompaction(ctx context.Context, c *metadata.HoldCompaction) (*metadata.HoldResult, error) {
	if id, nodes, ok := parseMemoryHold(c.ID); ok {
		t := p.tellLeaders(ctx, nodes, holdRequest{Step: holdRenew, ID: id})
		if t.isDenied || p.control.LeaseValid() {
			return &metadata.HoldResult{}, nil
		}
		return &metadata.HoldResult{ID: c.ID}, t.err
	}
	proposing, cancel := context.WithTimeout(ctx, proposeTimeout)
	result, err := p.control.Propose(proposing, c)
	cancel()
	switch {
	case err != nil && c.ID == "" && ctx.Err() == nil && !p.control.LeaseValid():
		return p.holdInMemory(ctx, c.Topics)
	case err != nil:
		return nil, err
	}
	held := result.(*metadata.HoldResult)
	if c.ID == "" {
		if err := p.awaitLeaders(ctx, held.ID, c.Topics); err != nil {
			_ = p.ReleaseCompaction(ctx, &metadata.ReleaseCompaction{ID: held.ID}) // Otherwise it expires.
			return nil, err
		}
	}
	return held, nil
}

// awaitLeaders returns once the leaders of an image with the hold have confirmed it. Whoever is elected later has the
// hold in its image already. A partition without a leader may still be served by a node that is cut off.
func (p *Plane) awaitLeaders(ctx context.Context, id string, topics []model.TopicID) error {
	ctx, cancel := context.WithTimeout(ctx, 2*callTimeout)
	defer cancel()
	for retry := 0; ; retry++ {
		im := p.control.Image()
		nodes, leaderless := leadersOf(im, topics)
		t := p.tellLeaders(ctx, nodes, holdRequest{Step: holdConfirm, ID: id})
		err := t.err
		switch {
		case err != nil:
		case leaderless != "":
			err = errNotHeld(leaderless + " has no leader")
		case t.isDenied || !im.HasCompactionHold(id):
			err = errNotHeld("not every leader has heard of it from the controller")
		default:
			return nil
		}
		if sleep.For(ctx, sleep.Backoff(retry, fetchRetryMin, fetchRetryMax)) != nil {
			return err
		}
	}
}

// memoryHoldPrefix begins the id of a hold in memory. The id goes on with a random word and the nodes that have the
// hold, so that any node can renew it.
const memoryHoldPrefix = "leaders."

// holdInMemory leaves out leaders that do not answer. Nobody takes their place without a controller, and their
// followers get no permit.
func (p *Plane) holdInMemory(ctx context.Context, topics []model.TopicID) (*metadata.HoldResult, error) {
	words := []string{rand.Text()}
	nodes, _ := leadersOf(p.control.Image(), topics)
	t := p.tellLeaders(ctx, nodes, holdRequest{Step: holdBegin, ID: words[0], Topics: topics})
	if t.isDenied {
		p.tellLeaders(ctx, t.holding, holdRequest{Step: holdRelease, ID: words[0]})
		return nil, errNotHeld("this broker has no controller, although others have one")
	}
	for _, id := range t.holding {
		words = append(words, strconv.Itoa(int(id)))
	}
	return &metadata.HoldResult{ID: memoryHoldPrefix + strings.Join(words, ".")}, nil
}

func parseMemoryHold(text string) (id string, nodes []model.NodeID, ok bool) {
	if text, ok = strings.CutPrefix(text, memoryHoldPrefix); !ok {
		return "", nil, false
	}
	words := strings.SplitN(text, ".", memoryHoldNodesMax+2)
	for _, word := range words[1:] {
		n, err := strconv.ParseInt(word, 10, 32)
		if err != nil {
			return "", nil, false
		}
		nodes = append(nodes, model.NodeID(n))
	}
	return words[0], nodes, true
}

// memoryHoldNodesMax bounds the calls that one id can cause.
const memoryHoldNodesMax = 1000

// ReleaseCompaction ends a hold.
func (p *Plane) ReleaseCompaction(ctx context.Context, c *metadata.ReleaseCompaction) error {
	if id, nodes, ok := parseMemoryHold(c.ID); ok {
		return p.tellLeaders(ctx, nodes, holdRequest{Step: holdRelease, ID: id}).err
	}
	_, err := p.control.Propose(ctx, c)
	return err
}

// memoryHolds are the holds that began without a controller. One that is still there has never been ignored.
type memoryHolds struct {
	mu   sync.Mutex // guards byID
	byID map[string]metadata.CompactionHold
}

// expire drops the holds that were not renewed in time; mu is held.
func (m *memoryHolds) expire() {
	maps.DeleteFunc(m.byID, func(_ string, h metadata.CompactionHold) bool {
		return time.Since(h.Renewed) > metadata.CompactionHoldTime
	})
}

// apply takes a step, and reports whether the hold is in force afterwards.
func (m *memoryHolds) apply(r holdRequest) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.expire()
	hold, isKnown := m.byID[r.ID]
	switch {
	case r.Step == holdBegin:
		hold.Topics = r.Topics
	case r.Step != holdRenew || !isKnown:
		delete(m.byID, r.ID)
		return false
	}
	if m.byID == nil {
		m.byID = map[string]metadata.CompactionHold{}
	}
	hold.Renewed = time.Now()
	m.byID[r.ID] = hold
	return true
}

func (m *memoryHolds) cover(topic model.TopicID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.expire()
	return xslices.Any(maps.Values(m.byID), func(h metadata.CompactionHold) bool {
		return slices.Contains(h.Topics, topic)
	})
}
