//go:build linux

package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"

	"github.com/ister-mq/ister/admin/perf"
	"github.com/ister-mq/ister/cmd/internal/rig"
)

// tlsFigures compares a cluster that speaks TLS on every port with one that does not, in turns.
func tlsFigures(ctx context.Context, plain *cluster) error {
	ca := filepath.Join(plain.dir, "ca.pem")
	if out, err := exec.CommandContext(ctx, plain.Binary, "certs", "create-ca", ca).CombinedOutput(); err != nil {
		return fmt.Errorf("make a CA: %w\n%s", err, out)
	}
	secure, err := start(ctx, rig.Options{Binary: plain.Binary, CAFile: ca})
	if err != nil {
		return err
	}
	defer secure.stop()
	rates := map[*cluster][]float64{}
	for round := range *rounds + 1 {
		for _, c := range []*cluster{plain, secure} {
			result, err := withSession(ctx, c.endpoint, batches(100), func(s *perf.Session) (perf.Result, error) {
				return s.Measure(ctx, perf.Limit{Duration: turnLength()})
			})
			if err != nil {
				return err
			}
			if round > 0 { // The first warms up.
				rates[c] = append(rates[c], result.PerSecond())
			}
		}
	}
	plain.row("produce 100 B with TLS on every port", fmt.Sprintf("%.0f/s", median(rates[secure])),
		fmt.Sprintf("%.0f %% of the plain rate", 100*median(rates[secure])/median(rates[plain])))
	return nil
}
