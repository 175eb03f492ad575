// Package broker opens broker/internal/node to the binary and to istertest. It is no public API. ARCHITECTURE.md says
// how the packages below it fit.
package broker

import (
	"context"
	"errors"

	"github.com/ister-mq/ister/broker/internal/controlplane"
	"github.com/ister-mq/ister/broker/internal/node"
)

// Config is what a node is told from outside. Get one from Load, which fills the
// defaults; then change fields at will.
type Config = node.Config

// Broker is one running node.
type Broker = node.Node

// Options are what an embedding program may give beside the Config.
type Options = node.Options

// Sources are where Load takes settings from.
type Sources = node.Sources

// Setting is one row of the table of settings.
type Setting = node.Setting

// UsageError is wrong input by whoever started the node.
type UsageError = node.UsageError

// Settings is the table of settings, in the order that help prints it.
func Settings() []Setting { return node.Settings }

// Load gathers the settings: flags, environment, config file, defaults.
func Load(sources Sources) (Config, error) { return node.Load(sources) }

// The exit statuses of a broker process, stable for scripts.
const (
	ExitClean         = 0
	ExitFault         = 1
	ExitUsage         = 2
	ExitRemoved       = controlplane.ExitRemoved       // 10: the node was removed from its cluster
	ExitWrongIdentity = controlplane.ExitWrongIdentity // 11: the data directory belongs elsewhere
	ExitDataDirInUse  = controlplane.ExitDataDirInUse  // 12: another process has the data directory
	ExitAddressInUse  = controlplane.ExitAddressInUse  // 13: a port is taken
	ExitUnreadable    = controlplane.ExitUnreadable    // 14: the cluster writes what this build does not read
)

// ExitStatus is the exit status that an error of Load, New or Run asks for.
func ExitStatus(err error) int {
	var usage *UsageError
	var known *controlplane.Error
	switch {
	case err == nil:
		return ExitClean
	case errors.As(err, &usage):
		return ExitUsage
	case errors.As(err, &known) && known.ExitStatus != 0:
		return known.ExitStatus
	}
	return ExitFault
}

// New starts a node. All its ports are bound when it returns; it serves when Ready says so.
func New(config Config, options Options) (*Broker, error) { return node.Start(config, options) }

// Run starts a node, runs it until ctx ends or it cannot go on, and stops it.
func Run(ctx context.Context, config Config, options Options) error {
	b, err := New(config, options)
	if err != nil {
		return err
	}
	ended := b.Wait(ctx)
	return errors.Join(ended, b.Stop())
}
