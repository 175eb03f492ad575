package dataplane

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	memory "github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/remote"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func codesOf(found refusal.Findings) []refusal.Reason {
	return xslices.Map(found, func(f refusal.Finding) refusal.Reason { return f.Code })
}

// lastingStates are those in which the leader of a partition on nodes 1 and 2 takes no write.
var lastingStates = []struct {
	name  string
	enter func(c *cluster, id model.Partition)
}{
	{"below the reserve", func(c *cluster, _ model.Partition) {
		c.nodes[0].memory.SetFree(1 << 10)
		eventually(c.t, "the disk counts as full", c.nodes[0].plane.disk.full.Load)
	}},
	{"a quota", func(c *cluster, id model.Partition) { c.nodes[0].fill(id.String()) }},
	{"below min ISR", func(c *cluster, id model.Partition) {
		c.stop(c.nodes[1])
		c.must(&metadata.FenceNode{ID: 2, Epoch: c.nodes[1].epoch})
		c.isr(id, 1)
	}},
	{"no lease", func(c *cluster, _ model.Partition) {
		c.nodes[0].unheard.Store(true)
		c.nodes[0].lease.Store(false)
		c.stop(c.nodes[1])
	}},
	{"a broken log", func(c *cluster, id model.Partition) {
		c.nodes[0].unheard.Store(true) // so that it stays the leader
		c.nodes[0].plane.local(id).fault("sync", syscall.EIO)
	}},
}

// Each state is entered alone and with each later one. The test asks Produce itself whether writes are refused.
func TestNoStateThatRefusesWritesGoesUnreported(t *testing.T) {
	for i, first := range lastingStates {
		for _, second := range lastingStates[i:] {
			t.Run(first.name+" and "+second.name, func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, 2, func(cfg *Config) { cfg.DiskReserveBytes = 1 << 20 })
				id := c.topic("t", map[string]string{metadata.KeyMinISR: "2"}, 1, 2)
				c.isr(id, 1, 2)
				c.send(id, "x")
				m := c.nodes[0]
				isReported := func() bool {
					now := time.Now()
					m.plane.checks.watchWrites(now)
					isFull, _ := m.plane.checks.DiskCheck()
					return isFull || len(m.plane.checks.judgeWrites(now.Add(refusedLasting))) > 0
				}
				if isReported() {
					t.Fatal("a leader that takes writes is reported")
				}
				first.enter(c, id)
				if second.name != first.name {
					second.enter(c, id)
				}
				eventually(t, "writes are refused", func() bool {
					err := (<-m.produceLater(id, dataapi.AcksAll, tickInterval, batch("y"))).Err
					return err != nil && !refusal.Is(err, refusal.OutcomeUnknown)
				})
				eventually(t, "the check reports it", isReported)
			})
		}
	}
}

func TestAShortRefusalIsNoFinding(t *testing.T) {
	c := newCluster(t, 1, nil)
	c.topic("t", nil, 1)
	m, now := c.nodes[0], time.Now()
	m.unheard.Store(true)
	m.plane.snapshot()[0].fault("sync", syscall.EIO)
	eventually(t, "the refusal is noted", func() bool {
		m.plane.checks.watchWrites(now)
		return len(m.plane.checks.refusedWrites()) > 0
	})
	if found := m.plane.checks.judgeWrites(now.Add(refusedLasting / 2)); len(found) > 0 {
		t.Errorf("got %+v", found)
	}
}

func TestALeaderWhoseDiskHangsIsReported(t *testing.T) {
	disk := &hungFS{}
	c := newCluster(t, 1, func(cfg *Config) {
		disk.FS = cfg.FS
		cfg.FS, cfg.StallAfter = disk, tickInterval
	})
	id, m := c.topic("t", nil, 1), c.nodes[0]
	isReported := func() bool {
		now := time.Now()
		m.plane.checks.watchWrites(now)
		return len(m.plane.checks.judgeWrites(now.Add(refusedLasting))) > 0
	}
	hung := make(chan struct{})
	func() {
		disk.hung.Store(&hung)
		defer close(hung)
		m.produceLater(id, dataapi.AcksAll, time.Minute, batch("y"))
		eventually(t, "the hanging disk is reported", isReported)
	}()
	eventually(t, "the report ends", func() bool { return !isReported() })
}

