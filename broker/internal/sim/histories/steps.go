package histories

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// feature is a part of the product that a history may have or lack. Each seed has about half of them, so that those
// meet often.
type feature string

const (
	racks        feature = "racks"
	tiering      feature = "tiering"
	compaction   feature = "compaction"
	deletion     feature = "deletion"
	transactions feature = "transactions"
	schemas      feature = "schemas"
	acls         feature = "acls"
	standbys     feature = "standbys"
	backups      feature = "backups"
	scaling      feature = "scaling"
	moves        feature = "moves"
	outages      feature = "outages"
	recoveries   feature = "recoveries"
	snapshots    feature = "snapshots"
	stores       feature = "stores"
	settings     feature = "settings"
	positions    feature = "positions"
	upgrades     feature = "upgrades"
	retries      feature = "retries"
	members      feature = "members"
	shares       feature = "shares"
	mqtt         feature = "mqtt"
	limits       feature = "limits"
	damage       feature = "damage"
	slowness     feature = "slowness"
	fullDisks    feature = "full-disks"
	firewalls    feature = "firewalls"
	floods       feature = "floods"
	rebuilds     feature = "rebuilds"
	unsynced     feature = "unsynced"
	lagging      feature = "lagging"
	shortages    feature = "shortages"
	liveLeaders  feature = "live-leaders"
)

var allFeatures = []feature{
	racks, tiering, compaction, deletion, transactions, schemas, acls, standbys, backups, scaling, moves, outages,
	recoveries, snapshots, stores, settings, positions, upgrades, retries, members, shares, mqtt, limits,
	damage, slowness, fullDisks, firewalls, floods, rebuilds, unsynced, lagging, shortages, liveLeaders,
}

// faultFeatures are those whose steps happen to a cluster, as opposed to what its operator does.
var faultFeatures = []feature{outages, damage, slowness, fullDisks, firewalls, floods}

// secondFaultFactor multiplies the weight of faults while something is slow, so that two faults often meet.
const secondFaultFactor = 4

// KnownFeatures reports whether there is a feature of each name.
func KnownFeatures(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(allFeatures, feature(name)) })
}

func (h *history) drawFeatures() {
	// Features from floods on have dice of their own, so that adding one changes only the seeds that draw it.
	dice := h.dice
	for _, f := range allFeatures {
		if f == floods {
			dice = rand.New(rand.NewPCG(h.setup.Seed, 0xf100d))
		}
		isDrawn := dice.IntN(5) < 2 || f == tiering && h.oneIn(3)
		if h.setup.Parts == nil && isDrawn || slices.Contains(h.setup.Parts, string(f)) {
			h.features = append(h.features, f)
		}
	}
	if h.setup.Parts == nil && h.has(slowness) && !h.has(outages) {
		h.features = append(h.features, outages) // Slowness alone shows little.
	}
	h.stage.Sayf("operator: the features are %v", h.features)
}

// has reports whether the history has a feature. The empty one it always has.
func (h *history) has(f feature) bool { return f == "" || slices.Contains(h.features, f) }

// step is one thing that an operator does, or that happens to him.
type step struct {
	name    string
	feature feature // empty: every history has the step
	weight  int
	// isLight says that the step may come in the middle of another: it stops no broker and makes no cluster.
	isLight bool
	// commands are those that it types and that change something, apart from advised ones.
	commands []string
	// take reports false, and has done nothing, if the site has nothing that the step could be applied to.
	take func(h *history, s *site) bool
}

// steps are added by the files steps_*.go. Their order is part of what a seed means.
var steps []*step

func (st *step) weightAt(s *site) int {
	if len(s.slowdowns) > 0 && slices.Contains(faultFeatures, st.feature) {
		return secondFaultFactor * st.weight
	}
	return st.weight
}

// isDrawn reports whether some step types a command.
func isDrawn(path string) bool {
	return slices.Contains(readingCommands, path) ||
		slices.ContainsFunc(steps, func(st *step) bool { return slices.Contains(st.commands, path) })
}

// stepMax ends a step that would go on for ever in virtual time.
const stepMax = 30 * time.Minute

// takeStep draws steps by weight until one applies.
func (h *history) takeStep(s *site, fits func(*step) bool) {
	var lots []*step
	for _, st := range steps {
		if h.has(st.feature) && fits(st) {
			lots = append(lots, slices.Repeat([]*step{st}, st.weightAt(s))...)
		}
	}
	endless := time.AfterFunc(stepMax, func() { s.Fail("runs", "%s: a step has not ended after %v", s.name, stepMax) })
	defer endless.Stop()
	h.auditReplicas(s)
	h.surge(s)
	h.depth++
	defer func() { h.depth-- }()
	for len(lots) > 0 {
		st, line := pick(h, lots), &h.taken[len(h.taken)-1]
		before := *line
		*line += fmt.Sprintf("%s %s", strings.Repeat(",", h.depth-1), st.name)
		h.stage.Sayf("operator: step %s at %s", *line, s.name)
		h.reconcile(s)
		if st.take(h, s) {
			h.coverage.note("step", st.name)
			return
		}
		*line, lots = before, slices.DeleteFunc(lots, func(other *step) bool { return other == st })
	}
}

// meanwhile takes up to two light steps in the middle of another.
func (h *history) meanwhile(s *site) {
	for range h.dice.IntN(3) {
		if h.depth == 1 {
			h.takeStep(s, func(st *step) bool { return st.isLight })
		}
	}
}

// touch notes that a feature has met every topic of a site.
func (s *site) touch(f feature) {
	for _, t := range s.topics {
		t.touched[f] = true
	}
}

// pickTopic draws among the topics that fit, and notes that a feature meets it. It is nil if none fits.
func (h *history) pickTopic(s *site, f feature, fits func(*topic) bool) *topic {
	t := pick(h, slices.DeleteFunc(slices.Clone(s.topics), func(t *topic) bool { return !fits(t) }))
	if t != nil && f != "" {
		t.touched[f] = true
	}
	return t
}

func anyTopic(*topic) bool { return true }

func isWritable(t *topic) bool { return t.follows == nil }

// orNot gives the words in one of two cases, and else none.
func (h *history) orNot(words ...string) []string {
	if h.oneIn(2) {
		return words
	}
	return nil
}

// line splits a command at its spaces, after formatting it.
func line(format string, args ...any) []string { return strings.Fields(fmt.Sprintf(format, args...)) }
