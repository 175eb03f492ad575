package verb

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

const (
	// topicRateMax bounds the records a second on one topic, as the input rate does.
	topicRateMax = 100_000
	// storedBytesMax bounds the stored bytes of all topics of a load, whose records the history has to hold.
	storedBytesMax = 10_000_000_000
)

// topicTraffic is one entry of per_topic.
type topicTraffic struct {
	Weight      *float64 `json:"weight" min:"0" max:"1000000" doc:"multiplies the rate for this topic; default: 1"`
	Size        int64    `json:"size" min:"1" max:"1000000" doc:"bytes per record; default: the load's"`
	StoredBytes int64    `json:"stored_bytes" min:"0" max:"10000000000" doc:"bytes that are written before the load begins"`
}

// curveOf is the curve of a load; nil for a steady rate.
func curveOf(rate spec.Curve) *history.Curve {
	if len(rate) == 1 {
		return nil
	}
	return history.NewCurve(xslices.Map(rate, func(p spec.Point) history.Point { return history.Point(p) })...)
}

// loadShapes are the shapes of a load's topics, with the rates that they have at the peak of its curve.
func loadShapes(env *TrafficEnv, in loadStartInputs) ([]load.Shape, error) {
	usual := load.Shape{Sizes: []int{int(in.Size)}}
	for _, point := range in.Rate {
		usual.Rate = max(usual.Rate, point.Rate)
	}
	shapes := env.shapesOf(in.Topics, usual)
	given, stored := map[int]string{}, int64(0)
	for _, name := range slices.Sorted(maps.Keys(in.PerTopic)) {
		at, err := placeOfTopic(name, in.Topics)
		if err != nil {
			return nil, err
		}
		if other, isRepeated := given[at]; isRepeated {
			return nil, fmt.Errorf("per_topic has %s and %s, which are one topic: leave one out", other, name)
		}
		given[at] = name
		own, shape := in.PerTopic[name], &shapes[at]
		shape.Weight, shape.StoredBytes = own.Weight, own.StoredBytes
		if own.Size > 0 {
			shape.Sizes = []int{int(own.Size)}
		}
		if own.Weight != nil && shape.Rate**own.Weight > topicRateMax {
			return nil, fmt.Errorf("per_topic: got %s records/s for %s, expected at most %d: lower its weight",
				spec.Format(shape.Rate**own.Weight), name, topicRateMax)
		}
		stored += own.StoredBytes
	}
	if stored > storedBytesMax {
		return nil, fmt.Errorf("per_topic: got %d stored_bytes in all, expected at most %d: scale them down",
			stored, storedBytesMax)
	}
	if !slices.ContainsFunc(shapes, func(s load.Shape) bool { return s.Weight == nil || *s.Weight > 0 }) {
		return nil, errors.New("per_topic: every topic has the weight 0, so nothing would be sent: raise one")
	}
	return shapes, nil
}

// placeOfTopic finds a key of per_topic among the Kafka names of a load's topics.
func placeOfTopic(name string, topics []string) (int, error) {
	at := slices.Index(topics, names.KafkaTopic(name))
	if at < 0 {
		const shownMax = 8
		shown := strings.Join(topics[:min(len(topics), shownMax)], ", ")
		if len(topics) > shownMax {
			shown += fmt.Sprintf(" and %d more", len(topics)-shownMax)
		}
		return 0, fmt.Errorf("per_topic: got %s, expected one of the load's topics: %s", spec.Named(name), shown)
	}
	return at, nil
}

// wholeRate is a load's present rate as its verbs report it. Files use it as a count of records.
func wholeRate(l *load.Load) int64 { return int64(math.Round(l.Rate())) }

// checkPerTopic finds the keys of per_topic that are none of the load's topics, where the file tells what those are.
func (o *order) checkPerTopic(step *spec.Step) {
	entries := step.With["per_topic"].Entries()
	if len(entries) == 0 {
		return
	}
	topics, areKnown := o.topicsOfLoad(step)
	if !areKnown {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if _, err := placeOfTopic(name, topics); err != nil {
			o.problem(step, entries[name], spec.RuleReference, err.Error(), spec.Suggest(name, topics))
		}
	}
}

// topicsOfLoad lists the topics that a load.start names, or else those that the file creates.
func (o *order) topicsOfLoad(step *spec.Step) (topics []string, areKnown bool) {
	written := step.With["topics"].Items()
	if len(written) == 0 {
		for _, other := range o.scenario.AllSteps() {
			if other.Use != "topic.create" {
				continue
			}
			if other.With["name"] == nil || other.With["count"] != nil || other.With["like"] != nil {
				return nil, false
			}
			written = append(written, other.With["name"])
		}
	}
	for _, item := range written {
		value, isConstant := item.Constant()
		if !isConstant {
			return nil, false
		}
		topics = append(topics, names.KafkaTopic(spec.Format(value)))
	}
	return topics, len(topics) > 0
}
