package statemachine

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// Peers are the other nodes.
type Peers interface {
	Handle(name string, access peer.Access, handler peer.Handler)
	Call(ctx context.Context, to peer.Target, name string, request, response any) error
}

// Question is something that nodes ask each other about what they coordinate. Of is who answers.
// Requests and responses travel as JSON with their strings encoded, since the ids of clients are any bytes.
type Question[Of, Request, Response any] struct {
	Name   string
	Answer func(Of, context.Context, Request) (Response, error)
}

// askTimeout bounds the wait for one node, so that a dead one does not hold up what the
// others know.
const askTimeout = 3 * time.Second

// On has a node answer a question of the others.
func On[Of, Request, Response any](peers Peers, of Of, q Question[Of, Request, Response]) {
	answer := func(ctx context.Context, _ peer.Identity, raw json.RawMessage) (any, error) {
		var r Request
		if err := json.Unmarshal(raw, &r); err != nil {
			return nil, fmt.Errorf("decode request of %s: %w", q.Name, err)
		}
		answer, err := q.Answer(of, ctx, text.DecodeAll(r))
		return text.EncodeAll(answer), err
	}
	peers.Handle(q.Name, peer.MembersOnly, answer)
}

// Led names the partitions of an internal topic that a node leads, according to the node that asks it. Releases up to
// 0.5.0 neither send nor read it.
type Led struct{ Partitions []int32 }

// LedBy groups the partitions of an internal topic by their leader, which may be model.NoNode.
func LedBy(t *metadata.Topic) map[model.NodeID]Led {
	out := map[model.NodeID]Led{}
	for _, p := range t.Partitions {
		out[p.Leader] = Led{append(out[p.Leader].Partitions, p.ID.Index)}
	}
	return out
}

// ListAll lists what all partitions of an internal topic hold, in no order, or fails. Each leader is told which of them
// to answer for, and must use Host.FindAll: it may have lost one already, or not have heard yet that it leads it.
func ListAll[Of, Item any](ctx context.Context, control Control, peers Peers, of Of, topic model.TopicName,
	q Question[Of, Led, []Item]) ([]Item, error) {
	for until := time.Now().Add(loadWait); ; {
		all, err := askLeaders(ctx, control, peers, of, topic, q, func(led Led) Led { return led })
		if !refusal.Is(err, refusal.NotCoordinator) {
			return all, err
		}
		// This node and that leader have different metadata, usually for some milliseconds.
		if time.Now().After(until) || sleep.For(ctx, reloadPause) != nil {
			return nil, ErrUnavailable
		}
	}
}

// AskAll has every leader of an internal topic answer, and puts the answers together in no order. One that does not
// answer makes it fail. A partition whose leader changes meanwhile may be in no answer.
func AskAll[Of, Request, Item any](ctx context.Context, control Control, peers Peers, of Of, topic model.TopicName,
	q Question[Of, Request, []Item], r Request) ([]Item, error) {
	return askLeaders(ctx, control, peers, of, topic, q, func(Led) Request { return r })
}

func askLeaders[Of, Request, Item any](ctx context.Context, control Control, peers Peers, of Of, topic model.TopicName,
	q Question[Of, Request, []Item], request func(Led) Request) ([]Item, error) {
	t := control.Image().Topic(topic)
	if t == nil {
		return nil, nil
	}
	leaders := LedBy(t)
	if _, isLeaderless := leaders[model.NoNode]; isLeaderless {
		return nil, ErrUnavailable
	}
	var all []Item
	var failed error
	var mu sync.Mutex // guards both
	var asked sync.WaitGroup
	for id, led := range leaders {
		asked.Go(func() {
			found, err := Ask(ctx, control, peers, of, id, q, request(led))
			mu.Lock()
			defer mu.Unlock()
			if all = append(all, found...); err != nil {
				failed = err
			}
		})
	}
	asked.Wait()
	return all, failed
}

// Ask has a node answer, which may be this one.
func Ask[Of, Request, Response any](ctx context.Context, control Control, peers Peers, of Of, id model.NodeID,
	q Question[Of, Request, Response], r Request) (Response, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if self, _ := control.Self(); id == self {
		return q.Answer(of, ctx, r)
	}
	var out Response
	n := control.Image().Nodes[id]
	if n == nil {
		return out, ErrUnavailable
	}
	to := peer.Target{Address: n.Endpoints.Raft, Node: n.ID, Incarnation: n.Incarnation}
	err := peers.Call(ctx, to, q.Name, text.EncodeAll(r), &out)
	if err != nil && refusal.As(err) == nil {
		err = ErrUnavailable
	}
	return text.DecodeAll(out), err
}
