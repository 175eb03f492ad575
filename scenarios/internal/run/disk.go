package run

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/internal/feature/runfile"
	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/room"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

// brokerBytes is what a broker takes in a light run: 64 MiB for its metadata, and the rest for its journal and logs.
const brokerBytes = 72 << 20

// setupsInRunsDir keep the data of Ister's brokers in the run's directory.
var setupsInRunsDir = []string{"process", "netns"}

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

// noteFilledDisk names a disk that has filled up under a run that did not pass. A failed criterion still makes the
// verdict a FAIL, since a full disk excuses no loss.
func (e *engine) noteFilledDisk() {
	limits := e.options.Scenario.LimitsOf(e.options.Aspects)
	for _, f := range checkDiskFor(0, e.dir, e.options.Setup, limits) {
		if !f.OK && e.verdict() != runfile.Pass {
			e.unfit(fmt.Errorf("space ran out during the run: %s: %s", f.Message, f.Remedy))
		}
	}
}
