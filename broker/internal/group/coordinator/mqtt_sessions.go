package coordinator

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/model"
)

var changeSession = question[group.SessionChange, group.SessionResult]{
	Name: "groups.mqtt-session", Answer: (*Coordinator).changeSession,
}

// ChangeSession changes the session of an MQTT client, on whichever node coordinates it, and returns when the change is
// committed. It may be retried after an error.
func (c *Coordinator) ChangeSession(ctx context.Context, change group.SessionChange) (group.SessionResult, error) {
	im := c.cfg.Control.Image()
	if change.Lifetime == 0 && im.Topic(model.OffsetsTopic) == nil {
		return group.SessionResult{}, nil
	}
	node, err := c.GroupCoordinator(ctx, change.Client)
	if err != nil {
		return group.SessionResult{}, err
	}
	return ask(ctx, c, node, changeSession, change)
}

func (c *Coordinator) changeSession(ctx context.Context, change group.SessionChange) (group.SessionResult, error) {
	var result group.SessionResult
	err := c.change(ctx, change.Client, func(s *group.State, now time.Time) (out group.Output, _ error) {
		result, out = s.ChangeSession(now, change)
		return out, nil
	})
	return result, err
}
