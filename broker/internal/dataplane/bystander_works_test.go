package dataplane

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	memory "github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/remote"
	"github.com/ister-mq/ister/broker/internal/verify"
)

// bulkWork is something that happens to all partitions of a topic at once.
type bulkWork struct {
	name string
	// run returns once it has seen that the work is done.
	run      func(wide)
	replicas []model.NodeID // nil: all nodes, and the first leads
	hasStore bool
	// workers are the functions that do it in the background; see TestEveryBackgroundWorkerIsListed.
	workers string
}

var bulkWorks = []bulkWork{
	{name: "retention", run: wide.expire, workers: "retentionLoop deleteAsTold"},
	{name: "retention under writes", run: wide.expireUnderWrites, workers: "queueAfter serve"},
	{name: "deleting records", run: wide.deleteAll, workers: "deletionLoop advanceEach"},
	{name: "deleting a topic", run: wide.deleteTopic, workers: "discardAll purgeLoop"},
	{name: "truncation", run: wide.truncate, replicas: []model.NodeID{2, 1, 3}, workers: "cutLater"},
	{name: "rolls", run: wide.roll, workers: "housekeepingLoop marker"},
	{name: "compaction", run: wide.compact, workers: "compactLoop"},
	{name: "moves", run: wide.move, replicas: []model.NodeID{1, 2}, workers: "openNew agesLoop isrLoop"},
	{name: "moves after a deletion", run: wide.moveDeleted, replicas: []model.NodeID{1, 2}},
	{name: "copying lost files", run: wide.copyLost, workers: "presenceLoop repairLoop"},
	{name: "salvage", run: wide.salvage, replicas: []model.NodeID{1}},
	{name: "uploads", run: wide.upload, hasStore: true, workers: "tierLoop startLanes"},
	{name: "verify", run: wide.verify},
	{name: "backup", run: wide.backUp},
}

// otherWorkers have no kind of bulk work, each for a reason.
var otherWorkers = map[string]string{
	"it starts other workers":                  "start startInTurn own",
	"it runs in every kind":                    "run NewFlusher plan",
	"it ticks during every kind":               "clockLoop awakeLoop watchLoop backlogLoop spareLoop producerLoop",
	"it runs when the node serves no topic":    "closeLogs stop KeepForked closeAll",
	"it measures the load, and touches no log": "readLoop measureLoop ask openStreams measure",
	"it only asks other nodes":                 "noteStalls goneLoop probeFenced tellLeaders askInflow probe",
	"it only keeps the store's own objects":    "reachLoop tierClockLoop catalogLoop heartbeatLoop writeCatalog",
	"it only reads the store":                  "AuditStore auditReplicas awaitsAudit checkCopy eachQuery Sample",
	"it restores topics that have no log yet":  "storedTopics Restore",
	"it holds single logs, as compaction does": "lostProducersLoop forkNotesLoop agreeLoop agreeOnStarts",
	"it syncs single logs, as marker does":     "checkpointer checkpoint trickler",
}

// A worker is a function of this package, remote or segment that is started as a goroutine, or starts nameless ones.
func TestEveryBackgroundWorkerIsListed(t *testing.T) {
	var listed []string
	for _, work := range bulkWorks {
		listed = append(listed, strings.Fields(work.workers)...)
	}
	for _, names := range otherWorkers {
		listed = append(listed, strings.Fields(names)...)
	}
	found := slices.Concat(workersIn(t, "*.go"), workersIn(t, "../remote/*.go"), workersIn(t, "../segment/*.go"))
	for _, name := range found {
		if !slices.Contains(listed, name) {
			t.Errorf("%s works in the background: add its work to bulkWorks, or a reason to otherWorkers", name)
		}
	}
	for _, name := range listed {
		if !slices.Contains(found, name) {
			t.Errorf("%s is listed, and is no worker", name)
		}
	}
}

