package run

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// family is a kind of workload: one verb starts it, and another reads it back.
type family struct {
	what, starter, verifier string
	// startInput and input name it, for the starter and for the other verbs. A run has only one without a name.
	startInput, input string
	drain             string // the verb that waits before the verifier, if any
	why               string // the verifier's output that tells the first finding
	tallies           []tally
}

// tally is an output of a verifier that has to be 0.
type tally struct {
	output, id, title string
	// follows says that it can be a consequence of another tally. It is not judged where the file expects that one.
	follows bool
}

// total is the tally that counts all others too.
var total = tally{"violations", "violations", "violations of any kind", true}

var recordTallies = []tally{
	{"acked_missing", "lost", "acknowledged records lost", false},
	{"duplicates", "duplicates", "records twice in the log", false},
	{"order_breaks", "order", "breaks of order", true},
	total,
}

var loads = &family{"load", "load.start", "load.verify", "id", "load", "", "first_violation", recordTallies}

var groups = &family{"the groups of load", "groups.start", "groups.wait", "load", "load", "", "first_back", []tally{
	{"commits_back", "commits_back", "commits that went back", false},
}}

// families are in the order in which their workloads are read back. Those that consume a load come before it.
var families = []*family{
	groups,
	{"the queue of load", "queue.start", "queue.verify", "load", "load", "", "first_error", []tally{
		{"order_errors", "order", "breaks of the order of a key", false},
		{"dead_letter_errors", "dead_letters", "dead letters that are missing, changed or too early", false},
	}},
	{"transactions", "transactions.start", "transactions.verify", "id", "id", "transactions.wait", "first_violation",
		[]tally{
			{"committed_lost", "lost", "committed entries lost", false},
			{"processed_twice", "duplicates", "transfers made twice", false},
			total,
		}},
	{"schemas", "schemas.start", "schemas.verify", "", "", "", "first_fault", []tally{
		{"missing", "lost", "acknowledged schemas that a broker lacks", false},
		{"given_twice", "duplicates", "ids given to two schemas", false},
		{"undeleted", "undeleted", "deleted schemas that a broker has", false},
		{"stale_reads", "stale", "stale reads", false},
		{"differing", "differing", "brokers whose registry differs", true},
	}},
	{"program", "app.start", "app.verify", "app", "app", "", "summary", []tally{
		{"lost", "lost", "inputs without their effect", false},
		{"duplicated", "duplicates", "inputs with effects too many", false},
		{"reordered", "order", "effects out of order", false},
		{"unexpected", "unexpected", "effects that must not be there", false},
	}},
	{"stream", "message.produce", "message.compare", "stream", "stream", "", "first_violation", recordTallies},
	loads,
}

// workload is something that a step has started, and that is read back before the run ends.
type workload struct {
	family *family
	name   string
	source *workload // the load that it consumes, if any
	topics []string  // as Kafka clients name them
	isOver bool      // it writes nothing any more

	verifiers []*spec.Step   // the steps that have read it back
	last      map[string]any // the outputs of the last of them
	isFinal   bool           // the last of them has seen all of it
	// isDisturbed says that a disruptive step came after the last of them.
	isDisturbed bool
	// isAtRest says that transactions were verified after their load had ended. A later read has to find the same.
	isAtRest    bool
	wasReopened bool // such a step came after one that had seen all of it

	undrained  error // why it did not get to the end of its input before the runner's read
	drainBegan time.Time

	isHalted   bool     // a step has stopped its consumers
	unread     []string // why some of its topics were deleted without having been read back
	gone       string   // why it cannot be read any more, by the file's own doing
	goneAt     int64    // an instant of the history after which none of its records may be acknowledged; 0: none
	restoredTo any      // the moment of the backup that it came back from
	mayLose    string   // why a loss breaks no promise

	topicGoneAt map[string]int64 // goneAt for each topic that was deleted while a load had others
}

// String names it in a sentence.
func (w *workload) String() string {
	if what, isOfLoad := strings.CutSuffix(w.family.what, w.name); isOfLoad && w.name == "load" {
		return what + "the load"
	}
	return strings.TrimSpace(w.family.what + " " + w.name)
}

