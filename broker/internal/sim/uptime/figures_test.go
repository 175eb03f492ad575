package uptime

import (
	"encoding/json"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing/synctest"
)

// The kinds of figures.
const (
	files         = "files"
	diskBytes     = "bytes on disk"
	descriptors   = "open files"
	connections   = "open connections"
	heapBytes     = "bytes of heap"
	entries       = "entries in memory"
	goroutines    = "goroutines"
	metadataBytes = "bytes of metadata"
	series        = "metric series"
)

// figure names one measurement. Each part is judged by itself, so that a large one hides no small one that grows.
type figure struct{ kind, part string }

// figures are sums over the three nodes, but for the metadata, which is the same on each.
type figures map[figure]int64

func (c *cluster) measure() figures {
	f := figures{}
	c.countSeries(f)
	synctest.Wait() // Nothing else runs from here on, since the clock stands still until this goroutine blocks.
	c.countFiles(f)
	c.countMetadata(f)
	for field, count := range countEntries(c.nodes) {
		f[figure{entries, field}] = count
	}
	open, err := os.ReadDir("/dev/fd")
	c.must(err)
	f[figure{kind: descriptors}] = int64(len(open))
	f[figure{kind: connections}] = int64(c.network.OpenEnds())
	f[figure{kind: goroutines}] = int64(runtime.NumGoroutine())
	countHeap(f)
	return f
}

// heapSampleBytes is the mean distance between two samples of the heap profile.
const heapSampleBytes = 16 << 10

func init() { runtime.MemProfileRate = heapSampleBytes }

// countHeap estimates the live heap of the nodes.
func countHeap(f figures) {
	runtime.GC()
	runtime.GC() // A sync.Pool keeps its items for one more collection.
	var records []runtime.MemProfileRecord
	count, fits := runtime.MemProfile(nil, false)
	for !fits {
		records = make([]runtime.MemProfileRecord, 2*count)
		count, fits = runtime.MemProfile(records, false)
	}
	for _, record := range records[:count] {
		owner := heapOwner(record.Stack())
		if owner == harness {
			continue
		}
		sampled := float64(record.InUseBytes())
		objectBytes := sampled / float64(record.InUseObjects())
		chance := 1 - math.Exp(-objectBytes/heapSampleBytes)
		f[figure{heapBytes, owner}] += int64(sampled / chance)
	}
}

// harness owns what no real broker has. Cobra keeps the flags of each command in a global table.
const harness = "harness"

// heapOwners gives the owner of what a function allocates, by a part of its name.
var heapOwners = [][2]string{
	{"/admin/cli.", harness}, {"/spf13/", harness}, {"/simnet.", harness}, {"raft.(*Inmem", harness},
	{"(*digestingMachine).note", "digests"}, {"adminapi.(*service).note", "audit"}, {"/internal/metadata.", "metadata"},
}

func heapOwner(stack []uintptr) string {
	for _, owner := range heapOwners {
		isOwner := func(pc uintptr) bool { return strings.Contains(runtime.FuncForPC(pc).Name(), owner[0]) }
		if slices.ContainsFunc(stack, isOwner) {
			return owner[1]
		}
	}
	return ""
}

func (c *cluster) countSeries(f figures) {
	for _, host := range seedHosts {
		for line := range strings.Lines(c.request(c.operator, c.token, http.MethodGet, host+adminPort+"/metrics")) {
			if !strings.HasPrefix(line, "#") {
				f[figure{kind: series}]++
			}
		}
	}
}

func (c *cluster) countMetadata(f figures) {
	encoded, err := json.Marshal(c.nodes[0].Image())
	c.must(err)
	var parts map[string]json.RawMessage
	c.must(json.Unmarshal(encoded, &parts))
	for name, part := range parts {
		f[figure{metadataBytes, name}] = int64(len(part))
	}
}

// countFiles counts directories too.
func (c *cluster) countFiles(f figures) {
	c.must(filepath.Walk(c.dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		owner := c.ownerOf(path)
		f[figure{files, owner}]++
		if !info.IsDir() {
			f[figure{diskBytes, owner}] += info.Size()
		}
		return nil
	}))
}

// ownerOf names the topic of a replica's file. For other files it names the entry of the data directory, or the store.
func (c *cluster) ownerOf(path string) string {
	if path == c.dir {
		return ""
	}
	top, below, _ := strings.Cut(strings.TrimPrefix(path, c.dir+"/"), "/")
	if top == "backups" || top == "store" {
		return top
	}
	for id, topic := range c.nodes[0].Image().Topics.All() {
		if strings.Contains(below, id.String()) {
			return topic.Name.Kafka()
		}
	}
	entry, _, _ := strings.Cut(below, "/")
	return entry
}