func workersIn(t *testing.T, pattern string) (workers []string) {
	names, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		var enclosing string
		for n := range ast.Preorder(file) {
			if f, isFunction := n.(*ast.FuncDecl); isFunction {
				enclosing = f.Name.Name
			}
			switch started := startedBy(n).(type) {
			case nil:
			case *ast.SelectorExpr:
				workers = append(workers, started.Sel.Name)
			default:
				workers = append(workers, enclosing)
			}
		}
	}
	return workers
}

// startedBy is the function that a node runs on another goroutine, or nil.
func startedBy(n ast.Node) ast.Expr {
	if statement, isGo := n.(*ast.GoStmt); isGo {
		return statement.Call.Fun
	}
	call, isCall := n.(*ast.CallExpr)
	if !isCall || len(call.Args) == 0 {
		return nil
	}
	callee := call.Fun
	if method, isMethod := callee.(*ast.SelectorExpr); isMethod {
		callee = method.Sel
	}
	starters := []string{"start", "startInTurn", "own", "Start", "Go", "Each"}
	if name, isName := callee.(*ast.Ident); isName && slices.Contains(starters, name.Name) {
		return call.Args[len(call.Args)-1]
	}
	return nil
}

func (work bulkWork) configure(t *testing.T) func(*Config) {
	var store remote.Config
	if work.hasStore {
		store = remote.Config{Location: t.TempDir(), ChunkBytes: 4096, Memory: memory.New(64 << 20)}
	}
	return func(cfg *Config) {
		cfg.RetentionInterval, cfg.CompactionInterval, cfg.RetiredGrace = time.Second, time.Second, time.Second
		cfg.Remote = store
	}
}

func (w wide) awaitStart(start model.Offset) {
	w.await("the records are deleted", func(m *testNode, id model.Partition) bool {
		return m.plane.LogOf(id).LogStart() >= start
	})
}

func (w wide) awaitRecords(start, end model.Offset) {
	w.await("the replica is whole", func(m *testNode, id model.Partition) bool { return w.isWhole(m, id, start, end) })
}

func (w wide) expire() {
	w.set(metadata.KeyRetentionMs, "3000")
	w.awaitStart(wideRecords)
}

// A partition that waits for its turn to delete stays in sync too.
func (w wide) expireUnderWrites() {
	before := w.image()
	stop := repeat(w.t, time.Second, w.write)
	w.expire()
	stop()
	for _, id := range w.ids {
		if isr := w.image().Partition(id).ISR; len(isr) != len(before.Partition(id).ISR) {
			w.t.Fatalf("%s has the ISR %v", id, isr)
		}
	}
}

func (w wide) deleteAll() { w.deleteBefore(wideRecords) }

func (w wide) deleteBefore(start model.Offset) {
	var deletions []dataapi.Deletion
	for _, id := range w.ids {
		deletions = append(deletions, dataapi.Deletion{ID: id, Before: start})
	}
	w.nodes[0].plane.DeleteRecords(w.t.Context(), deletions)
	w.awaitStart(start)
}

func (w wide) deleteTopic() {
	w.deleteWide()
	isWide := func(name string) bool { return strings.HasPrefix(name, w.ids[0].Topic.String()) }
	for _, m := range w.nodes {
		inVirtualMinutes(w.t, "the directories are purged", func() bool {
			names, err := m.fs.List(m.plane.logsDir())
			return err == nil && !slices.ContainsFunc(names, isWide)
		})
	}
}

// truncate gives node 2 records of which no follower is told, and then elects node 1.
func (w wide) truncate() {
	old := w.nodes[1].plane
	for _, id := range w.ids {
		l := old.local(id)
		l.own()
		l.activate()
		_, err := l.replica.ProduceWeak(batch("lost"), true, time.Now())
		l.mu.Unlock()
		if err != nil {
			w.t.Fatal(err)
		}
		old.flusher.Request(l.log, wideRecords+1, nil)
	}
	w.electFirst(false)
	w.awaitRecords(0, wideRecords)
}

func (w wide) electFirst(acceptsLoss bool) {
	command := metadata.ElectLeaders{AcceptLoss: acceptsLoss}
	for _, id := range w.ids {
		command.Elections = append(command.Elections, metadata.Election{Partition: id, Leader: 1})
	}
	w.must(&command)
}

