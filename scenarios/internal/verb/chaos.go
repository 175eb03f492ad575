package verb

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/nemesis"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
	"github.com/ister-mq/ister/setups"
)

type killInputs struct {
	Load    string        `json:"load" required:"true" doc:"the load that runs meanwhile"`
	Topic   string        `json:"topic" required:"true" doc:"the topic whose leader and followers are meant"`
	Rounds  int64         `json:"rounds" default:"3" min:"1" max:"1000" doc:"how many kills"`
	Acks    int64         `json:"acks" default:"20" min:"1" doc:"records that must be acknowledged while the broker is down"`
	DownMax time.Duration `json:"down_max" default:"1s" doc:"longest time that a broker stays down after those acks"`
	Within  time.Duration `json:"within" default:"30s" doc:"how long a round may take until everything is in sync again"`
}

type killOutputs struct {
	Rounds     int64    `json:"rounds" doc:"rounds done"`
	Leader     int64    `json:"leader" doc:"kills of the topic's leader"`
	Controller int64    `json:"controller" doc:"kills of the controller"`
	Follower   int64    `json:"follower" doc:"kills of another broker"`
	WorstMS    float64  `json:"worst_unavailability_ms" doc:"longest time in which a partition had a send in flight and acknowledged nothing"`
	WorstRound string   `json:"worst_round" doc:"the round with the longest produce gap"`
	HealMS     float64  `json:"worst_recovery_ms" doc:"longest time from a restart until everything was in sync"`
	InFlight   int64    `json:"least_in_flight" doc:"fewest sends that overlapped a round"`
	Log        []string `json:"log" doc:"one line per round"`

	AtLeast []string `json:"at_least" doc:"outputs that are only lower bounds, as a gap was still open or none was seen; upper bounds on them fail"`
}

func init() {
	define(meta{
		name: "chaos.kill", needs: []setups.Ability{setups.AbilityKill, setups.AbilityStart, setups.AbilityAdmin}, risk: spec.Destructive,
		doc: "Kill and restart brokers under load, round after round. The seed picks a leader, the controller or a " +
			"follower. Writes must go on, and each round ends with everything in sync.",
		command: "for i in $(seq {rounds}); do kill -KILL <pid>; <restart it>; ister admin cluster status; done",
		note:    "rounds {rounds}, worst unavailability ms {worst_unavailability_ms}",
	}, chaosKill, nil)
}

// roles of victims. Every three rounds each comes once, in an order that the
// seed gives.
var roles = []string{"leader", "controller", "follower"}

func chaosKill(ctx context.Context, env *Env, in killInputs) (killOutputs, error) {
	rng := rand.New(rand.NewPCG(uint64(env.Seed), 1))
	var out killOutputs
	deck := nemesis.Deck[string]{Cards: roles}
	for round := range in.Rounds {
		role := deck.Next(rng)
		down := time.Duration(rng.Int64N(int64(in.DownMax) + 1))
		if err := killRound(ctx, env, in, round+1, role, down, &out); err != nil {
			return out, fmt.Errorf("round %d of %d: %w", round+1, in.Rounds, err)
		}
	}
	return out, nil
}

// victimOf finds the broker that has a role now. A follower is a broker that is
// neither the topic's leader nor the controller, where there is one.
func victimOf(ctx context.Context, env *ClusterEnv, topic, role string) (string, string, error) {
	now, err := status(ctx, env, none{})
	if err != nil {
		return "", "", err
	}
	where, err := topicDescribe(ctx, env, topicInputs{topic})
	if err != nil {
		return "", "", err
	}
	id := where.Leader
	switch role {
	case "controller":
		id = now.Controller
	case "follower":
		for _, candidate := range where.Replicas {
			if candidate != where.Leader && (id == where.Leader || candidate != now.Controller) {
				id = candidate
			}
		}
	}
	name, err := env.brokerOf(ctx, id)
	also := ""
	if id == where.Leader && role != "leader" {
		also += ", leader"
	}
	if id == now.Controller && role != "controller" {
		also += ", controller"
	}
	return name, role + also, err
}

func killRound(ctx context.Context, env *Env, in killInputs, round int64, role string, down time.Duration, out *killOutputs) error {
	ctx, cancel := context.WithTimeout(ctx, in.Within)
	defer cancel()
	l, err := env.Traffic.load(in.Load)
	if err != nil {
		return err
	}
	victim, described, err := victimOf(ctx, env.ClusterEnv, in.Topic, role)
	if err != nil {
		return err
	}
	handle := env.Recorder.BeginDisturbance(fmt.Sprintf("%s#%d", stepOf(ctx), round), "chaos.kill", victim+" ("+described+")")
	start := env.Recorder.Now()
	var healing time.Time
	err = withFault(ctx, env, nemesis.Named(nemesis.Kill), victim, func() error {
		if err := l.WaitMore(ctx, in.Acks); err != nil {
			return fmt.Errorf("writing did not go on after the kill of %s (%s): %w", victim, described, err)
		}
		err := sleep.For(ctx, down)
		healing = time.Now()
		return err
	})
	if err != nil {
		return err
	}
	if err := inSync(ctx, env.ClusterEnv); err != nil {
		return fmt.Errorf("after the restart of %s (%s): %w", victim, described, err)
	}
	env.Recorder.EndDisturbance(handle)
	heal := since(healing)
	w, err := observeWindow(ctx, env.Traffic, in.Load, window{start: start, end: env.Recorder.Now(), within: in.Within})
	if err != nil {
		return err
	}
	if w.Produce != verdict.Exact {
		out.AtLeast = []string{"worst_unavailability_ms"}
	}
	line := fmt.Sprintf("round %d: %s (%s): unavailable %.0f ms, in sync %.0f ms after restart", round, victim, described, w.ProduceGapMS, heal)
	env.Say(line)
	out.Log = append(out.Log, line)
	if round == 1 || int64(w.InFlight) < out.InFlight {
		out.InFlight = int64(w.InFlight)
	}
	if w.ProduceGapMS > out.WorstMS {
		out.WorstMS, out.WorstRound = tenth(w.ProduceGapMS), fmt.Sprintf("round %d, %s (%s)", round, victim, described)
	}
	out.HealMS = max(out.HealMS, heal)
	out.Rounds = round
	switch role {
	case "leader":
		out.Leader++
	case "controller":
		out.Controller++
	default:
		out.Follower++
	}
	return nil
}

// inSync waits until every broker is active and alive, and every partition has a
// leader and all its replicas in sync.
func inSync(ctx context.Context, env *ClusterEnv) error {
	return pollStatus(ctx, env, settled)
}

// settled judges one look of inSync, for poll.
func settled(now statusOutputs) (ok bool, waitingFor string, err error) {
	// Brokers beyond the voters that the controller keeps stay learners. It takes no vote away from a larger quorum.
	hasVoters := now.VoterCount == int64(len(now.Brokers)) || now.WantedVoters > 0 && now.VoterCount >= now.WantedVoters
	ok = now.ActiveCount == int64(len(now.Brokers)) && now.Offline == 0 && now.UnderReplicated == 0 && hasVoters
	waitingFor = fmt.Sprintf("%d of %d brokers alive, %d partitions offline, %d under-replicated",
		now.ActiveCount, len(now.Brokers), now.Offline, now.UnderReplicated)
	if !hasVoters {
		waitingFor += fmt.Sprintf(", only %d voters", now.VoterCount)
	}
	return ok, waitingFor, nil
}
