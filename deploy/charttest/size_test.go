package charttest

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

// upgraded is the StatefulSet after helm upgrade with exactly these values.
func upgraded(t *testing.T, set appsv1.StatefulSet, replicas, tag string) (appsv1.StatefulSet, error) {
	t.Helper()
	chart, err := chart()
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf("{image: {tag: %s}, %s}", tag, replicas)
	i := install{chart: chart, release: "ister", namespace: "apps", cluster: installed{set}}
	objects, err := i.render(valuesOf(t, text))
	if err != nil {
		return set, err
	}
	return read(t, objects).set, nil
}

// Every way to have come to five brokers meets every value of replicas, with and without a new version.
func TestOnlyANewValueOfReplicasChangesTheSize(t *testing.T) {
	const refused = 0
	scaled := func(values string) appsv1.StatefulSet {
		set := read(t, render(t, "{image: {tag: old}, "+values+"}")).set
		set.Spec.Replicas = new(int32(5))
		return set
	}
	earlierChart := scaled("")
	earlierChart.Annotations = nil
	given := []string{"", "replicas: 3", "replicas: 5", "replicas: 7"}
	for name, one := range map[string]struct {
		set                appsv1.StatefulSet
		newVersion, noNews [4]int32 // the size after each value of given
	}{
		"scaled from the default": {scaled(""), [4]int32{5, refused, 5, refused}, [4]int32{5, 3, 5, 7}},
		"scaled from a value":     {scaled("replicas: 3"), [4]int32{5, 5, 5, refused}, [4]int32{5, refused, 5, 7}},
		"scaled by Helm":          {scaled("replicas: 5"), [4]int32{5, refused, 5, refused}, [4]int32{5, 3, 5, 7}},
		"an earlier chart":        {earlierChart, [4]int32{5, refused, 5, refused}, [4]int32{5, refused, 5, refused}},
		"an upgrade without values lies between": {
			must(upgraded(t, scaled("replicas: 3"), "", "old")), [4]int32{5, 5, 5, refused}, [4]int32{5, refused, 5, 7},
		},
	} {
		for tag, sizes := range map[string][4]int32{"next": one.newVersion, "old": one.noNews} {
			for i, want := range sizes {
				set, err := upgraded(t, one.set, given[i], tag)
				got := *set.Spec.Replicas
				if err != nil && strings.Contains(err.Error(), "--set replicas=5") {
					got = refused
				} else if err != nil {
					t.Fatal(err)
				}
				if got != want {
					t.Errorf("%s, then tag %s and %q: got %d brokers, expected %d (0: refused)",
						name, tag, given[i], got, want)
				}
			}
		}
	}
}

func TestInstallHasThreeBrokers(t *testing.T) {
	if got := *read(t, render(t, "")).set.Spec.Replicas; got != 3 {
		t.Errorf("got %d", got)
	}
}