func (w wide) roll() {
	w.set(metadata.KeySegmentMs, "1000")
	w.await("a segment is closed", func(m *testNode, id model.Partition) bool { return m.plane.LogOf(id).HasSealed() })
	w.write()
}

func (w wide) compact() {
	w.set(metadata.KeyCleanup, metadata.CleanupCompact)
	w.roll()
	w.await("the log is compacted", func(m *testNode, id model.Partition) bool {
		return m.plane.LogOf(id).CleanTo() >= wideRecords
	})
}

// addThird begins to copy all partitions from nodes 1 and 2 to node 3.
func (w wide) addThird() {
	start := metadata.StartOperation{
		Kind: metadata.OpReassign, Key: "wide", PlacementRevision: w.image().PlacementRevision,
	}
	for _, id := range w.ids {
		start.Moves = append(start.Moves, &metadata.Move{
			Partition: id, From: []model.NodeID{1, 2}, To: []model.NodeID{1, 2, 3}, State: metadata.MovePlanned,
		})
	}
	op := w.must(&start).(*metadata.OperationResult)
	for _, id := range w.ids {
		w.must(&metadata.AdvanceMove{Operation: op.ID, Partition: id, To: metadata.MoveAdding})
	}
}

func (w wide) move() {
	w.addThird()
	w.awaitRecords(0, wideRecords)
}

// moveDeleted has each new log begin anew twice, since the log start lies inside a batch.
func (w wide) moveDeleted() {
	for _, id := range w.ids {
		w.nodes[0].produceLater(id, dataapi.AcksAll, time.Minute, batch("deleted", "kept"))
	}
	w.write()
	w.deleteBefore(wideRecords + 1)
	w.addThird()
	w.awaitRecords(wideRecords+1, wideRecords+3)
}

// loseOldest removes the first of two segments of each log on a node.
func (w wide) loseOldest(m *testNode) {
	w.roll()
	for _, id := range w.ids {
		files := m.files(w.t, id)
		files.remove(files.segments()[0])
	}
	m.plane.verifier.Extents(w.ids)
}

func (w wide) copyLost() {
	w.loseOldest(w.nodes[1])
	w.awaitRecords(0, wideRecords+1)
}

func (w wide) salvage() {
	w.loseOldest(w.nodes[0])
	w.await("the loss is known", func(m *testNode, id model.Partition) bool {
		known := w.image().Partition(id).Impairment(m.id)
		return known != nil && known.State == metadata.CopyIncomplete
	})
	w.electFirst(true)
	w.await("it leads again", func(m *testNode, id model.Partition) bool { return m.plane.local(id).leads.Load() })
}

func (w wide) upload() {
	w.await("all nodes reach the store", func(m *testNode, _ model.Partition) bool {
		tier := m.plane.control.Image().Tier
		return tier != nil && len(tier.Nodes) == len(w.nodes)
	})
	w.set(metadata.KeyRemoteStorage, "true")
	w.set(metadata.KeyLocalRetentionMs, "1000")
	w.awaitStart(wideRecords)
}

func (w wide) verify() {
	w.await("the replica has a checksum", func(m *testNode, id model.Partition) bool {
		extent := m.plane.verifier.Extents([]model.Partition{id})[0]
		answers := m.plane.verifier.Sums(w.t.Context(), []verify.Question{{Partition: id, To: extent.End, Step: wideRecords}})
		return len(answers[0].Sums) == 1
	})
}

// backUp does what a backup asks of the data plane: it holds compaction, and reads all records.
func (w wide) backUp() {
	w.set(metadata.KeyCleanup, metadata.CleanupCompact)
	w.hold(metadata.HoldCompaction{Topics: []model.TopicID{w.ids[0].Topic}})
	for _, id := range w.ids {
		if got := len(w.nodes[0].values(w.t, id, 0)); got != wideRecords {
			w.t.Fatalf("%s has %d records", id, got)
		}
	}
}
