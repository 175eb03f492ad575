//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/capacity"
	"github.com/ister-mq/ister/cmd/internal/rig"
)

// The load that is planned and then run.
const (
	plannedTopic        = "bench-capacity"
	plannedRecords      = 4000 // in a second
	plannedBytes        = 4000 // of a record; a quarter of them compress
	plannedReaders      = 2
	plannedRetention    = 10 * time.Second
	plannedSegmentBytes = 4 << 20
	// plannedRun has room for the retention and for two of its rounds, so that the disk reaches its highest.
	plannedRun = 75 * time.Second
	// plannedSample is how long the load runs before the plan, which measures its records.
	plannedSample = 2 * time.Second
	// planErrorMax is by how much the plan may miss what is used.
	planErrorMax = 0.2
)

// capacityFigures asks `ister admin capacity plan`, runs that load, and fails when the plan misses what the kernel has
// counted. It starts brokers of its own, whose disks have nothing else.
func capacityFigures(ctx context.Context, like *cluster) error {
	c, err := start(ctx, rig.Options{Binary: like.Binary})
	if err != nil {
		return err
	}
	defer c.stop()
	producer, err := c.kafka(kgo.DefaultProduceTopic(plannedTopic),
		kgo.ProducerBatchCompression(kgo.SnappyCompression()))
	if err != nil {
		return err
	}
	defer producer.Close()
	plan, err := c.askPlan(ctx, producer)
	if err != nil {
		return err
	}
	used, err := c.runPlanned(ctx, producer)
	if err != nil {
		return err
	}
	for _, f := range []struct {
		name, unit    string
		planned, used float64
	}{
		{"disk at its highest", "MB", float64(plan.DiskBytes), float64(used.DiskBytes)},
		{"network in", "MB/s", plan.In, used.In},
		{"network out", "MB/s", plan.Out, used.Out},
	} {
		miss := f.planned/f.used - 1
		like.row("planned load: "+f.name, fmt.Sprintf("%.1f %s", f.used/1e6, f.unit),
			fmt.Sprintf("planned %.1f %s, %+.1f %%", f.planned/1e6, f.unit, 100*miss))
		if math.Abs(miss) > planErrorMax {
			err = errors.Join(err, fmt.Errorf("%s: the plan misses by %+.1f %%, expected at most %.0f %%",
				f.name, 100*miss, 100*planErrorMax))
		}
	}
	return err
}

// askPlan makes the topic, writes a sample, and runs the command as a person would.
func (c *cluster) askPlan(ctx context.Context, producer *kgo.Client) (capacity.Need, error) {
	settings := map[string]*string{
		"retention.ms":  kadm.StringPtr(fmt.Sprint(plannedRetention.Milliseconds())),
		"segment.bytes": kadm.StringPtr(fmt.Sprint(plannedSegmentBytes)),
	}
	if _, err := kadm.NewClient(producer).CreateTopic(ctx, partitions, 3, settings, plannedTopic); err != nil {
		return capacity.Need{}, fmt.Errorf("create topic %s: %w", plannedTopic, err)
	}
	if _, err := c.writePlanned(ctx, producer, plannedSample); err != nil {
		return capacity.Need{}, err
	}
	command := exec.CommandContext(ctx, c.Binary, "admin", "capacity", "plan", "--output", "json",
		"--admin-addr", c.Brokers()[0].Admin, "--retention", plannedRetention.String(),
		"--rate", fmt.Sprint(plannedRecords*plannedBytes), "--record-size", fmt.Sprint(plannedBytes),
		"--readers", fmt.Sprint(plannedReaders), "--partitions", fmt.Sprint(partitions))
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		return capacity.Need{}, fmt.Errorf("ask for the plan: %w\n%s", err, out)
	}
	var answer capacity.Answer
	err = json.Unmarshal(out, &answer)
	return answer.Now, err
}

// runPlanned runs the producer and the readers, and says what the brokers used.
func (c *cluster) runPlanned(ctx context.Context, producer *kgo.Client) (used capacity.Need, err error) {
	var readers sync.WaitGroup
	defer readers.Wait()
	for range plannedReaders {
		reader, err := c.kafka(kgo.ConsumeTopics(plannedTopic),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
		if err != nil {
			return used, err
		}
		defer reader.Close()
		readers.Go(func() {
			for ctx.Err() == nil && !reader.PollFetches(ctx).IsClientClosed() {
			}
		})
	}
	inBefore, outBefore, err := c.socketBytes(ctx)
	if err != nil {
		return used, err
	}
	began := time.Now()
	if used.DiskBytes, err = c.writePlanned(ctx, producer, plannedRun); err != nil {
		return used, err
	}
	took := time.Since(began)
	if took > plannedRun+plannedRun/20 {
		return used, fmt.Errorf("the load took %v, expected %v: repeat when the machine is less busy", took, plannedRun)
	}
	in, out, err := c.socketBytes(ctx)
	used.In, used.Out = (in-inBefore)/took.Seconds(), (out-outBefore)/took.Seconds()
	return used, err
}

// writePlanned writes at the planned rate, and returns the most that the data directories held meanwhile.
func (c *cluster) writePlanned(ctx context.Context, producer *kgo.Client, span time.Duration) (int64, error) {
	const burst, look = plannedRecords / 100, plannedRecords / 4 // records between two pauses, and two looks at the disk
	sent, began, highest := kgo.AbortingFirstErrPromise(producer), time.Now(), int64(0)
	for n := 0; n < int(span.Seconds())*plannedRecords && ctx.Err() == nil; n++ {
		if n%burst == 0 {
			time.Sleep(time.Until(began.Add(time.Duration(n) * time.Second / plannedRecords)))
		}
		if n%look == 0 {
			now, err := c.diskBytes()
			if err != nil {
				return 0, err
			}
			highest = max(highest, now)
		}
		value := make([]byte, plannedBytes)
		_, _ = rand.Read(value[:plannedBytes*3/4]) // never fails
		producer.Produce(ctx, &kgo.Record{Value: value}, sent.Promise())
	}
	return highest, errors.Join(sent.Err(), ctx.Err())
}

// diskBytes counts the blocks of all files of the brokers.
func (c *cluster) diskBytes() (total int64, err error) {
	err = filepath.Walk(c.dir, func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // retention has just deleted it
		}
		if err == nil {
			total += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	})
	return total, err
}

// socketBytes is what the open TCP connections of the brokers have carried, without the headers of packets.
func (c *cluster) socketBytes(ctx context.Context) (in, out float64, err error) {
	text, err := exec.CommandContext(ctx, "ss", "--tcp", "--info", "--numeric", "--processes", "--oneline").Output()
	if err != nil {
		return 0, 0, fmt.Errorf("count the traffic with ss, of the package iproute2: %w", err)
	}
	sums := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		for _, n := range c.Brokers() {
			if !strings.Contains(line, fmt.Sprintf("pid=%d,", n.PID)) {
				continue
			}
			for _, field := range strings.Fields(line) {
				name, value, _ := strings.Cut(field, ":")
				number, _ := strconv.ParseFloat(value, 64) // 0 for the fields that are no numbers
				sums[name] += number
			}
		}
	}
	return sums["bytes_received"], sums["bytes_acked"], nil
}
