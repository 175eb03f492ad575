package quorumtest

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

func command(index, term uint64, data string) []*raft.Log {
	return []*raft.Log{{Index: index, Term: term, Data: []byte(data)}}
}

func voters(ids ...raft.ServerID) (c raft.Configuration) {
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: id})
	}
	return c
}

func state(text string) func() ([]byte, error) {
	return func() ([]byte, error) { return []byte(text), nil }
}

func TestEachRuleCanFail(t *testing.T) {
	both, one := voters("a", "b"), voters("a")
	demotion := []*raft.Log{{Index: 3, Term: 2, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(one)}}
	for _, c := range []struct {
		name, broken string
		act          func(b *Witness)
	}{
		{"the same in other batches", "", func(b *Witness) {
			b.Storing(slices.Concat(command(2, 2, "x"), demotion, command(4, 2, "y")), both)
			b.Applied(slices.Concat(command(2, 2, "x"), demotion), state("x"))
		}},
		{"a later term replaces an entry", "", func(b *Witness) { b.Storing(command(4, 3, "z"), one) }},
		{"a snapshot skips entries", "", func(b *Witness) {
			b.Restored()
			b.Applied(demotion, state("x"))
		}},
		{"other data", OneContent, func(b *Witness) { b.Storing(command(2, 2, "z"), both) }},
		{"another's term", OneWriter, func(b *Witness) { b.Storing(command(5, 2, "z"), one) }},
		{"a missed demotion", SameVoters, func(b *Witness) { b.Storing(command(4, 2, "y"), both) }},
		{"an older term's entry", OneApplied, func(b *Witness) { b.Applied(command(2, 1, "x"), state("x")) }},
		{"a command for a no-op", OneApplied, func(b *Witness) { b.Applied(command(1, 2, "z"), state("z")) }},
		{"a no-op for a command", OneApplied, func(b *Witness) { b.Applied(demotion, state("x")) }},
		{"another state", SameImage, func(b *Witness) { b.Applied(command(2, 2, "x"), state("z")) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			broken := ""
			judge := NewJudge(func(rule, detail string) {
				t.Log(detail)
				broken += rule
			})
			a := judge.Witness("a")
			a.Storing(command(2, 2, "x"), both)
			a.Storing(demotion, both)
			a.Storing(command(4, 2, "y"), one)
			a.Applied(command(2, 2, "x"), state("x"))
			a.Applied(demotion, state("x"))
			c.act(judge.Witness("b"))
			if broken != c.broken {
				t.Errorf("the broken rules are %q, expected %q", broken, c.broken)
			}
		})
	}
}
