package command

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/setups"
)

// vanishing is a setup whose b2 ends by itself at the last moment before one act on its process, after every look.
type vanishing struct {
	fakecluster.Setup
	before int64 // that act, counted from 1
	logs   string
	acts   atomic.Int64
	missed string // the name of that act
}

type vanishingCluster struct {
	setups.Cluster
	of  *vanishing
	dir string
}

func (s *vanishing) New(ctx context.Context, o setups.Options) (setups.Cluster, error) {
	inner, err := s.Setup.New(ctx, o)
	return &vanishingCluster{inner, s, o.Dir}, err
}

// reach answers as package setuptest has every real setup answer.
func (c *vanishingCluster) reach(act, name string) error {
	if name != "b2" {
		return nil
	}
	if c.of.acts.Add(1) == c.of.before {
		c.of.missed = act
		if err := os.WriteFile(filepath.Join(c.dir, "brokers", name, "log"), []byte(c.of.logs), 0o600); err != nil {
			return err
		}
		if err := c.Cluster.Kill(context.Background(), name); err != nil {
			return err
		}
	}
	if !c.Brokers()[1].Running {
		return fmt.Errorf("%s %w", name, setups.ErrNotRunning)
	}
	return nil
}

func (c *vanishingCluster) Pause(name string) error  { return c.reach("pause", name) }
func (c *vanishingCluster) Resume(name string) error { return c.reach("resume", name) }

func (c *vanishingCluster) Kill(ctx context.Context, name string) error {
	if err := c.reach("kill", name); err != nil {
		return err
	}
	return c.Cluster.Kill(ctx, name)
}

func (c *vanishingCluster) Stop(ctx context.Context, name string, grace time.Duration) (setups.Exit, error) {
	if err := c.reach("stop", name); err != nil {
		return setups.Exit{}, err
	}
	return c.Cluster.Stop(ctx, name, grace)
}

// Its end fails no step but a fault that is aimed at it. It fails the run, unless the broker had been removed.
func TestAProcessMayEndBeforeAnyAct(t *testing.T) {
	t.Parallel()
	start, wait := sideBySide(t)
	defer wait()
	const removal = "node 2 was removed and must not serve again\n"
	for _, last := range []string{
		"{broker.stop: b2}", "{broker.stop: 'b2,b3', for: 1ms}", "{broker.restart: b2}", "{broker.kill: b2}",
		"cluster.stop", "cluster.kill", "cluster.roll", "{broker.restart: b3}",
	} {
		for _, steps := range []string{last, "{broker.pause: b2}, {run.wait: 100ms}, " + last} {
			for _, logs := range []string{removal, ""} {
				file := oneTopic + "load: false\nsteps: [" + steps + ", broker.unpause, cluster.restart, " +
					"{cluster.status: {}, expect: active_count == 3}]"
				start(steps+logs, func(t *testing.T) {
					for before := int64(1); ; before++ {
						setup := &vanishing{before: before, logs: logs}
						r := ranUnlinted(t, setup, file)
						want, says := runfile.Pass, ""
						switch isAimed := strings.Contains(steps, "broker."+setup.missed) && setup.missed != "stop"; {
						case setup.missed == "":
						case isAimed:
							want, says = runfile.StepError, "b2 does not run"
						case logs != removal:
							want, says = runfile.Fail, "b2 ended"
						}
						if told := fmt.Sprint(r.Failures); r.Verdict != want || !strings.Contains(told, says) {
							t.Errorf("ended before act %d (%s): %s, want %s: %s", before, setup.missed, r.Verdict, want, told)
						}
						if setup.missed == "" {
							return
						}
					}
				})
			}
		}
	}
}
