package main

import (
	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/cmd/internal/brokercmd"
)

// version is set by the release build; otherwise the build information tells.
var version string

func versionText() string { return brokercmd.Version(version) }

func versionLine() string { return brokercmd.VersionLine("ister", version) }

func newVersionCommand() *cobra.Command { return brokercmd.NewVersionCommand(versionLine()) }

func newBrokerCommand() *cobra.Command { return brokercmd.New(versionText()) }
