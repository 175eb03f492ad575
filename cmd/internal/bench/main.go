//go:build linux

// Bench prints Ister's figures on this machine: it builds the broker, starts
// three as processes on free loopback ports, loads them with a real Kafka client
// in this process, and stops them. It asserts no speed. Client and brokers share
// the cores, so the figures are of the whole machine; compare only within a run.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"time"
)

// measure is one named measurement.
type measure struct {
	name string
	run  func(ctx context.Context, clusters []*cluster) error
}

// each makes a measurement of one cluster one of all, one after the other.
func each(run func(ctx context.Context, c *cluster) error) func(context.Context, []*cluster) error {
	return func(ctx context.Context, clusters []*cluster) error {
		for _, c := range clusters {
			if err := run(ctx, c); err != nil {
				return err
			}
		}
		return nil
	}
}

var measures = []measure{
	{"produce", measureSizes("produce", produceOnly)},
	{"consume", measureSizes("produce and consume", produceAndConsume)},
	{"single", each(singleFigures)},
	{"gap", each(gapFigures)},
	{"tls", tlsFigures},
	{"idle", each(idleFigures)},
	{"groups", each(groupFigures)},
	{"scaling", each(scalingFigures)},
	{"backup", each(backupFigures)},
	{"capacity", each(capacityFigures)},
}

func main() {
	only := flag.String("only", "", "comma-separated measurements: "+
		"produce, consume, single, gap, tls, idle, groups, scaling, backup, capacity (default all)")
	binary := flag.String("ister-bin", "", "broker binary (default: build ./cmd/ister)")
	against := flag.String("against", "", "another broker binary, measured in turns with the first")
	flag.IntVar(&rounds, "rounds", rounds, "how often produce and consume are measured")
	flag.IntVar(&onlyBytes, "bytes", 0, "produce and consume only records of so many bytes (default all)")
	keep := flag.Bool("keep", false, "keep the data directory and logs")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, *only, *binary, *against, *keep); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, only, binary, against string, keep bool) error {
	c, err := start(ctx, binary, keep, false)
	if err != nil {
		return err
	}
	defer c.stop()
	clusters := []*cluster{c}
	if against != "" {
		other, err := start(ctx, against, keep, false)
		if err != nil {
			return err
		}
		defer other.stop()
		c.label, other.label = "new: ", "old: "
		clusters = append(clusters, other)
	}
	fmt.Printf("%d brokers, RF 3, min ISR 2, fsync before ack; %d cores shared with the client; %s\n",
		len(c.Brokers()), runtime.NumCPU(), time.Now().Format(time.DateOnly))
	for _, m := range measures {
		if only != "" && !strings.Contains(","+only+",", ","+m.name+",") {
			continue
		}
		if err := m.run(ctx, clusters); err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
	}
	return nil
}

// row prints one figure of a cluster.
func (c *cluster) row(name, value string, more ...string) {
	name = c.label + name
	fmt.Printf("%-52s %14s  %s\n", name, value, strings.Join(more, "  "))
}
