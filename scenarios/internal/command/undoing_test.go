package command

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/setups"
)

// sparesB3 is a hindered setup on which every fault of b3 fails.
type sparesB3 struct{ hindered }

func (s *sparesB3) New(ctx context.Context, o setups.Options) (setups.Cluster, error) {
	inner, err := s.Setup.New(ctx, o)
	return &sparingCluster{hinderedCluster{inner, &s.hindered}}, err
}

type sparingCluster struct{ hinderedCluster }

func unlessB3(name string, do func() error) error {
	if name == "b3" {
		return errors.New("b3 is out of reach")
	}
	return do()
}

func (c *sparingCluster) Pause(name string) error {
	return unlessB3(name, func() error { return c.hinderedCluster.Pause(name) })
}

func (c *sparingCluster) CutOff(ctx context.Context, name string) error {
	return unlessB3(name, func() error { return c.hinderedCluster.CutOff(ctx, name) })
}

func (c *sparingCluster) Slow(ctx context.Context, name string, l setups.Link) error {
	return unlessB3(name, func() error { return c.hinderedCluster.Slow(ctx, name, l) })
}

func (c *sparingCluster) FillDisk(ctx context.Context, name string, leave int64) error {
	return unlessB3(name, func() error { return c.hinderedCluster.FillDisk(ctx, name, leave) })
}

func (c *sparingCluster) Kill(ctx context.Context, name string) error {
	return unlessB3(name, func() error { return c.hinderedCluster.Kill(ctx, name) })
}

// However the steps of a short form end, a fault that has hit is undone before `always`.
func TestNoFaultLastsIntoAlways(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"broker.pause", "network.cut_off", "network.slow", "disk.fill", "broker.kill"} {
		for ending, c := range map[string]struct {
			step string
			exit int
		}{
			"it fails half way":   {"%s: b2,b3\n    for: 1h", runfile.ExitStep},
			"its block fails":     {"%s: b2\n    while: [{topic.describe: none}]", runfile.ExitStep},
			"the user interrupts": {"%s: b2\n    while: [{run.wait: 1h}]\n    title: interrupt here", runfile.ExitInterrupted},
		} {
			t.Run(fault+" "+ending, func(t *testing.T) {
				t.Parallel()
				step := fmt.Sprintf(c.step, fault)
				file := shortFile(t, oneTopic+"load: false\ndeadline: 2h\nalways: [cluster.status]\nsteps:\n  - "+step)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var out bytes.Buffer
				progress := &stopAt{word: "interrupt here", cancel: cancel}
				args := []string{"run", file, "-o", "json", "--runs-dir", t.TempDir(), "--report", "json"}
				code := execute(ctx, NewCommandOn(&sparesB3{}), args, &out, progress)
				var r runfile.Run
				if err := json.Unmarshal(out.Bytes(), &r); err != nil || code != c.exit {
					t.Fatalf("exit %d, %v\n%s", code, err, progress.String())
				}
				undone := slices.IndexFunc(r.Steps, func(s runfile.Step) bool {
					return s.Undoes == strings.ReplaceAll(fault, ".", "_") && s.Status == runfile.StepOK
				})
				always := slices.IndexFunc(r.Steps, func(s runfile.Step) bool { return s.Stage == "always" })
				if undone < 0 || undone > always {
					t.Errorf("the fault is not undone before always:\n%s", progress.String())
				}
			})
		}
	}
}
