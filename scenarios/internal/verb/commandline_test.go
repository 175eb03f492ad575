//go:build unix

package verb

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// commandWith renders a verb's command from the given inputs and the defaults of the others.
func commandWith(v *Verb, with map[string]string) string {
	return v.CommandLine(func(name string) (string, bool) {
		if text, given := with[name]; given {
			return text, true
		}
		f, _ := v.Inputs.Field(name)
		return spec.Format(f.Default), f.Default != nil
	})
}

// A shell runs the printed command with an ister that echoes the topic that it is given.
func TestCommandsNameTheTopicsThatTheStepDoes(t *testing.T) {
	for _, name := range []string{"topic.create", "topic.delete"} {
		for _, count := range []int64{1, 2, 12} {
			v, _ := Lookup(name)
			line := commandWith(v, map[string]string{"name": "/default/t-", "count": spec.Format(count)})
			out, err := exec.Command("sh", "-c", `ister() { echo "$4"; }; `+line).CombinedOutput()
			want := createInputs{Name: "/default/t-", Count: count}.names()
			if got := strings.Fields(string(out)); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s names %v, want %v (%v)", line, got, want, err)
			}
		}
	}
}

// An input that says how often or on how many something is done has to show in the command.
func TestCommandsReflectCounts(t *testing.T) {
	counts := regexp.MustCompile(`^(count|brokers|rounds|batches|flips|members|kinds|nodes|racks|max_moves|like)$`)
	exempt := map[string]string{
		"access.password count": "counts the records around the command",
		"access.renew count":    "counts the records around the command",
		"cluster.start brokers": "the command is that of each broker",
	}
	for _, name := range (Registry{}).Names() {
		v, _ := Lookup(name)
		if strings.HasPrefix(v.Command, "<") && strings.HasSuffix(v.Command, ">") {
			continue // Only the runner can do it.
		}
		for _, f := range v.Inputs.Fields {
			if !counts.MatchString(f.Name) || exempt[name+" "+f.Name] != "" {
				continue
			}
			with := map[string]string{"step": "advance", "brokers": "b1"}
			with[f.Name] = "2"
			two := commandWith(v, with)
			with[f.Name] = "3"
			if commandWith(v, with) == two {
				t.Errorf("%s ignores %s: %s", name, f.Name, two)
			}
		}
	}
}

func TestCommandsWithListsAndLoops(t *testing.T) {
	type with = map[string]string
	for _, c := range []struct {
		verb string
		with with
		want string
	}{
		{"cluster.preflight", with{"change": "decommission", "nodes": "[${a.id}, ${b.ids[1]}]"},
			"ister admin cluster preflight decommission ${a.id} ${b.ids[1]}"},
		{"cluster.preflight", with{"change": "upgrade"}, "ister admin cluster preflight upgrade"},
		{"cluster.decommission", with{"brokers": "b2", "begin": "true"},
			"ister admin cluster decommission <ids of b2>"},
		{"topic.delete", with{"name": "t"}, "ister admin topics delete t"},
		{"topic.delete", with{"name": "t", "count": "${params.n}"},
			"for i in $(seq ${params.n}); do ister admin topics delete t$i; done"},
		{"topic.create", with{"name": "t", "like": "${params.like}", "retention_bytes": "9"},
			"ister admin topics create t --dispatch-strategy reliable --partitions 1 --config retention.bytes=9"},
		{"groups.start", with{"kinds": "eager", "members": "1"},
			"kcat -b <broker> -G <each group of eager> <topics> &"},
	} {
		v, _ := Lookup(c.verb)
		if got := commandWith(v, c.with); got != c.want {
			t.Errorf("%s %v:\n got %s\nwant %s", c.verb, c.with, got, c.want)
		}
	}
}
