package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// setupNeeds are what a machine must have for a setup, beside this binary. A
// setup that is not listed needs nothing.
var setupNeeds = map[string][]string{
	"container":  {"docker"},
	"compose":    {"docker", "docker-compose"},
	"netns":      {needRoot},
	"kubernetes": {needCluster, "image"},
	"attach":     {needCluster},
	"kafka":      {needJava, "maven"},
}

// What a machine may lack: a cluster that is there already, which a CI's jobs do
// not have, and root, which they get from sudo.
const (
	needCluster = "cluster"
	needRoot    = "root"
	// needJava marks Apache Kafka, which joins a CI only when it is asked for.
	needJava = "java"
)

// needsOf is what a machine must have for a scenario on a setup. The small disks that a scenario declares are mounted
// by the runner itself when brokers are processes.
func needsOf(s *spec.Scenario, setup string) []string {
	needs := append([]string{}, setupNeeds[setup]...)
	if setup == "process" && s.Limits.DiskBytes != 0 {
		needs = append(needs, needRoot)
	}
	return needs
}

// rootSetups are the setups on which a scenario needs root.
func rootSetups(s *spec.Scenario) []string {
	return slices.DeleteFunc(slices.Clone(s.Setups), func(setup string) bool {
		return !slices.Contains(needsOf(s, setup), needRoot)
	})
}

// matrixCellsMax is the bound that GitHub sets on a matrix.
const matrixCellsMax = 256

// matrixCell is one scenario on one setup.
type matrixCell struct {
	Scenario string   `json:"scenario"`
	Setup    string   `json:"setup"`
	Needs    []string `json:"needs"`
	// Aspects are those that the setup can do; absent when it can do all.
	Aspects        []string `json:"aspects,omitempty"`
	Risk           string   `json:"risk"`
	TimeoutMinutes int      `json:"timeout_minutes"` // the scenario's deadline, and time for starting and cleaning
	Command        string   `json:"command"`         // begins with "scenario": workflows put a directory in front of it
	// File is the path of a scenario of the repository.
	File string `json:"file,omitempty"`
}

// matrixSlackMinutes is for what the deadline of a scenario does not bound:
// building, starting and cleaning up.
const matrixSlackMinutes = 10

// matrix lists each scenario with every setup that it runs on and this
// build has, in a fixed order. A cell has the aspects that the setup can do, and
// is left out when there are none. It does not depend on who asks.
func (c *common) matrix(all []known) ([]matrixCell, error) {
	cells := []matrixCell{}
	for _, k := range all {
		s := k.scenario
		if s == nil { // A CI that left it out would pass without having run it.
			return nil, k.Problems
		}
		if k.PartOf != "" { // The cells of its scenario run it.
			continue
		}
		for _, setup := range s.Setups {
			found, err := c.setupOf(s, setup)
			if err != nil {
				continue // this build does not have it
			}
			aspects := run.RunnableAspects(s, found, true)
			if len(aspects) == 0 {
				continue // whatever flags it is given
			}
			cell := matrixCell{
				Scenario: s.ID, Setup: setup, Needs: needsOf(s, setup), Risk: string(s.Risk),
				TimeoutMinutes: len(s.Rows(nil))*int(s.Deadline.Minutes()) + matrixSlackMinutes,
				Command:        fmt.Sprintf("scenario run %s --setup %s", shellword.Quote(k.argument()), setup), File: k.File,
			}
			if len(aspects) < len(s.Judged()) {
				cell.Aspects = aspects
				cell.Command += " --aspect " + strings.Join(aspects, " --aspect ")
			}
			cells = append(cells, cell)
		}
	}
	return cells, nil
}

func (c *common) matrixCommand() *cobra.Command {
	var format string
	var onlyOwn, withKafka bool
	cmd := &cobra.Command{
		Use: "matrix", Short: "List every scenario with every setup, for a CI",
		Long: `List every scenario, shipped or of this repository, with every setup that it runs on, what the setup needs, and
the bound on its time. A broken scenario is an error.
With --format github it is one line for fromJSON in a workflow; what needs a cluster that is there already
is left out; a cell whose needs name root is for sudo. Shipped scenarios on Apache Kafka are left out too,
unless --kafka is given.`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := oneOf("format", format, "github", "json"); err != nil {
				return err
			}
			all, gaps, err := allKnown(onlyOwn)
			if err != nil {
				return err
			}
			note(cmd.ErrOrStderr(), gaps...)
			cells, err := c.matrix(all)
			if format == "github" && !withKafka {
				cells = slices.DeleteFunc(cells, func(cell matrixCell) bool { return cell.File == "" && slices.Contains(cell.Needs, needJava) })
			}
			switch jobs := len(forCI(cells)); {
			case err != nil:
				return err
			case len(all) == 0:
				return errNoOwn
			case format == "github" && jobs == 0:
				return &usageError{errors.New("every scenario needs a cluster that is there already"), "add process to setups"}
			case format == "github" && jobs > matrixCellsMax:
				return &usageError{fmt.Errorf("%d jobs, and GitHub takes %d", jobs, matrixCellsMax), "use --own, or fewer setups"}
			case format == "github":
				return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string][]matrixCell{"include": forCI(cells)})
			}
			return printJSON(cmd.OutOrStdout(), cells)
		},
	}
	cmd.Flags().StringVar(&format, "format", "json", "github or json")
	cmd.Flags().BoolVar(&withKafka, "kafka", false, "with --format github: also the shipped scenarios on Apache Kafka")
	cmd.Flags().BoolVar(&onlyOwn, "own", false, "only the scenarios of this repository")
	return cmd
}

// forCI keeps what a CI machine can run.
func forCI(cells []matrixCell) []matrixCell {
	return slices.DeleteFunc(slices.Clone(cells), func(cell matrixCell) bool {
		return slices.Contains(cell.Needs, needCluster)
	})
}
