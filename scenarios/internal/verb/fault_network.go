package verb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type cutInputs struct {
	Broker    string `json:"broker" required:"true" doc:"name or role of one broker or several, which can still reach each other, unless all are named"`
	Peer      string `json:"peer" doc:"drop only its traffic with these brokers; default: with all others"`
	Direction string `json:"direction" default:"both" enum:"both|in|out|port" doc:"in: nothing reaches it; out: nothing that it sends arrives; port: nothing reaches its port, and connections that it opens work"`
}

type slowInputs struct {
	Broker string         `json:"broker" required:"true" doc:"name or role of one broker or several"`
	Delay  *time.Duration `json:"delay" doc:"added to everything that it sends or gets; 300ms if nothing else is given"`
	linkInputs
}

// linkInputs are the ways to hinder a link besides a delay.
type linkInputs struct {
	Jitter         time.Duration `json:"jitter" default:"0s" doc:"a random extra delay of up to this much, without reordering"`
	BytesPerSecond int64         `json:"bytes_per_second" default:"0" min:"0" doc:"bandwidth of each connection; 0: no limit"`
	LossPercent    int64         `json:"loss_percent" default:"0" min:"0" max:"90" doc:"chance that data is lost and retransmitted: TCP shows that as a stall of 200ms, 400ms, ..."`
}

const networkDelayDefault = 300 * time.Millisecond

func init() {
	define(meta{
		name: "network.cut_off", undo: "network.heal", core: true, note: "{broker}",
		needs: []setups.Ability{setups.AbilityCutOff}, risk: spec.Disruptive,
		doc: "Drop the traffic between a broker and the other brokers. Connections stall, and none is reset. " +
			"Clients still reach the broker.",
		command: "<drop what {broker} and the other brokers send each other>",
	}, cutOff, nil)
	define(meta{
		name: "network.slow", undo: "network.heal", core: true, note: "{broker}",
		needs: []setups.Ability{setups.AbilitySlow}, risk: spec.Disruptive,
		doc: "Delay, throttle or drop traffic between a broker and the others. Of several such faults on a broker " +
			"the latest counts. It counts as a disturbance until network.heal.",
		command: "<delay what {broker} and the other brokers send each other[ by {delay}]>",
	}, slow, nil)
	define(meta{
		name: "network.heal", main: "broker", note: undoNote, risk: spec.Additive,
		doc: "End network.cut_off and network.slow.", command: "<let it through again>",
	}, undo(faultCut, faultSlow), nil)
}

func cutOff(ctx context.Context, env *FaultEnv, in cutInputs) (faultOutputs, error) {
	able, err := ableTo(env.ClusterEnv, setups.FaultCutOff)
	if err != nil {
		return faultOutputs{}, err
	}
	_, cutsParts := able.(setups.Cutter)
	isWhole := in.Peer == "" && in.Direction == string(setups.Both)
	if !isWhole && !cutsParts {
		return faultOutputs{}, &EnvironmentError{errors.New("this setup cuts a broker off from every other, in both " +
			"directions: leave out peer and direction, or use the setup process")}
	}
	peers, err := peersOf(env.ClusterEnv, in, cutsParts)
	if err != nil {
		return faultOutputs{}, err
	}
	detail := ""
	if !isWhole {
		detail = "direction " + in.Direction
	}
	if in.Peer != "" {
		detail = "from " + in.Peer + ", " + detail
	}
	return onEachBroker(env.ClusterEnv, faultCut, in.Broker, func(f fault) error {
		f.cuts = xslices.Map(peers, func(peer string) setups.Cut {
			return setups.Cut{Broker: f.broker, Peer: peer, Direction: setups.Direction(in.Direction)}
		})
		return env.inflict(ctx, f, detail, func() error { return applyCuts(ctx, able, f.cuts) })
	})
}

