package verb

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// ObjectiveVerb holds a load to bounds over time. A run that uses it counts its brokers.
const ObjectiveVerb = "load.objective"

const (
	objectiveWindowMin = 100 * time.Millisecond
	brokerRateMin      = 0.001
)

type objectiveInputs struct {
	loadInputs
	Step   spec.StepID   `json:"step" doc:"judge only the time in which this step disturbed the cluster; default: the load's life until now"`
	Window time.Duration `json:"window" default:"5s" doc:"length of a window, at least 100ms; a step judges at most 3000 windows"`

	P99MS     *float64 `json:"p99_ms" min:"0" doc:"bound on the 99th percentile of the time from when a record was due to its acknowledgement"`
	LagMS     *float64 `json:"lag_ms" min:"0" doc:"bound on the time from an acknowledgement to the delivery, for the load's consumer and its groups"`
	RateShare *float64 `json:"rate_share" min:"0" max:"1" doc:"least share of the records due that is acknowledged within one window's length, or within p99_ms if that is longer"`

	BrokerRate *float64 `json:"broker_rate" min:"0" doc:"for the oracle: records per second, on all topics together, that one broker carries at the target"`
	BrokersMin int64    `json:"brokers_min" default:"1" min:"1" max:"10000" doc:"for the oracle: the fewest brokers that it may run"`

	Within time.Duration `json:"within" default:"30s" doc:"how long to wait for outstanding answers and deliveries, which then count as missed"`
}

type objectiveOutputs struct {
	Windows       int64   `json:"windows" doc:"windows that were judged"`
	Seconds       float64 `json:"seconds" doc:"their length together"`
	MissedWindows int64   `json:"missed_windows" doc:"windows that missed a bound"`
	MissedSeconds float64 `json:"missed_seconds" doc:"their length together"`

	MissedBounds     []string `json:"missed_bounds" doc:"the bounds that some window missed, in the order of their first miss"`
	FirstMissSeconds *float64 `json:"first_miss_seconds" doc:"start of the first missed window, counted from the start of the load; no value without a miss"`
	FirstMiss        string   `json:"first_miss" doc:"what that window missed, in words"`

	WorstP99MS *float64 `json:"worst_p99_ms" doc:"highest p99 of a window"`
	WorstLagMS *float64 `json:"worst_lag_ms" doc:"highest lag of a window; no value without a consumer"`
	WorstShare *float64 `json:"worst_share" doc:"lowest share of a window"`

	Due     int64 `json:"due" doc:"records that were due"`
	Unacked int64 `json:"unacked" doc:"those of them that were never sent, never answered or refused"`

	BrokerSeconds       *float64 `json:"broker_seconds" doc:"time that brokers ran during the windows, summed over them; no value if the cluster could not be seen for 10s"`
	OracleBrokerSeconds *float64 `json:"oracle_broker_seconds" doc:"the same for the fewest brokers that carry the offered rate at each moment; no value without broker_rate"`

	AtLeast []string `json:"at_least" doc:"outputs that are only lower bounds, as some record had no acknowledgement or delivery; upper bounds on them fail"`
}

// objectiveBounds are in the order of the inputs.
var objectiveBounds = []string{string(history.BoundP99), string(history.BoundLag), string(history.BoundShare)}

var (
	errNoBound  = errors.New(ObjectiveVerb + " has no bound: give p99_ms, lag_ms or rate_share")
	errNoOracle = errors.New("brokers_min is for the oracle: give broker_rate too, or leave it out")
	errNoReader = errors.New("lag_ms needs a consumer, and the load has none: " +
		"leave out its consume: false, put groups.start before this step, or leave out lag_ms")
)

func init() {
	define(meta{
		name: ObjectiveVerb, risk: spec.ReadOnly,
		doc: "Hold a load to bounds on latency, consumer lag and the share of its rate, in each window of its life. " +
			"A record counts in the window in which it was due.",
		command: "<compare the producer's and the consumer's logs with the bounds, in windows of {window}>",
		note:    "missed {missed_seconds} of {seconds} s, broker seconds {broker_seconds}, {first_miss}",
		done: outcomes{
			waited(isZero("missed_windows", "first_miss", "missed_seconds", "missed_bounds", "first_miss_seconds")),
		},
	}, loadObjective, nil)
}

