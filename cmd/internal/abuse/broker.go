//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/process"
)

// victim is the broker process that is attacked.
type victim struct {
	setups.Cluster
	name               string
	kafka, admin, raft string
	gateways           setups.Gateways
	member             json.RawMessage // whom callers of the node-to-node port say to be
	everything         []byte          // a replication request
}

// newVictim starts a broker, which may have so many open files; 0: as it comes.
func newVictim(ctx context.Context, binary, dir string, descriptors int, hasGateways bool) (*victim, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if descriptors > 0 {
		script := fmt.Sprintf("#!/bin/sh\nulimit -n %d\nexec %q \"$@\"\n", descriptors, binary)
		binary = filepath.Join(dir, "limited-ister")
		if err := os.WriteFile(binary, []byte(script), 0o700); err != nil {
			return nil, err
		}
	}
	cluster, err := process.Setup{}.New(ctx, setups.Options{Dir: dir, Binary: binary})
	if err != nil {
		return nil, err
	}
	if hasGateways {
		cluster.(setups.GatewayOpener).OpenGateways(allGateways)
		cluster.(process.Flagged).SetFlags(gatewayMemory)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*longestStart)
	defer cancel()
	brokers, err := cluster.Form(ctx, 1)
	if err != nil {
		cluster.Close(context.WithoutCancel(ctx))
		return nil, err
	}
	b := brokers[0]
	return &victim{Cluster: cluster, name: b.Name, kafka: b.Kafka, admin: b.Admin, raft: b.Raft, gateways: b.Gateways}, nil
}

// start runs the broker again and gives the time until it is ready.
func (v *victim) start(ctx context.Context) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*longestStart)
	defer cancel()
	started := time.Now()
	err := process.StartReady(ctx, v.Cluster, v.name)
	return time.Since(started), err
}

// stop sends SIGTERM and gives the time until the process ended, and how it did.
func (v *victim) stop(ctx context.Context) (time.Duration, error) {
	started := time.Now()
	exit, err := v.Stop(ctx, v.name, 2*longestStop)
	if err == nil && exit != (setups.Exit{}) {
		err = fmt.Errorf("exit %+v", exit)
	}
	return time.Since(started), err
}

// peak is the most memory that the process had, in bytes.
func (v *victim) peak() int64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", v.Brokers()[0].PID))
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, "VmHWM:"); ok {
			kib, _ := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
			return kib << 10
		}
	}
	return 0
}