// peersOf lists the far ends of a cut, where "" stands for every other broker. A rack that loses its uplink still has
// its own network, so several brokers are cut off from the rest alone where the setup can do that.
func peersOf(env *ClusterEnv, in cutInputs, cutsParts bool) ([]string, error) {
	near := splitBrokers(in.Broker)
	isFar := func(name string) bool { return !slices.Contains(near, name) }
	if in.Peer == "" {
		rest := xslices.Filter(namesOf(env.Cluster.Brokers()), isFar)
		if len(near) == 1 || !slices.ContainsFunc(rest, env.runs) || !cutsParts {
			return []string{""}, nil
		}
		return rest, nil
	}
	peers, err := env.brokersNamed(in.Peer)
	if peers = xslices.Filter(peers, isFar); err == nil && len(peers) == 0 {
		err = fmt.Errorf("cut %s off from itself: name another broker", in.Peer)
	}
	return peers, err
}

func applyCuts(ctx context.Context, able setups.Faults, cuts []setups.Cut) (err error) {
	for _, cut := range cuts {
		if cut.Peer == "" && cut.Direction == setups.Both {
			err = able.CutOff(ctx, cut.Broker)
		} else {
			err = able.(setups.Cutter).Cut(ctx, cut)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// link is the hindrance that the inputs ask for. If none is given, it is the usual delay.
func (in linkInputs) link(delay *time.Duration, usual time.Duration) (setups.Link, error) {
	link := setups.Link{Jitter: in.Jitter, BytesPerSecond: in.BytesPerSecond, LossPercent: int(in.LossPercent)}
	if delay != nil {
		link.Delay = *delay
	} else if link == (setups.Link{}) {
		link.Delay = usual
	}
	if link.Delay < 0 || link.Jitter < 0 {
		return link, fmt.Errorf("got delay %s and jitter %s, expected 0 or more", link.Delay, link.Jitter)
	}
	if link == (setups.Link{}) {
		return link, errors.New("delay, jitter, bytes_per_second and loss_percent are 0: give at least one above zero")
	}
	return link, nil
}

func describeLink(l setups.Link) string {
	return fmt.Sprintf("delay %s, jitter %s, %d bytes/s, loss %d %%", l.Delay, l.Jitter, l.BytesPerSecond, l.LossPercent)
}

func slow(ctx context.Context, env *FaultEnv, in slowInputs) (faultOutputs, error) {
	able, err := ableTo(env.ClusterEnv, setups.FaultSlow)
	if err != nil {
		return faultOutputs{}, err
	}
	link, err := in.link(in.Delay, networkDelayDefault)
	if err != nil {
		return faultOutputs{}, err
	}
	return onEachBroker(env.ClusterEnv, faultSlow, in.Broker, func(f fault) error {
		f.link = link
		return env.inflict(ctx, f, describeLink(link), func() error { return able.Slow(ctx, f.broker, link) })
	})
}

// latestLinks has the link of each end's latest fault.
func latestLinks(slows []fault) map[string]setups.Link {
	links := map[string]setups.Link{}
	for _, f := range slows {
		links[f.broker] = f.link
	}
	return links
}

// endOnNetwork leaves the network with every fault but one.
func endOnNetwork(ctx context.Context, env *ClusterEnv, f fault) error {
	var cuts []setups.Cut
	for _, other := range env.faults.besides(f, "", faultCut) {
		cuts = append(cuts, other.cuts...)
	}
	links := latestLinks(env.faults.besides(f, "", faultSlow))
	if setter, ok := env.Cluster.(setups.NetworkSetter); ok {
		setter.SetNetwork(cuts, links)
		return nil
	}
	// Heal takes everything away that the broker is an end of, so what is to stay is done again.
	able := env.Cluster.(setups.Faults)
	if err := able.Heal(ctx, f.broker); err != nil {
		return err
	}
	err := applyCuts(ctx, able, xslices.Filter(cuts, func(c setups.Cut) bool { return c.Broker == f.broker || c.Peer == f.broker }))
	if link, stays := links[f.broker]; stays {
		err = errors.Join(err, able.Slow(ctx, f.broker, link))
	}
	return err
}
