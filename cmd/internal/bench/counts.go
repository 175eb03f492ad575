//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/admin/perf"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const allocationsMetric = "go_memstats_mallocs_total"

// The kernel's events that are counted, as `perf list` names them.
var (
	systemCalls = []string{"raw_syscalls:sys_enter"}
	// fileCalls are the system calls that take a file position, which sockets do not have. Kafka appends without a
	// position, and so gets no figure.
	fileCalls = []string{
		"syscalls:sys_enter_pread64", "syscalls:sys_enter_pwrite64", "syscalls:sys_enter_preadv",
		"syscalls:sys_enter_pwritev", "syscalls:sys_enter_sendfile64",
	}
	wakeUps  = []string{"context-switches"}
	messages = []string{"sock:sock_send_length"}
)

// counts is what one broker does for each batch. Unlike a time, that hardly depends on the machine's noise.
func counts() *work {
	shape := openMessaging(4)
	shape.Rate, shape.BatchBytes = 10_000, shape.RecordBytes // No second record fits.
	return &work{
		name: "counts", title: "10,000 one-record batches/s, 100 partitions: a broker, for each",
		figures: []figure{
			{label: "reads and writes of files", most: 0.1}, {label: "system calls"}, {label: "wake-ups"},
			{label: "messages sent"}, {label: "allocations"},
		},
		isOnce: true, isLong: true,
		run: func(ctx context.Context, t turn) ([]float64, error) {
			return withSession(ctx, t.endpoint, shape, func(s *perf.Session) ([]float64, error) { return t.count(ctx, s) })
		},
	}
}

func (t turn) count(ctx context.Context, session *perf.Session) ([]float64, error) {
	// Logs with a write cache write nothing at first, so the lead-in is as long as the measurement.
	if _, err := session.Measure(ctx, perf.Limit{Duration: t.length}); err != nil {
		return nil, err
	}
	before, err := t.metric(ctx, allocationsMetric)
	if err != nil {
		return nil, err
	}
	var result perf.Result
	pids := t.PIDs()
	values, err := countEvents(ctx, pids, [][]string{fileCalls, systemCalls, wakeUps, messages}, func() (err error) {
		result, err = session.Measure(ctx, perf.Limit{Duration: t.length})
		return err
	})
	if err != nil {
		return nil, err
	}
	after, err := t.metric(ctx, allocationsMetric)
	values = append(values, after-before)
	if t.isJVM {
		values[0], values[len(values)-1] = unmeasured, unmeasured
	}
	for i := range values {
		values[i] /= float64(result.Count) * float64(len(pids))
	}
	return values, err
}

// countEvents makes `perf stat` count in some processes while during runs. It gives the sum of each group of events.
func countEvents(ctx context.Context, pids []int, groups [][]string, during func() error) ([]float64, error) {
	args := []string{"stat", "-x,", "-p", strings.Join(xslices.Map(pids, strconv.Itoa), ",")}
	for _, events := range groups {
		args = append(args, "-e", strings.Join(events, ","))
	}
	// perf counts for as long as cat runs. So the echo of a byte shows that counting has begun, and closing the input
	// ends it.
	cmd := exec.CommandContext(ctx, "perf", append(args, "--", "cat")...)
	var report bytes.Buffer
	cmd.Stderr = &report
	input, err1 := cmd.StdinPipe()
	output, err2 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("counts need Linux's perf: %w", err)
	}
	_, err := input.Write([]byte{'\n'})
	if err == nil {
		_, err = io.ReadFull(output, make([]byte, 1))
	}
	if err == nil {
		err = during()
	}
	_ = input.Close() // It fails only if perf has ended, which Wait tells.
	if waitErr := cmd.Wait(); waitErr != nil {
		return nil, fmt.Errorf("perf stat, which needs root and Linux 6.3: %w\n%s", waitErr, &report)
	}
	return xslices.Map(groups, func(events []string) float64 { return sumOf(events, report.String()) }), err
}

// sumOf reads the lines COUNT,UNIT,EVENT,... of a report. The sum is unmeasured if one of the events was not counted.
func sumOf(events []string, report string) (sum float64) {
	for _, event := range events {
		count := unmeasured
		for line := range strings.Lines(report) {
			text, _, isOfEvent := strings.Cut(line, ",,"+event+",")
			if value, err := strconv.ParseFloat(text, 64); isOfEvent && err == nil {
				count = value
			}
		}
		sum += count
	}
	return sum
}
