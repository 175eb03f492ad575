package run

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/room"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
)

// brokerBytes is what a broker takes in a light run: 64 MiB for its metadata, and the rest for its journal and logs.
const brokerBytes = 72 << 20

var (
	// setupsInRunsDir keep the data of their brokers in the run's directory.
	setupsInRunsDir = []string{"process", "netns", "kafka"}
	// setupsInVolumes keep it where only the brokers can tell how much room is left.
	setupsInVolumes = []string{"container", "compose", "kubernetes", "pods"}
)

// CheckDisk says whether the disk of dir has room for the brokers of some aspects of a scenario. It has no finding if
// the brokers keep their data elsewhere, or if the file system does not tell its size.
func CheckDisk(dir string, setup setups.Setup, s *spec.Scenario, aspects []string) []setups.Finding {
	return checkDiskFor(brokersOf(s, aspects), dir, setup, s.LimitsOf(aspects))
}

// checkDiskFor is CheckDisk for so many brokers that have yet to start.
func checkDiskFor(brokers int, dir string, setup setups.Setup, limits setups.Limits) []setups.Finding {
	if !slices.Contains(setupsInRunsDir, setup.Name()) || limits.DiskBytes > 0 {
		return nil
	}
	total, free, err := platform.DiskSpace(dir)
	if err != nil {
		return nil
	}
	return []setups.Finding{judgeDisk(total, free, brokers)}
}

// brokersOf counts the first brokers, and one for each step that may start more.
func brokersOf(s *spec.Scenario, aspects []string) int {
	steps := slices.Clone(s.Setup)
	for _, stage := range s.Stages(aspects) {
		steps = append(steps, stage.Aspect.Steps...)
	}
	brokers := s.Brokers
	for _, step := range spec.Flatten(steps) {
		if step.Use == "broker.start" || step.Use == "broker.join" {
			brokers++
		}
		if step.Use == verb.FollowVerb {
			most, _ := step.With["max"].Constant()
			n, _ := most.(int64) // That of an expression is not known yet.
			brokers = max(brokers, int(n))
		}
	}
	return brokers
}

// judgeDisk asks that a broker still takes replicas once all brokers have made their files.
func judgeDisk(total, free int64, brokers int) setups.Finding {
	then := room.Disk{Total: total, Free: free - int64(brokers)*brokerBytes, Reserve: room.DefaultReserveBytes}
	f := setups.Finding{
		Code: "DISK_SPACE", OK: then.Takes(0),
		Message: fmt.Sprintf("the disk of the runs has %s free", userinput.FormatSize(free)),
	}
	if !f.OK {
		needed := free + int64(float64(-then.Spare())/float64(room.Tight))
		f.Fatal = true
		f.Message += fmt.Sprintf(", and the brokers need about %s", userinput.FormatSize(needed))
		f.Remedy = "free disk space, or name a directory on another disk with --runs-dir"
	}
	return f
}

// checkDisk refuses a run whose brokers would lack room from the start.
func (e *engine) checkDisk() error {
	for _, f := range CheckDisk(e.dir, e.options.Setup, e.options.Scenario, e.options.Aspects) {
		if !f.OK {
			return fmt.Errorf("%s: %s", f.Message, f.Remedy)
		}
	}
	return nil
}

// diskSpace remembers that the disk of the brokers has filled up, since it may have room again when a check is judged.
type diskSpace struct {
	look func() []setups.Finding // nil before the brokers can start

	mu     sync.Mutex
	lacked string // guarded by mu
}

// shortage looks at the disk, and describes the first lack of room that any look has found. It is "" without one.
func (d *diskSpace) shortage() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.look == nil || d.lacked != "" {
		return d.lacked
	}
	for _, f := range d.look() {
		if !f.OK {
			d.lacked = fmt.Sprintf("space ran out during the run: %s: %s", f.Message, f.Remedy)
		}
	}
	return d.lacked
}

