//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ister-mq/ister/setups"
)

// victim is the broker process that is attacked.
type victim struct {
	binary, dir        string
	kafka, admin, raft string
	descriptors        int // its limit on open files; 0: as it comes
	ports              setups.Ports
	member             json.RawMessage // whom callers of the node-to-node port say to be
	everything         []byte          // a replication request
	cmd                *exec.Cmd
	ended              chan struct{} // closed when the process has ended
	exit               error         // how; read after ended
}

func newVictim(binary, dir string, descriptors int) (*victim, error) {
	v := &victim{binary: binary, dir: dir, descriptors: descriptors}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	addresses, err := v.ports.TakeAddresses(3)
	if err != nil {
		return nil, err
	}
	v.kafka, v.admin, v.raft = addresses[0], addresses[1], addresses[2]
	return v, nil
}

// start runs the broker and gives the time until it is ready.
func (v *victim) start(ctx context.Context) (time.Duration, error) {
	log, err := os.OpenFile(filepath.Join(v.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	defer log.Close()
	command := []string{v.binary, "broker", "--data-dir", filepath.Join(v.dir, "data"), "--broker-addr", v.kafka, "--admin-addr", v.admin, "--raft-addr", v.raft}
	if v.descriptors > 0 {
		command = append([]string{"sh", "-c", fmt.Sprintf(`ulimit -n %d; exec "$@"`, v.descriptors), "sh"}, command...)
	}
	v.cmd = exec.Command(command[0], command[1:]...)
	v.cmd.Stdout, v.cmd.Stderr = log, log
	v.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	started := time.Now()
	if err := v.cmd.Start(); err != nil {
		return 0, err
	}
	v.ended = make(chan struct{})
	go func(cmd *exec.Cmd, ended chan struct{}) {
		v.exit = cmd.Wait()
		close(ended)
	}(v.cmd, v.ended)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		if answer, err := http.Get("http://" + v.admin + "/readyz"); err == nil {
			answer.Body.Close()
			if answer.StatusCode == http.StatusOK {
				return time.Since(started), nil
			}
		}
		select {
		case <-v.ended:
			return 0, fmt.Errorf("the broker ended while it started: %w; see %s", v.exit, log.Name())
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-tick.C:
			if time.Since(started) > 2*longestStart {
				return 0, fmt.Errorf("the broker was not ready within %s; see %s", 2*longestStart, log.Name())
			}
		}
	}
}

// stop sends SIGTERM and gives the time until the process ended, and how it did.
func (v *victim) stop() (time.Duration, error) {
	started := time.Now()
	if err := v.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		<-v.ended
		return 0, fmt.Errorf("it had ended before: %w", v.exit)
	}
	select {
	case <-v.ended:
		return time.Since(started), v.exit
	case <-time.After(2 * longestStop):
		v.kill()
		return time.Since(started), errors.New("it was killed")
	}
}

func (v *victim) kill() {
	_ = v.cmd.Process.Kill() // it has ended if this fails
	<-v.ended
}

// peak is the most memory that the process had, in bytes.
func (v *victim) peak() int64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", v.cmd.Process.Pid))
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
