package dataplane

import (
	"slices"
	"strings"
	"testing"
	"time"

	memory "github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/remote"
)

func TestUploadsAreJudgedByTheTimeThatIsLeft(t *testing.T) {
	t.Parallel()
	const mb = 1 << 20
	c := newCluster(t, 1, func(cfg *Config) {
		cfg.Remote = remote.Config{Location: t.TempDir(), Memory: memory.New(16 << 20)}
	})
	running := c.nodes[0].plane
	eventually(t, "the store is reached", func() bool { return running.remote.Reached() != nil })
	for name, one := range map[string]struct {
		seconds int64
		// Both are in MiB, after some seconds.
		backlog, free func(seconds int64) int64
		says          string
	}{
		"a small disk": {
			20, linear(80, 8), linear(800, -8), "grow by 8.0 MiB/s: at that rate its disk is full in 1m20s",
		},
		"a large disk":                          {20, linear(80, 8), linear(800_000, -8), ""},
		"a burst":                               {8, linear(80, 8), linear(800, -8), ""},
		"the backlog is within its usual bound": {20, linear(0, 3), linear(800, -3), ""},
		"the store catches up":                  {20, linear(300, -1), linear(800, -8), ""},
		"old records become due":                {20, linear(80, 8), linear(800, 0), ""},
		"the growth has ended long ago": {
			600, func(seconds int64) int64 { return 80 + 8*min(seconds, 20) }, linear(800, -1), "",
		},
	} {
		// The running plane would add samples of its own.
		p := &Plane{cfg: running.cfg, control: running.control, remote: running.remote}
		p.checks = newChecks(p)
		p.checks.control = running.control
		p.disk.known.Store(true)
		for second := range one.seconds + 1 {
			p.disk.free.Store(one.free(second) * mb)
			due := one.backlog(second) * mb
			p.checks.watchUploads(&tierRound{dueBytes: due, ledDueBytes: due}, time.Unix(second, 0))
		}
		found := p.checks.checkUploads()
		isSaid := slices.ContainsFunc(found, func(f refusal.Finding) bool {
			return strings.Contains(f.Message, one.says)
		})
		if isSaid != (one.says != "") {
			t.Errorf("%s: got %+v, want %q", name, found, one.says)
		}
	}
}

func linear(start, perSecond int64) func(seconds int64) int64 {
	return func(seconds int64) int64 { return start + perSecond*seconds }
}
