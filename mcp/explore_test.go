package mcp

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ister-mq/ister/scenarios"
	"github.com/ister-mq/ister/setups"
)

// neverStarting is a setup on which a run lasts until it is stopped.
type neverStarting struct{}

func (neverStarting) Name() string                           { return "process" }
func (neverStarting) Check(context.Context) []setups.Finding { return nil }

func (neverStarting) New(ctx context.Context, _ setups.Options) (setups.Cluster, error) {
	<-ctx.Done()
	return nil, context.Cause(ctx)
}

// exploreUntilStopped stands in for the runner. On the fake cluster an exploration could end before the test stops it.
func exploreUntilStopped(args []string) (exitCode int) {
	command := scenarios.NewCommandOn(neverStarting{})
	command.SetArgs(args)
	return scenarios.ExitCode(command.Execute())
}

// The runner looks for the clients that are installed, and compiles one on its first use. The start waits for neither.
func TestAnExplorationIsStartedFollowedAndStopped(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	const fails, hangs = "exit 1", "exec sleep 120"
	for name, programs := range map[string]map[string]string{
		"no client works": {"python3": fails, "java": fails, "javac": fails},
		"Python hangs":    {"python3": hangs, "java": fails, "javac": fails},
		"javac hangs":     {"python3": fails, "java": fails, "javac": hangs},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runner := slices.Concat(machineWith(t, programs), []string{self, roleScenario})
			s := newTestServer(t, func(c *Config) { c.Runner, c.Filter.Toolsets = runner, []string{"explore"} })
			c, _ := overPipes(t, s, revisions[0])
			started := c.ok("scenario_explore", map[string]any{"budget_s": 60, "seed": 7})
			id := map[string]any{"id": started["id"]}
			if started["seed"] != 7.0 || started["pairs"] == 0.0 {
				t.Errorf("%v", started)
			}
			last := c.ok("scenario_explore_stop", id)
			for last["ended"] != true {
				last = c.ok("scenario_explore_wait", id)
			}
			if last["verdict"] != "interrupted" || last["pairs"] != started["pairs"] {
				t.Errorf("%v", last)
			}
		})
	}
}

// machineWith returns the words before a command that finds these shell scripts as programs, a jar of the Java client,
// and an empty cache.
func machineWith(t *testing.T, programs map[string]string) []string {
	t.Helper()
	home := t.TempDir()
	bin, jar := filepath.Join(home, "bin"), filepath.Join(home, "kafka-clients.jar")
	err := errors.Join(os.Mkdir(bin, 0o755), os.WriteFile(jar, nil, 0o644))
	for name, script := range programs {
		err = errors.Join(err, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	}
	if err != nil {
		t.Fatal(err)
	}
	return []string{
		"env", "PATH=" + bin + ":" + os.Getenv("PATH"), "JAVA_HOME=" + home, "CLASSPATH=" + jar,
		"HOME=" + home, "XDG_CACHE_HOME=" + home,
	}
}
