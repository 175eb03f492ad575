//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ister-mq/ister/cmd/internal/rig"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// measure is a measurement of Ister alone, which prints its own rows.
type measure struct {
	name string
	run  func(ctx context.Context, c *cluster) error
}

var measures = []measure{
	{"pipelined", pipelinedFigures},
	{"hand-over", handOverFigures},
	{"secure", tlsFigures},
	{"idle", idleFigures},
	{"groups", groupFigures},
	{"scaling", scalingFigures},
	{"backup", backupFigures},
	{"capacity", capacityFigures},
	{"tiering-directory", tieringInDirectory},
	{"tiering-s3", tieringInS3},
	{"elastic-300", elasticFigures(300)},
	{"elastic-3000", elasticFigures(3000)},
	{"wide", wideFigures},
}

// The flags.
var (
	only = flag.String("only", "", "comma-separated names, or their first words (default all but sweep, overload, "+
		"counts and scale): "+allNames())
	isterBin = flag.String("ister-bin", "", "broker binary (default: build ./cmd/ister)")
	against  = flag.String("against", "", "another broker binary, measured in turns with the first")
	useKafka = flag.Bool("kafka", false, "measure Apache Kafka in turns, as shipped and with flush.messages=1 "+
		"(needs Java, Maven)")
	rounds      = flag.Int("rounds", 3, "how often a work is measured; the median counts")
	seconds     = flag.Float64("seconds", 5, "how long one turn is measured")
	warmUp      = flag.Duration("warm-up", 30*time.Minute, "bound of the load on Kafka until its CPU time is steady")
	within      = flag.Duration("within", 0, "leave out rounds after the first where the run would take longer")
	backlogMiB  = flag.Int("backlog-mib", 512, "size of the topics that are read, moved, compacted and deleted")
	overloadFor = flag.Duration("overload", 5*time.Minute, "how long each system is overloaded")
	linkBytes   = flag.Int64("link", 0, "bytes a second on each connection between brokers, with -only overload")
	elasticMB   = flag.Int("elastic-mb", 5000, "what a tiered cluster holds when a broker joins it")
	out         = flag.String("out", "", "write the table to OUT.md and the charts to OUT*.svg, after every work")
	keep        = flag.Bool("keep", false, "keep the data directories and logs")
	dataDir     = flag.String("dir", os.TempDir(), "where the brokers keep their data, such as /dev/shm for a tmpfs")

	scalePartitions = flag.Int("scale-partitions", 7000, "how many partitions a fourth broker joins in scale-join")
	scaleTopicCount = flag.Int("scale-topics", 6000, "how many topics scale-topics creates and deletes")
)

func allNames() string {
	names := xslices.Map(works(), func(w *work) string { return w.name })
	return strings.Join(append(names, xslices.Map(measures, func(m measure) string { return m.name })...), ", ")
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	do := run
	if os.Getenv(bulkVariable) != "" {
		do = runBulk
	}
	err := do(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	flag.Parse()
	switch {
	case flag.NArg() > 0:
		return fmt.Errorf("unexpected argument %q: select with -only", flag.Arg(0))
	case *rounds < 1 || !(*seconds > 0) || *backlogMiB < backlogMiBMin:
		return fmt.Errorf("expected -rounds of 1 or more, -seconds above 0 and -backlog-mib of %d or more",
			backlogMiBMin)
	case *overloadFor < time.Second || *elasticMB < 1 || *linkBytes < 0:
		return errors.New("expected -overload of 1s or more, -elastic-mb of 1 or more and -link of 0 or more")
	case *linkBytes > 0 && *only != "overload":
		return fmt.Errorf("got -link with -only %q, expected -only overload", *only)
	case *scalePartitions < partitionsInTopic || *scaleTopicCount < 1:
		return fmt.Errorf("got -scale-partitions %d and -scale-topics %d, expected at least %d and 1",
			*scalePartitions, *scaleTopicCount, partitionsInTopic)
	}
	if info, err := os.Stat(*dataDir); err != nil || !info.IsDir() {
		return fmt.Errorf("got -dir %q, expected a directory that exists", *dataDir)
	}
	compared, alone, err := choose(*only, *useKafka)
	if err != nil {
		return err
	}
	if len(compared) > 0 {
		err = compare(ctx, compared)
	}
	if len(alone) > 0 && ctx.Err() == nil {
		err = errors.Join(err, measureAlone(ctx, alone))
	}
	return err
}

// choose reads -only. By default a run with Kafka has what can be compared, and one without has what needs no Java.
func choose(only string, withKafka bool) (compared []*work, alone []measure, _ error) {
	if only == "" {
		if !withKafka {
			alone = measures
		}
		return slices.DeleteFunc(works(), func(w *work) bool { return w.isLong || w.needsJava && !withKafka }), alone, nil
	}
	wanted := strings.Split(only, ",")
	if strings.Contains(only, "beside") {
		wanted = append(wanted, smallAlone)
	}
	found := map[string]bool{}
	isWanted := func(name string) (is bool) {
		for _, word := range wanted {
			if name == word || strings.HasPrefix(name, word+"-") {
				found[word], is = true, true
			}
		}
		return is
	}
	compared = xslices.Filter(works(), func(w *work) bool { return isWanted(w.name) })
	alone = xslices.Filter(measures, func(m measure) bool { return isWanted(m.name) })
	if word, ok := xslices.Find(wanted, func(word string) bool { return !found[word] }); ok {
		return nil, nil, fmt.Errorf("-only: got %q, expected some of %s", word, allNames())
	}
	if xslices.Count(compared, func(w *work) bool { return w.name == "add-broker" || w.name == scaleJoinName }) > 1 {
		return nil, nil, fmt.Errorf("-only: add-broker and %s both add the fourth broker: choose one", scaleJoinName)
	}
	return compared, alone, nil
}

func measureAlone(ctx context.Context, chosen []measure) (failed error) {
	builds := []string{*isterBin}
	if *against != "" {
		builds = append(builds, *against)
	}
	var clusters []*cluster
	for i, build := range builds {
		c, err := start(ctx, rig.Options{Binary: build})
		if err != nil {
			return err
		}
		defer c.stop()
		if clusters = append(clusters, c); len(builds) > 1 {
			c.label = []string{"new: ", "old: "}[i]
		}
		c.row("build", buildOf(ctx, c.Binary))
	}
	for _, m := range chosen {
		for _, c := range clusters {
			if err := m.run(ctx, c); ctx.Err() != nil {
				return errors.Join(failed, ctx.Err())
			} else if err != nil {
				c.row(m.name, "failed", err.Error())
				failed = errors.Join(failed, fmt.Errorf("%s%s: %w", c.label, m.name, err))
			}
		}
	}
	return failed
}

// row prints one figure of a cluster.
func (c *cluster) row(name, value string, more ...string) {
	name = c.label + name
	fmt.Printf("%-52s %14s  %s\n", name, value, strings.Join(more, "  "))
}

// turnLength is -seconds.
func turnLength() time.Duration { return time.Duration(*seconds * float64(time.Second)) }