// reasonsOfProduce says for each reason with which an append is refused how health learns of it, or why it need not.
var reasonsOfProduce = map[string]string{
	"DiskFull":          "DiskCheck",
	"Overloaded":        "checkProducers",
	"NotLeader":         "admits",
	"LeaseExpired":      "admits",
	"NotEnoughReplicas": "admits",
	"OutcomeUnknown":    "admits, where it lasts: a stalled disk, or no lease",

	"BatchTooLarge":      "it depends on the batch",
	"FencedLeaderEpoch":  "it depends on the request",
	"UnknownLeaderEpoch": "it depends on the request",
	"NodeNotReady":       "it depends on the transaction",
}

// The source says which refusals there are. One that is added has to be given a place above.
func TestEveryReasonToRefuseAnAppendIsAccountedFor(t *testing.T) {
	functions := map[string][]string{
		"produce.go": nil, // all
		"local.go": {
			"errNotLeading", "errDiskFull", "errNewerEpoch", "serving", "sameEpoch", "appendError",
		},
		"producer_state.go":    {"admitProducer"},
		"uncommitted.go":       {"admitToTail"},
		"transactions.go":      {"errNotJoined"},
		"../replica/leader.go": {"produce", "judgeBatch", "appendOwn"},
	}
	seen := map[string]bool{}
	for name, wanted := range functions {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if f, isFunction := n.(*ast.FuncDecl); isFunction {
				return wanted == nil || slices.Contains(wanted, f.Name.Name)
			}
			if call, isCall := n.(*ast.CallExpr); isCall && refusalName(call.Fun) == "New" {
				seen[refusalName(call.Args[0])] = true
			}
			return true
		})
	}
	for reason := range seen {
		if reasonsOfProduce[reason] == "" {
			t.Errorf("an append is refused with %s: have a check report it if it can last, and list it", reason)
		}
	}
	for reason := range reasonsOfProduce {
		if !seen[reason] {
			t.Errorf("%s is listed, and was not found in the source", reason)
		}
	}
}

// refusalName is X for refusal.X, and otherwise empty.
func refusalName(e ast.Expr) string {
	if s, isSelector := e.(*ast.SelectorExpr); isSelector {
		if pkg, isName := s.X.(*ast.Ident); isName && pkg.Name == "refusal" {
			return s.Sel.Name
		}
	}
	return ""
}

// behindAfter is what a plane finds when nothing changes for a time.
func behindAfter(p *Plane, d time.Duration) []refusal.Reason {
	now := time.Now()
	p.checks.watchBacklogs(now)
	p.checks.watchBacklogs(now.Add(d))
	return codesOf(p.checks.judgeBacklogs(now.Add(d)))
}

func TestWorkThatIsDueAndNotDoneIsReported(t *testing.T) {
	for code, test := range map[refusal.Reason]struct {
		config map[string]string
		work   func(l *local)
	}{
		"RETENTION_BEHIND":  {map[string]string{metadata.KeyRetentionBytes: "16384"}, (*local).retain},
		"COMPACTION_BEHIND": {map[string]string{metadata.KeyCleanup: "compact"}, func(l *local) { l.plane.compact(l, new(pace)) }},
	} {
		t.Run(string(code), func(t *testing.T) {
			c := newCluster(t, 1, func(cfg *Config) {
				cfg.RetentionInterval, cfg.CompactionInterval = time.Hour, time.Hour
			})
			test.config[metadata.KeySegmentBytes] = "16384"
			id, p := c.topic("t", test.config, 1), c.nodes[0].plane
			if found := behindAfter(p, time.Hour); len(found) > 0 {
				t.Fatalf("an empty log has %v", found)
			}
			for range 12 {
				c.send(id, strings.Repeat("x", 6000))
			}
			if err := p.local(id).log.Sync(); err != nil {
				t.Fatal(err)
			}
			if found := behindAfter(p, time.Minute); len(found) > 0 {
				t.Errorf("after a minute there is %v", found)
			}
			if found := behindAfter(p, time.Hour); !slices.Equal(found, []refusal.Reason{code}) {
				t.Errorf("after an hour there is %v", found)
			}
			test.work(p.local(id))
			eventually(t, "the finding ends with the work", func() bool { return len(behindAfter(p, time.Hour)) == 0 })
		})
	}
}

func TestProducerStateAtItsBoundIsReported(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, nil)
	id, m := c.topic("t", nil, 1), c.nodes[0]
	c.must(&metadata.ConfigureBrokers{Set: map[string]string{metadata.BrokerProducerEntriesMax: "2"}})
	producer := model.ProducerID(0)
	eventually(t, "a new producer is refused", func() bool {
		producer++
		return refusal.Is(m.produceAs(id, producer, 0).Err, refusal.Overloaded)
	})
	if found := codesOf(m.plane.checks.Findings()); !slices.Equal(found, []refusal.Reason{"PRODUCER_STATE_FULL"}) {
		t.Errorf("got %v", found)
	}
}