// label is the same for an id or a title.
func (w *workload) label() string { return strings.ReplaceAll(w.String(), "the ", "") }

// inputs are those by which the verbs of its family find it.
func (w *workload) inputs() map[string]any {
	if w.name == "" {
		return map[string]any{}
	}
	return map[string]any{w.family.input: w.name}
}

func (w *workload) writesTo(topics []string) bool {
	isAmong := func(topic string) bool { return slices.Contains(topics, topic) }
	return slices.ContainsFunc(w.topics, isAmong) || w.source != nil && w.source.writesTo(topics)
}

// workloads follows the steps of a run, to know at its end what is left to be judged.
type workloads struct {
	all         []*workload
	topics      []string // that steps have created
	nonReliable []string // those of them that promise nothing
	backup      any      // the moment of the last backup
	backedUp    []string // the topics that existed then

}

// find is the workload of a family that an input names. No name stands for the only one, or for the default one.
func (ws *workloads) find(f *family, name any) *workload {
	same := xslices.Filter(ws.all, func(w *workload) bool { return w.family == f })
	if isLeftOut := name == nil || name == ""; isLeftOut && len(same) == 1 {
		return same[0]
	} else if isLeftOut && f.input == "load" {
		name = defaultOf(loads.starter, loads.startInput)
	} else if isLeftOut {
		name = defaultOf(f.starter, f.startInput)
	}
	found, _ := xslices.Find(same, func(w *workload) bool { return w.name == name })
	return found
}

func defaultOf(use, input string) string {
	signature, _ := verb.Registry{}.Signature(use)
	f, _ := signature.Inputs.Field(input)
	text, _ := f.Default.(string)
	return text
}

// topicsIn gives the Kafka names of the topics in a value.
func topicsIn(value any) []string {
	if value == nil {
		return nil
	}
	return xslices.Map(strings.Fields(spec.Format(value)), names.KafkaTopic)
}

// noteWorkloads takes account of a step that was done. What is disturbed after its verdict is read again. The caller
// holds mu.
func (e *engine) noteWorkloads(seen *observed) {
	if !seen.isDone {
		return
	}
	s, with, out := seen.Step, seen.with, seen.out
	ws, now := &e.workloads, e.env.Recorder.Now()
	for _, f := range families {
		switch s.Use {
		case f.starter:
			ws.start(f, with)
		case f.verifier:
			if w := ws.find(f, with[f.input]); w != nil {
				w.verified(s, with, out, now)
			}
		}
	}
	deleted := verb.DeletedBy(s.Use, with)
	// In the long form, a step that only clears up or shuts the runner out is no reason to read all else again.
	isClearing := !e.options.Scenario.Short && (len(deleted) > 0 || s.Use == closeAccess)
	for _, w := range ws.all {
		reopens := w.isFinal && isDisruptive(s) && !isClearing && w.gone == "" && (w.isRepeatable() || w.isAtRest)
		if reopens {
			w.isFinal, w.wasReopened = false, true
		}
		w.isDisturbed = w.isDisturbed || s.Verb.Risk == spec.Destructive || reopens
	}
	ws.noteDeletion(s, deleted, now)
	ws.noteSpecial(s, with, out, len(e.env.Cluster.Brokers()), now)
	if s.Use == "standby.arrived" { // It is the verifier of loads that go from one topic to another.
		ws.all = slices.DeleteFunc(ws.all, func(w *workload) bool {
			hasArrived := w.family == loads && w.isOver && (w.name == with["before"] || w.name == with["after"])
			if hasArrived {
				e.hold(w.about())
			}
			return hasArrived
		})
	}
}

// isRepeatable reports a workload that can be read back any number of times.
func (w *workload) isRepeatable() bool { return w.isRecords() || w.family == groups }

// isRecords reports a load or a stream.
func (w *workload) isRecords() bool { return w.family == loads || w.family.input == "stream" }

// about is what a finding on reading it back is about.
func (w *workload) about() runfile.About {
	kind := runfile.KindRecords
	if w.family == groups {
		kind = "offsets"
	}
	return runfile.About{Kind: kind, Subject: "the " + kind + " of " + w.String()}
}

