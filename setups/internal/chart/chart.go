// Package chart is the Helm chart as the setups pods and kubernetes install it: its rendered objects, the names of its
// pods, and the rule for when Kubernetes has done what was asked.
package chart

import (
	_ "embed"
	"errors"
	"fmt"
	"io"
	"strings"

	"gopkg.in/yaml.v3"
)

// rendered is the Helm chart, rendered with its defaults and without TLS.
//
//go:embed chart.yaml
var rendered string

const (
	// Set is the name of the StatefulSet, and Namespace the one that the chart was rendered for.
	Set       = "ister"
	Namespace = "apps"
	// ClaimPrefix begins the name of a volume claim; the name of its pod follows.
	ClaimPrefix = "data-"
	// RevisionLabel says which template of the StatefulSet a pod was made from.
	RevisionLabel = "controller-revision-hash"
	// BrokersMax bounds the brokers of one cluster.
	BrokersMax = 20
)

// Objects returns the chart's objects for a namespace. The caller may change them.
func Objects(namespace string) ([]map[string]any, error) {
	// The word is also the name of an API group, so it is replaced only in references, host names and global names.
	var pairs []string
	for _, place := range []string{`namespace: "%s"`, ".%s.svc", ".%s,", "name: %s-"} {
		pairs = append(pairs, fmt.Sprintf(place, Namespace), fmt.Sprintf(place, namespace))
	}
	documents := yaml.NewDecoder(strings.NewReader(strings.NewReplacer(pairs...).Replace(rendered)))
	var objects []map[string]any
	for {
		var o map[string]any
		switch err := documents.Decode(&o); {
		case errors.Is(err, io.EOF):
			return objects, nil
		case err != nil:
			return nil, fmt.Errorf("read the chart: %w", err)
		case o != nil:
			objects = append(objects, o)
		}
	}
}

// PodName is the name of a pod of the StatefulSet.
func PodName(ordinal int) string { return fmt.Sprintf("%s-%d", Set, ordinal) }

// BrokerName is what scenarios call the broker of that pod.
func BrokerName(ordinal int) string { return fmt.Sprintf("b%d", ordinal+1) }

// Ordinal is the number of a pod, if it is one of the StatefulSet.
func Ordinal(pod string) (ordinal int, ours bool) {
	_, err := fmt.Sscanf(strings.TrimPrefix(pod, Set+"-"), "%d", &ordinal)
	return ordinal, err == nil && PodName(ordinal) == pod
}

// State is what the StatefulSet wants, and what its namespace has.
type State struct {
	Replicas int
	Revision string
	Pods     []Pod
	Claims   []Claim
}

// Pod is a pod of the namespace. Ending means that it is being deleted.
type Pod struct {
	Name, Revision string
	Ready, Ending  bool
}

// Claim is a volume claim of the namespace.
type Claim struct {
	Name   string
	Ending bool
}

// Unsettled says what is not yet as wanted; "" when everything is.
func (s State) Unsettled() string {
	ready := 0
	for _, p := range s.Pods {
		switch ordinal, ours := Ordinal(p.Name); {
		case !ours:
		case p.Ending:
			return p.Name + " ends"
		case ordinal >= s.Replicas:
			return p.Name + " is one too many"
		case p.Revision != s.Revision:
			return p.Name + " has not restarted"
		case !p.Ready:
			return p.Name + " is not ready"
		default:
			ready++
		}
	}
	if ready < s.Replicas {
		return fmt.Sprintf("%d of %d pods are there", ready, s.Replicas)
	}
	for _, claim := range s.Claims {
		ordinal, ours := Ordinal(strings.TrimPrefix(claim.Name, ClaimPrefix))
		if ours && (ordinal >= s.Replicas || claim.Ending) {
			return "volume " + claim.Name + " is still there"
		}
	}
	return ""
}
