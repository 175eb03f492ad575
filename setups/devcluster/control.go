package devcluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
)

// request is one line of `ister dev --control`.
type request struct {
	Op         string            `json:"op"`
	Broker     int               `json:"broker"`
	Topic      string            `json:"topic"`
	Partition  int               `json:"partition"`
	Partitions int               `json:"partitions"`
	Configs    map[string]string `json:"configs"`
}

// Response answers one line.
type Response struct {
	OK     bool   `json:"ok"`
	Error  string `json:"error,omitempty"`
	Broker int    `json:"broker,omitempty"` // of the op leader
}

// Control carries out a request in JSON, and returns when it is done. A failed request leaves the cluster running.
func (c *Cluster) Control(ctx context.Context, line []byte) Response {
	broker, err := c.control(ctx, line)
	if err != nil {
		return Response{Error: err.Error()}
	}
	return Response{OK: true, Broker: broker}
}

func (c *Cluster) control(ctx context.Context, line []byte) (broker int, err error) {
	var r request
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	if err = decoder.Decode(&r); err == nil && decoder.More() {
		err = errors.New("more follows the object")
	}
	if err != nil {
		return 0, fmt.Errorf(`expected one JSON object a line, such as {"op":"kill","broker":1}: %w`, err)
	}
	switch r.Op {
	case "kill":
		return 0, c.Kill(ctx, r.Broker)
	case "restart":
		return 0, c.Restart(ctx, r.Broker)
	case "cut_off":
		return 0, c.CutOff(ctx, r.Broker)
	case "heal":
		return 0, c.Heal(ctx, r.Broker)
	case "create_topic":
		return 0, c.CreateTopic(ctx, Topic{Name: r.Topic, Partitions: r.Partitions, Configs: r.Configs})
	case "leader":
		return c.Leader(ctx, r.Topic, r.Partition)
	}
	return 0, fmt.Errorf("got op %q, expected kill, restart, cut_off, heal, create_topic or leader", r.Op)
}
