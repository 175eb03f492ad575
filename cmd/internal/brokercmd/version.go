package brokercmd

import (
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
)

// nextRelease is the release that follows the one in packaging/VERSION.
const nextRelease = "0.7.0"

// commit is linked in by the Makefile.
var commit string

// pseudoVersion finds the commit in the version that Go makes up for a commit without a tag.
var pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{12}(?:\+dirty)?)$`)

// Version is one word: the release, which the release build links in, or else the version of a build from source.
func Version(release string) string {
	if release != "" {
		return release
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return sourceVersion(info, commit)
}

// sourceVersion is the module's tag, or else a development version of the next release, with the commit if it is known.
func sourceVersion(info *debug.BuildInfo, linkedCommit string) string {
	const development = nextRelease + "-dev"
	if linkedCommit != "" {
		return development + "+" + linkedCommit
	}
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil {
		return development + "+" + strings.ReplaceAll(m[1], "+", "-")
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && len(s.Value) >= 12 {
			return development + "+" + s.Value[:12]
		}
	}
	return development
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
