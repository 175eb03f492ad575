package charttest

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

const (
	bounds              = "autoscale: {min: 3, max: 9}"
	autoscaleAnnotation = "ister-mq.io/autoscale"
)

func TestOperatorMayScaleOnlyWithAutoscale(t *testing.T) {
	grantsScale := func(o Object) bool { return bytes.Contains(o.YAML, []byte("statefulsets/scale")) }
	for values, want := range map[string]string{"": "", "autoscale: false": "", "autoscale: null": "", bounds: "3-9"} {
		objects := render(t, "{"+values+"}")
		got := read(t, objects).set.Annotations[autoscaleAnnotation]
		if mayScale := slices.ContainsFunc(objects, grantsScale); got != want || mayScale != (want != "") {
			t.Errorf("%q: got the bounds %q, and a right to scale: %t", values, got, mayScale)
		}
	}
}

// A size in a manifest would undo the operator's at each sync.
func TestManifestHasNoSizeWithAutoscale(t *testing.T) {
	if got := read(t, render(t, "{"+bounds+"}")).set.Spec.Replicas; got != nil {
		t.Errorf("got %d", *got)
	}
}

// Autoscale is turned on, stays on, or is turned off, with every value of replicas, and with and without a new version.
// The cluster was installed with three brokers and has five.
func TestNoUpgradeChangesTheSizeWithAutoscale(t *testing.T) {
	off := read(t, render(t, "{image: {tag: old}, replicas: 3}")).set
	off.Spec.Replicas = new(int32(5))
	on := must(upgraded(t, off, bounds, "old"))
	for _, change := range []struct {
		name   string
		wasOn  bool
		values string
	}{
		{"turned on", false, bounds},
		{"still on", true, bounds},
		{"other bounds", true, "autoscale: {min: 6, max: 7}"},
		{"turned off", true, "autoscale: false"},
	} {
		before := off
		if change.wasOn {
			before = on
		}
		for _, tag := range []string{"old", "next"} {
			for replicas, isRefused := range map[string]bool{"null": false, "3": false, "5": false, "7": true} {
				after, err := upgraded(t, before, change.values+", replicas: "+replicas, tag)
				if (err != nil) != isRefused || *after.Spec.Replicas != 5 {
					t.Errorf("%s, tag %s, replicas %s: got %d brokers and %v",
						change.name, tag, replicas, *after.Spec.Replicas, err)
				}
			}
		}
	}
}

func TestWrongBoundsAreRefused(t *testing.T) {
	for values, want := range map[string]string{
		"autoscale: true":                                     "expected bounds such as",
		"autoscale: {min: 3}":                                 "max",
		"autoscale: {max: 9}":                                 "min",
		"autoscale: {min: 3, max: 9, step: 1}":                "step",
		"autoscale: {min: 3.5, max: 9}":                       "min",
		"autoscale: {min: 3, max: 1001}":                      "max",
		"autoscale: {min: 2, max: 9}":                         "got 2, expected at least 3",
		"autoscale: {min: 5, max: 4}":                         "got 4, expected at least autoscale.min",
		bounds + ", voters: 5":                                "got 3, expected at least 5",
		bounds + ", replicationFactor: 4":                     "got 3, expected at least 4",
		bounds + ", replicas: 4":                              "together with autoscale",
		bounds + ", external: {enabled: true, brokersMax: 8}": "Raise external.brokersMax",
	} {
		if _, err := Render("ister", valuesOf(t, "{"+values+"}")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, expected an error with %q", values, err, want)
		}
	}
}