func loadObjective(ctx context.Context, env *TrafficEnv, in objectiveInputs) (objectiveOutputs, error) {
	l, err := env.load(in.Load)
	if err != nil {
		return objectiveOutputs{}, err
	}
	objective, err := objectiveOf(env, l, in)
	if err != nil {
		return objectiveOutputs{}, err
	}
	var attained verdict.Attainment
	answers := window{end: objective.End, within: in.Within}
	_, err = measureWindow(ctx, env.ClusterEnv, answers, false, func(h *history.History) (waits bool) {
		objective.Offers, _ = l.Offers()
		objective.Brokers = owned[brokerCounts](env.ClusterEnv).of(l.ID())
		attained = objective.Judge(h)
		// A load that has stopped has all the answers that it will get, but its readers go on.
		return attained.IsLagOpen || !attained.IsSettled && !l.IsStopped()
	})
	if err = errors.Join(err, l.Err()); err != nil {
		return objectiveOutputs{}, err
	}
	if attained.Due == 0 {
		judged := time.Duration(max(objective.End-objective.Start, 0)).Round(time.Millisecond)
		return objectiveOutputs{}, fmt.Errorf("no record of load %s was due in the %s that this step judges: "+
			"let the load run for longer", l.ID(), judged)
	}
	env.Recorder.Objective(history.Objective{
		Step: stepOf(ctx), Load: l.ID(), Bounds: objective.Bounds, Windows: attained.Windows,
	})
	return summarizeObjective(objective, attained), nil
}

// objectiveOf checks the inputs, and finds the time and the readers that they mean.
func objectiveOf(env *TrafficEnv, l *load.Load, in objectiveInputs) (*verdict.Objective, error) {
	o := &verdict.Objective{Load: l.ID(), Window: in.Window, Bounds: map[history.Bound]float64{}}
	for i, bound := range []*float64{in.P99MS, in.LagMS, in.RateShare} {
		if bound != nil {
			o.Bounds[history.Bound(objectiveBounds[i])] = *bound
		}
	}
	if len(o.Bounds) == 0 {
		return nil, errNoBound
	}
	if err := checkObjectiveWindow(in.Window); err != nil {
		return nil, err
	}
	if in.BrokerRate != nil {
		if err := checkBrokerRate(*in.BrokerRate); err != nil {
			return nil, err
		}
		o.Oracle = verdict.Oracle{BrokerRate: *in.BrokerRate, BrokersMin: int(in.BrokersMin)}
	}
	o.Readers = readersOf(env, l)
	if in.LagMS != nil && len(o.Readers) == 0 {
		return nil, errNoReader
	}
	offers, ended := l.Offers()
	o.Start, o.End = offers[0].From, min(ended, env.Recorder.Now())
	if in.Step != "" {
		during, err := windowOf(env.ClusterEnv, string(in.Step), 0, 0)
		if err != nil {
			return nil, err
		}
		o.Start, o.End = max(o.Start, during.start), min(o.End, during.end)
	}
	if count := o.WindowCount(); count > history.ObjectiveWindowsMax {
		least := time.Duration(o.End-o.Start)/history.ObjectiveWindowsMax + time.Second
		return nil, fmt.Errorf("got %d windows of %s, expected at most %d: give a window of %s or more",
			count, in.Window, history.ObjectiveWindowsMax, least.Truncate(time.Second))
	}
	return o, nil
}

func checkObjectiveWindow(length time.Duration) error {
	if length < objectiveWindowMin {
		return fmt.Errorf("got a window of %s, expected at least %s", length, objectiveWindowMin)
	}
	return nil
}

func checkBrokerRate(rate float64) error {
	if rate < brokerRateMin {
		return fmt.Errorf("got broker_rate %v, expected at least %v records/s: leave it out for no oracle",
			rate, brokerRateMin)
	}
	return nil
}

// readersOf lists the load's consumer and its groups. Beside that consumer, groups lag only from their start on.
// Without it, the records before their start had no reader, and that counts.
func readersOf(env *TrafficEnv, l *load.Load) (readers []verdict.Reader) {
	var groupsSince int64
	if l.Followed() {
		readers = append(readers, verdict.Reader{})
		groupsSince = env.Timetable.startOf(clientKey{load: l.ID(), isGroups: true})
	}
	for _, g := range env.allGroups() {
		if g.LoadID() == l.ID() {
			readers = append(readers, verdict.Reader{Subscription: g.ID(), Since: groupsSince})
		}
	}
	return readers
}

