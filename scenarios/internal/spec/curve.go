package spec

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"gopkg.in/yaml.v3"
)

// curveLengthMax bounds the time of a point.
const curveLengthMax = 30 * 24 * time.Hour

// Curve is an input that is a rate over time. A file gives a list of points, or one number for a steady rate.
type Curve []Point

// Point is the rate of a curve at one time.
type Point struct {
	At   time.Duration `json:"at" required:"true" doc:"time since the start"`
	Rate float64       `json:"rate" required:"true" min:"0" doc:"the rate at that time"`
}

// pointsType is the type of a curve that is written as a list.
func pointsType() Type { return listType(TypeOf(Point{})) }

// curveOf reads a number or a list of points. The order of the times that are constants is checked at once.
func (r *reader) curveOf(node *yaml.Node, scope *stepScope) *Template {
	switch node.Kind {
	case yaml.ScalarNode:
		return r.templateOf(node, Type{Kind: KindFloat}, scope)
	case yaml.MappingNode:
		r.problem(node, RuleType, "want a number or a list of points, got a mapping",
			"write [{at: 0s, rate: 10}, {at: 1m, rate: 40}]")
		return nil
	}
	before := len(r.problems)
	t := r.templateOf(node, pointsType(), scope)
	var times []time.Duration
	for _, point := range t.Items() {
		at := point.Entries()["at"]
		if at == nil || len(at.expressions()) > 0 {
			continue
		}
		value, _ := at.Constant()
		times = append(times, value.(time.Duration))
		if err := checkLastTime(times); err != nil {
			r.problem(&yaml.Node{Line: at.line, Column: at.column}, RuleValue, err.Error(), "")
			break
		}
	}
	if len(r.problems) > before {
		return nil
	}
	return t
}

// checkLastTime judges the time of a point, given the times of all points up to it.
func checkLastTime(times []time.Duration) error {
	last := len(times) - 1
	switch at := times[last]; {
	case at < 0 || at > curveLengthMax:
		return fmt.Errorf("got a point at %s, expected a time from 0s to %s", at, curveLengthMax)
	case last >= 1 && at < times[last-1]:
		return fmt.Errorf("got a point at %s after one at %s: put the points in order of time", at, times[last-1])
	case last >= 2 && at == times[last-2]:
		return fmt.Errorf("got three points at %s, expected two at most, which make a step: leave one out", at)
	}
	return nil
}

// curveFrom gives the points of a value. A number is one point.
func curveFrom(value any) (Curve, error) {
	if rate, isNumber := number(value); isNumber {
		return Curve{{Rate: rate}}, nil
	}
	var points []Point
	err := SetValue(&points, value)
	return points, err
}

// checkCurve holds each rate of a curve to the field's bounds, and its points to their order.
func (f Field) checkCurve(value any) error {
	curve, err := curveFrom(value)
	if err != nil {
		return err
	}
	if len(curve) == 0 {
		return errors.New("got no point, expected a number or points such as [{at: 0s, rate: 10}]")
	}
	rate := Field{Type: Type{Kind: KindFloat}, Min: f.Min, Max: f.Max}
	var times []time.Duration
	for _, point := range curve {
		times = append(times, point.At)
		if err := errors.Join(rate.CheckBounds(point.Rate), checkLastTime(times)); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(curve, func(point Point) bool { return point.Rate > 0 }) {
		return errors.New("it is never above 0, so nothing would be sent: give a higher rate")
	}
	return nil
}