// diskShortage is the shortage of the run's disk, or else that of a broker's volume. It may ask the cluster, so it is
// for when something has failed.
func (e *engine) diskShortage() string {
	why := e.space.shortage()
	if why != "" || e.env == nil || !slices.Contains(setupsInVolumes, e.record.Setup) {
		return why
	}
	if e.options.Scenario.LimitsOf(e.options.Aspects).DiskBytes > 0 { // The file fills disks itself.
		return ""
	}
	if full := verb.CensusOf(e.env.ClusterEnv).FullDisk(context.Background()); full != "" {
		return "space ran out during the run: " + full + ": free space where the brokers have their volumes"
	}
	return ""
}

// The outputs that change when brokers refuse writes. A change in the other direction may tell of a
// violation: a full disk explains no acknowledgement too many.
var (
	loweredByFullDisk = []string{
		"sent", "acked", "acked_before", "acked_after", "baseline_records", "reached", "share", "slowest_share",
	}
	raisedByFullDisk = []string{
		"failed", "unknown", "errors", "refused_sends", "given_up", "stalled",
	}
	// A loss lowers these too, so they are excused only if their step has found no violation.
	readBackOutputs = []string{"in_log", "received", "offsets"}
)

// fullDiskExcuse says why a check that has failed proves nothing, or is "".
func (e *engine) fullDiskExcuse(c *spec.Check, values spec.Values, observed, expected any) string {
	readsRecords := slices.ContainsFunc(e.options.Scenario.AllSteps(), func(s *spec.Step) bool {
		return judgesRecords(s.Use) && slices.ContainsFunc(c.Reads(), func(ref spec.Ref) bool { return ref.Step == s.ID })
	})
	if readsRecords && !fullDiskExplains(c, values, observed, expected) {
		return ""
	}
	return e.diskShortage()
}

// judgesRecords reports the verbs that count or compare records. A full disk can change what any other one sees.
func judgesRecords(use string) bool {
	noun, action, _ := strings.Cut(use, ".")
	return slices.Contains([]string{"load", "message", "groups", "queue", "transactions", "offsets"}, noun) ||
		slices.Contains([]string{"verify", "compare", "check", "read", "arrived"}, action)
}

func fullDiskExplains(c *spec.Check, values spec.Values, observed, expected any) bool {
	isViolation := func(ref spec.Ref) bool {
		outputs, _ := values[ref.Step].(map[string]any)
		return countsViolations(ref.Output) && outputs[ref.Output] != int64(0)
	}
	if slices.ContainsFunc(c.Reads(), isViolation) {
		return false
	}
	reads := c.Metric.Reads()
	if len(reads) != 1 {
		return boundsTime(c)
	}
	name := reads[0].Output
	outputs, _ := values[reads[0].Step].(map[string]any)
	isTooLow := observed == false || c.Op == ">" || asFloat(observed) < asFloat(expected)
	isTooHigh := c.Op == "<" || asFloat(observed) > asFloat(expected)
	switch {
	case !reflect.DeepEqual(outputs[name], observed):
		return boundsTime(c) // An expression may turn the direction.
	case slices.Contains(loweredByFullDisk, name):
		return isTooLow
	case slices.Contains(raisedByFullDisk, name):
		return isTooHigh
	case slices.Contains(readBackOutputs, name):
		return !isTooHigh && outputs[total.output] == int64(0)
	}
	return boundsTime(c)
}

// countsViolations reports an output by which a verifier counts violations.
func countsViolations(output string) bool {
	return slices.ContainsFunc(families, func(f *family) bool {
		verifier, _ := verb.Registry{}.Signature(f.verifier)
		return slices.ContainsFunc(verifier.Done, func(o spec.Outcome) bool {
			return !o.Timed && o.Output == output || slices.Contains(o.Parts, output)
		})
	})
}

// noteFilledDisk names a disk that has filled up under a run that did not pass. A criterion that the disk does not
// excuse still makes the verdict a FAIL.
func (e *engine) noteFilledDisk() {
	if e.findings.Verdict() == runfile.Pass {
		return
	}
	if why := e.diskShortage(); why != "" {
		e.unfit(errors.New(why))
	}
}