func TestWhatATieredTopicKeepsOnTheDiskIsReported(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, func(cfg *Config) {
		cfg.Remote = remote.Config{Location: t.TempDir(), ChunkBytes: 4096, Memory: memory.New(16 << 20)}
	})
	m := c.nodes[0]
	eventually(t, "the store is reached", func() bool { return m.plane.remote.Reached() != nil })
	id := c.topic("t", map[string]string{"remote.storage.enable": "true"}, 1)
	write := func() {
		for range 4 {
			c.send(id, strings.Repeat("x", 6000))
		}
	}
	write()
	eventually(t, "a shorter local retention is advised, and nothing is behind", func() bool {
		_, steps := m.plane.checks.DiskCheck()
		isAdvised := len(steps) == 1 && slices.Contains(steps[0].Command, "local.retention.ms=60000")
		return isAdvised && len(behindAfter(m.plane, time.Hour)) == 0
	})

	// Nothing after an open transaction is uploaded.
	open := record.Build(record.BuildOptions{Transactional: true, Producer: &record.Producer{ID: 7}}, record.Rec{})
	if err := m.join(id, checked(open), 1).Err; err != nil {
		t.Fatal(err)
	}
	write()
	want := []refusal.Reason{"TRANSACTION_OPEN_LONG", "UPLOADS_BEHIND"}
	if found := behindAfter(m.plane, time.Hour); !slices.Equal(found, want) {
		t.Errorf("got %v, expected %v", found, want)
	}
}

func TestDirectoriesThatStayAreReported(t *testing.T) {
	c := newCluster(t, 1, nil)
	m, now := c.nodes[0], time.Now()
	for _, name := range []string{"a-0.quarantined-1", "b-0.deleted-1"} {
		dir := path.Join(m.plane.logsDir(), name)
		err := errors.Join(m.fs.MkdirAll(dir), vfs.WriteFile(m.fs, dir+"/log", make([]byte, 2048), false))
		if err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the first look has ended", func() bool { return m.plane.checks.directories.Load() != nil })
	m.plane.checks.watchDirectories(now)
	if found := m.plane.checks.judgeDirectories(now); len(found) != 1 || found[0].Severity != refusal.SeverityInfo {
		t.Errorf("at first: %+v", found)
	}
	want := []refusal.Reason{"QUARANTINE_KEPT", "RETIRED_REPLICAS_KEPT"}
	if found := codesOf(m.plane.checks.judgeDirectories(now.Add(time.Hour))); !slices.Equal(found, want) {
		t.Errorf("after an hour: %v, expected %v", found, want)
	}
}

func TestThePaceLeavesOutBadMoments(t *testing.T) {
	began := time.Unix(1_800_000_000, 0)
	measure := func(seconds int, took func(second int) time.Duration) *time.Duration {
		var r recent
		for second := range seconds {
			now := began.Add(time.Duration(second) * time.Second)
			r.note(now, time.Minute) // a burst in each second
			r.note(now, took(second))
		}
		return r.typical(began.Add(time.Duration(seconds) * time.Second))
	}
	slowUntil := func(end int) func(int) time.Duration {
		return func(second int) time.Duration {
			if second < end {
				return time.Second
			}
			return time.Millisecond
		}
	}
	if got := measure(6, slowUntil(6)); got != nil {
		t.Errorf("six seconds give %v", *got)
	}
	for _, c := range []struct {
		seconds, slow int
		want          time.Duration
	}{{20, 20, time.Second}, {20, 8, time.Millisecond}, {120, 100, time.Millisecond}} {
		if got := measure(c.seconds, slowUntil(c.slow)); got == nil || *got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestAProcessThatKeepsStandingStillIsLate(t *testing.T) {
	const pause, tick = 700 * time.Millisecond, 10 * time.Millisecond
	var r recent
	now := time.Unix(1_800_000_000, 0)
	for range 20 {
		now = now.Add(pause)
		r.noteWorst(now, pause)
		for range 8 {
			now = now.Add(tick)
			r.noteWorst(now, 0)
		}
	}
	if got := r.typical(now); got == nil || *got != pause {
		t.Errorf("got %v, expected %v", got, pause)
	}
}