func summarizeObjective(o *verdict.Objective, attained verdict.Attainment) objectiveOutputs {
	out := objectiveOutputs{
		Windows: int64(len(attained.Windows)), Seconds: secondsOf(o.End - o.Start),
		Due: attained.Due, Unacked: attained.Unacked,
		BrokerSeconds: tenthOf(attained.BrokerSeconds), OracleBrokerSeconds: tenthOf(attained.OracleSeconds),
	}
	var missed int64
	for _, w := range attained.Windows {
		out.WorstP99MS = worse(out.WorstP99MS, tenthOf(w.P99MS), math.Max)
		out.WorstLagMS = worse(out.WorstLagMS, tenthOf(w.LagMS), math.Max)
		out.WorstShare = worse(out.WorstShare, w.Share, math.Min)
		if len(w.Missed) == 0 {
			continue
		}
		if out.MissedWindows == 0 {
			out.FirstMissSeconds = new(secondsOf(w.Start - o.Offers[0].From))
			out.FirstMiss = fmt.Sprintf("first at %s s with %s", spec.Format(*out.FirstMissSeconds), describeMiss(o, w))
		}
		out.MissedWindows++
		missed += w.End - w.Start
		for _, bound := range w.Missed {
			if !slices.Contains(out.MissedBounds, string(bound)) {
				out.MissedBounds = append(out.MissedBounds, string(bound))
			}
		}
	}
	out.MissedSeconds = secondsOf(missed)
	if attained.IsP99Open {
		out.AtLeast = append(out.AtLeast, "worst_p99_ms")
	}
	if attained.IsLagOpen {
		out.AtLeast = append(out.AtLeast, "worst_lag_ms")
	}
	return out
}

// describeMiss says by what a window missed its bounds.
func describeMiss(o *verdict.Objective, w history.ObjectiveWindow) string {
	return strings.Join(xslices.Map(w.Missed, func(bound history.Bound) string {
		limit := o.Bounds[bound]
		switch {
		case bound == history.BoundShare:
			return fmt.Sprintf("a share of %v below %v", *w.Share, limit)
		case bound == history.BoundP99 && *w.P99MS > limit:
			return fmt.Sprintf("a p99 of %s ms above %s", spec.Format(tenth(*w.P99MS)), spec.Format(limit))
		case bound == history.BoundP99:
			return "no acknowledgement for the p99"
		case w.LagMS != nil && *w.LagMS > limit:
			return fmt.Sprintf("a lag of %s ms above %s", spec.Format(tenth(*w.LagMS)), spec.Format(limit))
		}
		return "no delivery to measure the lag by"
	}), " and ")
}

// secondsOf rounds up to a millisecond, so that a time above 0 stays so.
func secondsOf(ns int64) float64 { return math.Ceil(float64(ns)/1e6) / 1000 }

func tenthOf(figure *float64) *float64 {
	if figure == nil {
		return nil
	}
	return new(tenth(*figure))
}

// worse picks between two figures, either of which may be unknown.
func worse(a, b *float64, pick func(a, b float64) float64) *float64 {
	if a == nil {
		return b
	} else if b == nil {
		return a
	}
	return new(pick(*a, *b))
}

// checkObjective finds the inputs of a load.objective that cannot work.
func (o *order) checkObjective(step *spec.Step) {
	if !slices.ContainsFunc(objectiveBounds, func(bound string) bool { return step.With[bound] != nil }) {
		o.refuse(step, nil, errNoBound)
	}
	if length, isConstant := constantAs[time.Duration](step.With["window"]); isConstant {
		o.refuse(step, step.With["window"], checkObjectiveWindow(length))
	}
	if rate, isConstant := constantAs[float64](step.With["broker_rate"]); isConstant {
		o.refuse(step, step.With["broker_rate"], checkBrokerRate(rate))
	}
	if step.With["brokers_min"] != nil && step.With["broker_rate"] == nil {
		o.refuse(step, step.With["brokers_min"], errNoOracle)
	}
	if step.With["lag_ms"] != nil && !o.follows("groups.start") && o.lacksConsumer(step) {
		o.refuse(step, step.With["lag_ms"], errNoReader)
	}
}

// lacksConsumer reports that every earlier load which a step may mean has consume: false.
func (o *order) lacksConsumer(step *spec.Step) bool {
	name, isKnown := constantOf(step, "load")
	meant := xslices.Filter(o.loadStarts, func(start *spec.Step) bool {
		id, isIDKnown := constantOf(start, "id")
		return name == "" || !isKnown || !isIDKnown || id == name
	})
	return len(meant) > 0 && !slices.ContainsFunc(meant, func(start *spec.Step) bool {
		consumes, isConstant := constantAs[bool](start.With["consume"])
		return consumes || !isConstant
	})
}

// constantAs is the value of an input that is given without an expression.
func constantAs[T any](input *spec.Template) (value T, isConstant bool) {
	if input == nil {
		return value, false
	}
	constant, _ := input.Constant()
	value, isConstant = constant.(T)
	return value, isConstant
}
