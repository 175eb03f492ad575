//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	turnTimeout = 4 * time.Minute // beyond what -seconds asks for
	// lastWorkTime is what -within keeps free for each of the works that kill or add a broker.
	lastWorkTime = 55 * time.Second
	// quietCores is what all brokers together may use when a turn begins.
	quietCores = 0.3
)

// comparison is one run of works on systems.
type comparison struct {
	began   time.Time
	works   []*work
	systems []*system // Ister is the first
	disk    diskLimits
	samples map[cell][][]float64 // for each round a value of each figure
	failed  map[cell]error
}

type cell struct {
	work   *work
	system *system
}

// compare prints each turn as it ends, and then the table. It goes on past a turn that fails.
func compare(ctx context.Context, chosen []*work) (err error) {
	c := &comparison{began: time.Now(), works: chosen, samples: map[cell][][]float64{}, failed: map[cell]error{}}
	defer func() {
		for _, s := range slices.Backward(c.systems) {
			s.stop()
		}
	}()
	if err := c.start(ctx); err != nil {
		return err
	}
	if c.disk, err = measureDisk(c.systems[0].dir); err != nil {
		return fmt.Errorf("measure the disk: %w", err)
	}
	if err := c.save(); err != nil {
		return err
	}
	c.warmUp(ctx)
	plan, took := steps(chosen, *rounds), map[*work]time.Duration{}
	for i, next := range plan {
		if next.round > 0 && !c.hasTime(took[next.work], plan[i+1:]) {
			c.say("%s: no time for round %d", next.work.name, next.round+1)
			continue
		}
		began := time.Now()
		c.round(ctx, next)
		took[next.work] = time.Since(began)
		if err = cmp.Or(c.save(), ctx.Err()); err != nil {
			break
		}
	}
	fmt.Printf("\n%s", c.table())
	if len(c.failed) > 0 {
		err = errors.Join(err, fmt.Errorf("%d of the table's cells failed", len(c.failed)))
	}
	return err
}

func (c *comparison) say(format string, args ...any) {
	fmt.Printf("%4.0fs  %s\n", time.Since(c.began).Seconds(), fmt.Sprintf(format, args...))
}

// start starts one system after another, so that each has the machine to itself.
func (c *comparison) start(ctx context.Context) error {
	add := func(s *system, err error) error {
		if err == nil {
			c.systems = append(c.systems, s)
			c.say("%s has started", s.name)
		}
		return err
	}
	err := add(startIster(ctx, "Ister", *isterBin))
	if err == nil && *against != "" {
		err = add(startIster(ctx, "other build", *against))
	}
	if err == nil && *useKafka {
		shipped, flushing, failure := startKafka(ctx)
		comparesFlush := slices.ContainsFunc(c.works, func(w *work) bool { return w.comparesFlush })
		if err = add(shipped, failure); err == nil && comparesFlush {
			c.systems = append(c.systems, flushing)
		}
	}
	return err
}

// step is one round of a work, from 0.
type step struct {
	work  *work
	round int
}

// steps orders the rounds so that -within cuts what matters least. Every work has its first round before any work has
// its second, and the further rounds of works with goals come before the other works' rounds. Works that change the
// cluster for good come last.
func steps(chosen []*work, rounds int) []step {
	var plan []step
	for _, w := range chosen {
		for round := range rounds {
			if round == 0 || !w.isOnce {
				plan = append(plan, step{w, round})
			}
		}
	}
	rank := func(s step) int {
		switch {
		case s.work.isLast:
			return 2 * rounds
		case s.round == 0 || s.work.isHeadline:
			return s.round
		}
		return rounds + s.round
	}
	slices.SortStableFunc(plan, func(a, b step) int { return cmp.Compare(rank(a), rank(b)) })
	return plan
}

// hasTime reports whether a step of this duration leaves time for the first rounds among the later steps.
func (c *comparison) hasTime(takes time.Duration, later []step) bool {
	for _, s := range later {
		if s.round == 0 && s.work.changesBrokers {
			takes += lastWorkTime
		}
	}
	return *within == 0 || time.Since(c.began)+takes < *within
}

// round gives each system a turn. A different system begins each round, since a turn may leave traces for the next.
func (c *comparison) round(ctx context.Context, next step) {
	w := next.work
	systems := xslices.Filter(c.systems, func(s *system) bool { return !s.isFlushing || w.comparesFlush })
	for i := range systems {
		s := systems[(i+next.round)%len(systems)]
		if c.failed[cell{w, s}] != nil {
			continue
		}
		values, err := c.turn(ctx, w, s)
		switch {
		case ctx.Err() != nil:
			c.say("%-18s %-16s interrupted: %v", w.name, s.name, err)
			return
		case err != nil:
			c.failed[cell{w, s}] = err
			c.say("%-18s %-16s FAILED: %v", w.name, s.name, err)
		default:
			c.samples[cell{w, s}] = append(c.samples[cell{w, s}], values)
			c.say("%-18s %-16s %s", w.name, s.name, w.describe(values))
		}
	}
}

func (c *comparison) turn(ctx context.Context, w *work, s *system) ([]float64, error) {
	timeout := turnTimeout + 2*turnLength()
	if w.isLong {
		timeout += *overloadFor + 3*time.Duration(len(sweepRates))*turnLength()
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := s.enter(ctx); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(w.figures, figure.isLatency) {
		if err := awaitCalmDisk(ctx, s.dir, 10*time.Second); err != nil {
			return nil, fmt.Errorf("wait for a calm disk: %w", err)
		}
	}
	before := s.diskUse()
	values, err := w.run(ctx, turn{s, turnLength(), turnLength() / 5, c})
	if !w.isLast {
		// The files of the turn's topics are deleted a moment after the topics, which must not happen during the next
		// turn.
		_ = s.awaitDiskUse(ctx, before+journalRoom, 20*time.Second) // What stays is no longer being deleted.
	}
	c.settle(ctx, cmp.Or(w.settles, 2*time.Second))
	return values, err
}

// journalRoom is by how much a data directory may grow without a topic.
const journalRoom = 256 << 20

// settle writes dirty pages back, and waits until all brokers are quiet. Clusters are not frozen between their
// turns, since they would wake up to expired sessions and elections.
func (c *comparison) settle(ctx context.Context, most time.Duration) {
	const look = 150 * time.Millisecond
	syncDisk(c.systems[0].dir)
	used := func() (sum time.Duration) {
		for _, s := range c.systems {
			if !s.isFlushing {
				sum += s.cpu()
			}
		}
		return sum
	}
	for began := time.Now(); time.Since(began) < most; {
		before := used()
		if sleep.For(ctx, look) != nil || (used()-before).Seconds() < quietCores*look.Seconds() {
			return
		}
	}
}

func (c *comparison) save() error {
	if *out == "" {
		return nil
	}
	err := errors.Join(
		os.WriteFile(*out+".md", []byte(c.table()), 0o644), os.WriteFile(*out+".svg", []byte(c.chart()), 0o644))
	if len(c.sweeps()) > 0 {
		err = errors.Join(err, os.WriteFile(*out+"-sweep.svg", []byte(c.sweepChart()), 0o644))
	}
	return err
}