// liveTopics are the topics that are written to, and that no step has destroyed.
func (ws *workloads) liveTopics() (topics []string) {
	for _, w := range ws.all {
		if w.gone == "" {
			topics = append(topics, w.topics...)
		}
	}
	return topics
}

// noteSpecial takes account of the verbs that end a load, or change what it may be held to.
func (ws *workloads) noteSpecial(s *spec.Step, with, out map[string]any, brokers int, now int64) {
	switch s.Use {
	case "topic.create":
		ws.topics = append(ws.topics, topicsIn(out["kafka_names"])...)
		if with["dispatch"] == "non_reliable" {
			ws.nonReliable = append(ws.nonReliable, topicsIn(out["kafka_names"])...)
		}
	case "load.stop":
		if w := ws.find(loads, with["load"]); w != nil {
			w.isOver = true
		}
	case "clients.stop_consumers", "clients.switch":
		for _, w := range ws.all {
			if w.source != nil && w.source == ws.find(loads, with["load"]) {
				w.isHalted = s.Use == "clients.stop_consumers"
			}
		}
	case "standby.promote":
		if w := ws.find(loads, with["load"]); w != nil && with["load"] != nil && out["promoted"] == true {
			w.gone, w.isOver = "step "+s.ID+" promoted a standby in place of its topic", true
		}
	case "backup.create":
		ws.backup = out["moment_ns"]
		ws.backedUp = slices.Clone(ws.topics)
	case "broker.wipe":
		for _, w := range ws.all {
			if out["count"] == int64(brokers) && w.gone == "" {
				w.gone, w.goneAt = wiped, now
			}
		}
	case "backup.restore":
		for _, w := range ws.all {
			isLeftOut := func(topic string) bool { return !slices.Contains(ws.backedUp, topic) }
			wasDeleted := w.goneAt > 0 && w.gone != wiped
			if w.family == loads && w.isOver && wasDeleted && !slices.ContainsFunc(w.topics, isLeftOut) {
				w.gone = ""
				w.isFinal = false
			}
			if w.family == loads && (w.gone == "" || w.gone == wiped) {
				w.gone, w.goneAt, w.restoredTo = "", 0, ws.backup
			}
		}
	}
}

const wiped = "a step wiped every broker"

func (ws *workloads) start(f *family, with map[string]any) {
	name, _ := with[f.startInput].(string)
	w := &workload{family: f, name: cmp.Or(name, defaultOf(f.starter, f.startInput))}
	w.topics = append(topicsIn(with["topics"]), topicsIn(with["into"])...)
	if f.input == "load" && f != loads || f.drain != "" {
		w.source = ws.find(loads, with["load"])
	}
	if f == loads && len(w.topics) == 0 {
		w.topics = slices.Clone(ws.topics)
	} else if f.startInput == "load" && w.source != nil {
		w.name = w.source.name
	}
	if w.writesTo(ws.nonReliable) {
		w.mayLose = "its topic is non_reliable"
	}
	if again, ok := xslices.Find(ws.all, func(old *workload) bool { return old.family == f && old.name == w.name }); ok {
		again.isFinal, again.mayLose = false, cmp.Or(again.mayLose, w.mayLose)
		again.topics = slices.Compact(slices.Sorted(slices.Values(append(again.topics, w.topics...))))
		return
	}
	ws.all = append(ws.all, w)
}

func (w *workload) verified(s *spec.Step, with, out map[string]any, now int64) {
	w.verifiers, w.last, w.isDisturbed = append(w.verifiers, s), out, false
	if w.goneAt > 0 { // The file has brought it back in its own way, and has read it.
		w.goneAt = now
	}
	w.restoredTo = cmp.Or(with["restored_to_ns"], w.restoredTo)
	switch w.family {
	case loads:
		w.isFinal = w.isOver
	case groups: // With partitions it only waits for them to settle.
		w.isFinal = w.source != nil && w.source.isOver && cmp.Or[any](with["partitions"], int64(0)) == int64(0)
	default: // The verifier ends it.
		w.isFinal = true
		w.isAtRest = w.family.drain != "" && w.source != nil && w.source.isOver
	}
}
