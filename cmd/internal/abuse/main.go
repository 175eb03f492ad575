//go:build linux

// Abuse attacks brokers as a stranger with ordinary sockets could, and checks that this
// is nobody else's trouble. Each attack has a broker process of its own on free
// loopback ports. While it goes on, an honest client is served (99 of 100 requests
// within a second), the broker stays below 1.5 GiB with default settings, ends in order
// within 10 s of SIGTERM, and is ready again after a restart with everything that was
// acknowledged.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"time"

	"github.com/ister-mq/ister/cmd/internal/rig"
)

// The bounds that every attack is held to.
const (
	slowest99th  = time.Second
	largestBytes = 1536 << 20
	longestStop  = 10 * time.Second
	longestStart = 30 * time.Second
)

func main() {
	only := flag.String("only", "", "comma-separated attacks (default: all)")
	binary := flag.String("ister-bin", "", "broker binary (default: build ./cmd/ister)")
	lasting := flag.Duration("for", 6*time.Second, "how long each attack lasts; the crowd stays for at least a minute")
	keep := flag.Bool("keep", false, "keep the data directories and logs")
	list := flag.Bool("list", false, "list the attacks and end")
	flag.Parse()
	if *list {
		for _, a := range attacks {
			fmt.Printf("%-20s %s\n", a.name, a.what)
		}
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	ok, err := run(ctx, *only, *binary, *lasting, *keep)
	if err != nil {
		fmt.Fprintln(os.Stderr, "abuse:", err)
		os.Exit(2)
	}
	if !ok {
		os.Exit(1)
	}
}

func run(ctx context.Context, only, binary string, lasting time.Duration, keep bool) (ok bool, err error) {
	dir, err := os.MkdirTemp("", "ister-abuse-")
	if err != nil {
		return false, err
	}
	defer func() { rig.RemoveUnless(keep || !ok, dir) }()
	if binary, err = rig.Binary(ctx, rig.Options{Dir: dir, Binary: binary}); err != nil {
		return false, err
	}
	fmt.Printf("%-20s %8s %8s %8s %8s %9s %8s %8s\n", "attack", "served", "p50", "p99", "longest", "peak MiB", "stop", "ready")
	ok = true
	for _, a := range attacks {
		if only != "" && !strings.Contains(","+only+",", ","+a.name+",") {
			continue
		}
		o, err := a.run(ctx, binary, filepath.Join(dir, a.name), max(lasting, a.lastsAtLeast))
		if err != nil {
			return false, fmt.Errorf("%s: %w", a.name, err)
		}
		fmt.Printf("%-20s %8d %8s %8s %8s %9d %8s %8s\n", a.name, o.served, short(o.p50), short(o.p99), short(o.longest), o.peakBytes>>20, short(o.stop), short(o.ready))
		for _, wrong := range o.judge() {
			ok = false
			fmt.Printf("  FAIL  %s: %s\n", a.name, wrong)
		}
	}
	return ok, nil
}

func short(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%.1fms", float64(d.Microseconds())/1000)
	}
	return fmt.Sprintf("%.1fs", d.Seconds())
}

// outcome is what one attack did to its broker and to the honest client.
type outcome struct {
	served            int
	p50, p99, longest time.Duration
	failed            error // of the honest client
	peakBytes         int64
	peakMax           int64
	stop, ready       time.Duration
	exit              error // nil: the broker ended in order
	lost              error // nil: every acknowledged record is there after the restart
}

func (o outcome) judge() (wrong []string) {
	say := func(bad bool, format string, args ...any) {
		if bad {
			wrong = append(wrong, fmt.Sprintf(format, args...))
		}
	}
	say(o.failed != nil, "the honest client failed: %v", o.failed)
	say(o.served < 20, "the honest client was served %d times, want 20 or more", o.served)
	say(o.p99 > slowest99th, "the honest client's 99th percentile is %s, want at most %s", o.p99, slowest99th)
	say(o.peakBytes > o.peakMax, "the broker took %d MiB, want at most %d", o.peakBytes>>20, o.peakMax>>20)
	say(o.stop > longestStop, "the broker ended %s after SIGTERM, want at most %s", o.stop, longestStop)
	say(o.exit != nil, "the broker did not end in order: %v", o.exit)
	say(o.ready > longestStart, "the broker was ready %s after its restart, want at most %s", o.ready, longestStart)
	say(o.lost != nil, "after the restart: %v", o.lost)
	return wrong
}
