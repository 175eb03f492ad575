//go:build linux

package main

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/cmd/internal/rig"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

//go:embed wide.txt
var wideScript string

// wideGrowth is how many times the large cluster has the topics, groups and records of the usual one.
const wideGrowth = 10

// cost is what one row took.
type cost struct {
	wall time.Duration
	cpu  time.Duration // of the brokers and the command or MCP server
}

// wideRow is a line of wide.txt.
type wideRow struct {
	line         string
	usual, large cost
}

// wideFigures times the rows of wide.txt on a usual cluster and on a large one, and prints the slowest first.
func wideFigures(ctx context.Context, like *cluster) error {
	reads, changes, _ := strings.Cut(wideScript, "\n[changes]\n")
	lines := slices.Concat(wideLines(reads), wideLines(changes))
	usual, err := timeWide(ctx, like.Binary, 1, wideLines(reads), wideLines(changes))
	if err != nil {
		return fmt.Errorf("the usual cluster: %w", err)
	}
	large, err := timeWide(ctx, like.Binary, wideGrowth, wideLines(reads), wideLines(changes))
	if err != nil {
		return fmt.Errorf("the large cluster: %w", err)
	}
	rows := make([]wideRow, len(lines))
	for i, line := range lines {
		rows[i] = wideRow{line, usual[i], large[i]}
	}
	slices.SortStableFunc(rows, func(a, b wideRow) int { return cmp.Compare(b.large.wall, a.large.wall) })
	const columns = "%s%9v %9v %9v %9v  %.100s\n"
	fmt.Printf(columns, like.label, "usual ms", "large ms", "usual CPU", "large CPU", "")
	for _, r := range rows {
		fmt.Printf(columns, like.label, r.usual.wall.Milliseconds(), r.large.wall.Milliseconds(),
			r.usual.cpu.Milliseconds(), r.large.cpu.Milliseconds(), r.line)
	}
	return nil
}

func wideLines(section string) []string {
	return xslices.Filter(strings.Split(section, "\n"), func(line string) bool { return line != "" && line[0] != '#' })
}

// timeWide returns the cost of each read, which is that of its median round, and then of each change.
func timeWide(ctx context.Context, binary string, size int, reads, changes []string) (costs []cost, failed error) {
	c, err := start(ctx, rig.Options{Binary: binary})
	if err != nil {
		return nil, err
	}
	defer c.stop()
	u, err := newUser(ctx, c)
	if err != nil {
		return nil, err
	}
	defer u.close()
	leave, err := populate(ctx, u, size)
	if err != nil {
		return nil, err
	}
	defer leave()
	// A round has every read once, so that none is answered from what the console keeps for a second.
	samples := make([][]cost, len(reads))
	for range *rounds {
		for i, line := range reads {
			took, err := u.time(ctx, line)
			samples[i], failed = append(samples[i], took), errors.Join(failed, err)
		}
	}
	for _, of := range samples {
		slices.SortFunc(of, func(a, b cost) int { return cmp.Compare(a.wall, b.wall) })
		costs = append(costs, of[len(of)/2])
	}
	for _, line := range changes {
		took, err := u.time(ctx, line)
		costs, failed = append(costs, took), errors.Join(failed, err)
	}
	return costs, failed
}
