//go:build linux

package main

import (
	"context"
	"fmt"
)

// tlsFigures compares a cluster that speaks TLS on every port with one that does not, in turns.
func tlsFigures(ctx context.Context, clusters []*cluster) error {
	plain := clusters[0]
	defer func(label string) { plain.label = label }(plain.label)
	plain.label = "plain: "
	secure, err := start(ctx, plain.binary, plain.keep, true)
	if err != nil {
		return err
	}
	defer secure.stop()
	secure.label = "TLS: "
	small := sizes[0]
	loads, err := measureLoads(ctx, []*cluster{plain, secure}, "produce in turns", small, produceOnly)
	if err != nil {
		return err
	}
	secure.row("share of the plain rate, "+small.name, fmt.Sprintf("%.0f %%", 100*median(loads[1].rates)/median(loads[0].rates)))
	return nil
}
