package brokercmd

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// Version is one word: the release, which the release build links in, else the module version, or the commit.
func Version(release string) string {
	if release != "" {
		return release
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "devel"
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && len(s.Value) >= 12 {
			return "devel-" + s.Value[:12]
		}
	}
	return "devel"
}

// VersionLine is what both `version` and `--version` of a program print.
func VersionLine(program, release string) string {
	return fmt.Sprintf("%s %s %s %s/%s\n", program, Version(release), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// NewVersionCommand makes the command `version`, which prints line.
func NewVersionCommand(line string) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			_, err := fmt.Fprint(c.OutOrStdout(), line)
			return err
		},
	}
}
