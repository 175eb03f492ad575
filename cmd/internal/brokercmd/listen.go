package brokercmd

import (
	"cmp"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/ister-mq/ister/broker"
)

const (
	defaultHostFlag = "default-listen-host"
	defaultHostHelp = "for containers: where the Kafka and admin ports listen if no config file or listen address is " +
		"given; it needs --secure or --insecure"
	noChoice = "the container's ports are open to other machines, so choose who is served: set ISTER_SECURE=true " +
		"for TLS and logins, or ISTER_INSECURE=true to let whoever reaches a port read and delete everything"
)

// withDefaultHost makes a broker without settings reachable through a container's published ports. The image cannot
// pass the addresses as flags, which would override the user's environment variables.
func withDefaultHost(sources broker.Sources, host string) (broker.Sources, error) {
	given := func(names ...string) bool {
		return slices.ContainsFunc(broker.Settings(), func(s broker.Setting) bool {
			_, isFlag := sources.Flag(s.Name)
			value, isSet := sources.Env(s.Env())
			return slices.Contains(names, s.Name) && (isFlag || isSet && value != "")
		})
	}
	file, hasFile := sources.Env(ConfigFileVariable)
	if host == "" || sources.File != "" || hasFile && file != "" ||
		given("broker-addr", "admin-addr", "raft-addr", "prom-exporter", "listeners") {
		return sources, nil
	}
	defaults := map[string]string{
		"broker-addr": net.JoinHostPort(host, "6650"), "admin-addr": net.JoinHostPort(host, "50051"),
	}
	// A data directory remembers that its cluster speaks TLS, so --secure need not be repeated.
	dataDir, isFlag := sources.Flag("data-dir")
	if !isFlag {
		dataDir, _ = sources.Env("ISTER_DATA_DIR")
	}
	_, noTLS := os.Stat(filepath.Join(cmp.Or(dataDir, "ister-data"), "tls", "ca.crt"))
	if noTLS != nil && !given("secure", "insecure") {
		// The broker would refuse too, but would name a flag that the user has not given.
		return sources, &broker.UsageError{Text: noChoice}
	}
	flags := sources.Flag
	sources.Flag = func(name string) (string, bool) {
		if value, ok := defaults[name]; ok {
			return value, true
		}
		return flags(name)
	}
	return sources, nil
}
