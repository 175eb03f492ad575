package command

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/attach"
)

func (c *common) doctorCommand() *cobra.Command {
	var setup string
	var ofSetup setupFlags
	cmd := &cobra.Command{
		Use: "doctor", Short: "Say what is missing on this machine, and how to get it", Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			chosen, err := c.toCheck(cmd.Context(), setup, &ofSetup)
			if err != nil {
				return err
			}
			out, fatal := cmd.OutOrStdout(), 0
			findings := c.examine(cmd.Context(), chosen, func(heading string, news []setups.Finding) {
				if heading != "" && !c.json() {
					fmt.Fprintf(out, "setup %s\n", heading)
				}
				for _, f := range news {
					if !f.OK && f.Fatal {
						fatal++
					}
					if !c.json() {
						showFinding(out, f)
					}
				}
			})
			if c.json() {
				if err := printJSON(out, findings); err != nil {
					return err
				}
			}
			if fatal > 0 {
				return &exitError{code: runfile.ExitEnvironment, err: fmt.Errorf("%s missing", plural.Count(fatal, "thing")), silent: c.json()}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&setup, "setup", "", "only what this setup needs (default: every setup that starts brokers on this machine)")
	ofSetup.add(cmd)
	return cmd
}

// examine looks at the runs directory and at what some setups need. Each is told to found before the next is looked at.
func (c *common) examine(ctx context.Context, chosen []setups.Setup, found func(setup string, news []setups.Finding)) []setups.Finding {
	findings := []setups.Finding{c.checkRunsDir()}
	found("", findings)
	for _, setup := range chosen {
		news := slices.Concat(setup.Check(ctx), c.checkDisk(setup), checkSmallDisks(setup))
		found(setup.Name(), news)
		findings = append(findings, news...)
	}
	return findings
}

func showFinding(out io.Writer, f setups.Finding) {
	mark := "ok  "
	if !f.OK {
		mark = "MISS"
	}
	fold(out, fmt.Sprintf("%s  %-19s ", mark, f.Code), f.Message, "")
	if !f.OK {
		fold(out, padded("", 26), f.Remedy, "")
	}
}

// toCheck are the setups that doctor looks at. Without a name that is all but
// attach and kubernetes, which are about a cluster and not about this machine, and kafka.
func (c *common) toCheck(ctx context.Context, name string, f *setupFlags) ([]setups.Setup, error) {
	if name == "" && f.attach.given() != "" {
		name = attach.Setup{}.Name()
	}
	if name == "" && f.kubernetes.given() != "" {
		name = f.kubernetes.Name()
	}
	var chosen []setups.Setup
	var known []string
	for _, setup := range c.setups {
		known = append(known, setup.Name())
		if name == setup.Name() {
			applied, err := f.applied(ctx, setup)
			return []setups.Setup{applied}, err
		}
		if needs := setupNeeds[setup.Name()]; !slices.Contains(needs, needCluster) && !slices.Contains(needs, needJava) {
			chosen = append(chosen, setup)
		}
	}
	if name != "" {
		return nil, &usageError{fmt.Errorf("no setup is called %s", name), spec.Suggest(name, known)}
	}
	return chosen, nil
}

// checkSmallDisks names the scenarios that this machine or user keeps from running. All others run, so it is not fatal.
func checkSmallDisks(setup setups.Setup) []setups.Finding {
	refused := setups.Cannot(setup, setups.AbilityFillDisk)
	if refused == nil || !refused.Here {
		return nil
	}
	names := slices.DeleteFunc(catalog.Names(), func(name string) bool {
		s, err := load(name)
		return err != nil || s.Limits.DiskBytes == 0
	})
	message := fmt.Sprintf("%s cannot run: %s", strings.Join(names, " and "), refused.Why)
	return []setups.Finding{{Code: "SMALL_DISKS", Message: message, Remedy: refused.Remedy}}
}

// checkRunsDir looks whether runs can be written, without leaving anything.
func (c *common) checkRunsDir() setups.Finding {
	f := setups.Finding{Code: "RUNS_DIRECTORY", OK: true, Message: "runs go to " + c.runsDir}
	probe, err := os.MkdirTemp(c.nearestToRunsDir(), ".scenario-doctor-")
	if err == nil {
		err = os.Remove(probe)
	}
	if err != nil {
		f.OK, f.Fatal, f.Message, f.Remedy = false, true, err.Error(), "give a directory that can be written with --runs-dir"
	}
	return f
}

// checkDisk looks whether the main scenario has room.
func (c *common) checkDisk(setup setups.Setup) []setups.Finding {
	s, err := load("broker-scaling")
	if err != nil {
		return []setups.Finding{{Code: "DISK_SPACE", Message: "what a run needs is unknown: " + err.Error()}}
	}
	return run.CheckDisk(c.nearestToRunsDir(), setup, s, nil)
}

// nearestToRunsDir is the runs directory, or its nearest parent that exists.
func (c *common) nearestToRunsDir() string {
	for dir := c.runsDir; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); err == nil || dir == filepath.Dir(dir) {
			return dir
		}
	}
}
