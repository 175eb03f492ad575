package seeded

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// edit replaces text that occurs exactly once in a file of the runtime. Other packages are compiled against the
// runtime's line numbers and the numbers of its symbols. So an edit adds no line, function, variable or type, and they
// link with the edited runtime as they are. The linker checks that.
type edit struct{ file, old, new string }

// after puts statements behind a text, on its line.
func after(file, text, statements string) edit {
	return edit{file, text, text + " " + strings.Join(strings.Fields(statements), " ")}
}

// The edits keep their state in globalRand.seed, which is unused once the process has started. One processor runs Go
// code, so it needs no lock.
const (
	generator = "(*[2]uint64)(unsafe.Pointer(&globalRand.seed))[0]"
	instants  = "(*[2]uint64)(unsafe.Pointer(&globalRand.seed))[1]"
)

// collectEvery is after how many instants of virtual time garbage is collected.
const collectEvery = "20000"

// edited are the packages that the edits change.
var edited = []string{"internal/runtime/maps", "runtime"}

var edits = []edit{
	// The keys of map hashes are the same in every process.
	{"runtime/rand.go", "globalRand.state.Init(*seed)", "clear(seed[:]); globalRand.state.Init(*seed)"},
	// Addresses are not the same, and many maps have pointers as keys, such as that of a context's children. So an
	// entry takes the first free slot of its table, whatever its hash. A table has at most 1024 slots.
	{"internal/runtime/maps/table.go", "offset: uint64(hash) & mask,", "offset: 0,"},

	// In a bubble the seed decides math/rand, the order of maps, of select cases, and of timers that fire together.
	// The generator is SplitMix64.
	after("runtime/synctest.go", "bubble.now = synctestBaseTime", `;
		seed := gogetenv("`+seedVariable+`");
		for i := range len(seed) { `+generator+` = `+generator+`*10 + uint64(seed[i]-'0') }`),
	after("runtime/rand.go", "func rand() uint64 {", `if getg().bubble != nil {
		`+generator+` += 0x9e3779b97f4a7c15;
		z := `+generator+`;
		z = (z ^ z>>30) * 0xbf58476d1ce4e5b9;
		z = (z ^ z>>27) * 0x94d049bb133111eb;
		return z ^ z>>31 }`),
	{"runtime/select.go", "j := cheaprandn(uint32(norder + 1))", "j := randn(uint32(norder + 1))"},
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = uint32(rand())"},
	// A select starts its timers in the order of its cases, not in that of their channels' addresses.
	{"runtime/select.go", "\t\t\tblockTimerChan(c)", ""},
	after("runtime/select.go", "nextp = &gp.waiting", `;
		for _, casei := range pollorder { if c := scases[casei].c; c.timer != nil { blockTimerChan(c) } }`),

	// A goroutine runs until it blocks, however long that takes in real time, also in a system call.
	after("runtime/proc.go", "func retake(now int64) uint32 {", "if now != 0 { return 0 }"),
	// The runtime's own goroutines wake by the real clock. They neither displace a goroutine of the bubble, nor shift
	// the moment at which the global queue is looked at.
	{"runtime/proc.go", "if !haveSysmon && next {", "if gp.bubble == nil && next {"},
	{"runtime/proc.go", "if pp.schedtick%61 == 0 && !sched.runq.empty() {", "if false {"},
	// The scavenger would still take a place in the run queue, and so decide who is put off when that is full.
	after("runtime/mgcscavenge.go", "func (s *scavengerState) wake() {", "if s != nil { s.sysmonWake.Store(0); return }"),
	// A mutex turns to first come, first served when a waiter has waited for a real millisecond.
	after("runtime/sema.go", "func internal_sync_nanotime() int64 {", "if getg().bubble != nil { return 1 }"),

	// A goroutine of a paused process sleeps on when it is woken, before it does anything else. See Pause.
	// The call is through a pointer, since naming a function here would change the numbers of the symbols.
	after("runtime/proc.go", "mcall(park_m)", `;
		if gp.labels != nil && gp.bubble != nil && isIdleInSynctest[reason] {
		label := (*[2]string)(*(*unsafe.Pointer)(gp.labels));
		if label != nil && len(label[0]) == `+fmt.Sprint(len(pauseLabel))+` && label[0][0] == '`+pauseLabel[:1]+`' {
		(*(*func())(unsafe.Pointer(unsafe.StringData(label[1]))))() } }`),

	// Garbage is collected by the count of instants, while the whole bubble waits. It also waits for the sweeper to
	// leave the run queue.
	after("runtime/synctest.go", "bubble.now = next", `;
		if `+instants+`++; `+instants+`%`+collectEvery+` == 0 {
		unlock(&bubble.mu); gp.bubble = nil; GC();
		for !sweep.parked { Gosched() };
		gp.bubble = bubble; lock(&bubble.mu) }`),
	// Finalizers run outside the bubble, where closing one of its channels ends the process. That of franz-go's zstd
	// decoder does so.
	after("runtime/mfinal.go", "func SetFinalizer(obj any, finalizer any) {",
		"if getg().bubble != nil && finalizer != nil { return }"),
}

// writeOverlay puts the edited files of source (GOROOT/src) into dir, and returns the file for -overlay.
func writeOverlay(source, dir string) (string, error) {
	texts := map[string]string{}
	for _, e := range edits {
		if _, read := texts[e.file]; !read {
			text, err := os.ReadFile(filepath.Join(source, e.file))
			if err != nil {
				return "", fmt.Errorf("read the runtime's source: %w", err)
			}
			texts[e.file] = string(text)
		}
		if n := strings.Count(texts[e.file], e.old); n != 1 {
			return "", fmt.Errorf("%s has %q %d times, expected once: fit the edits in package seeded to this Go",
				filepath.Join(source, e.file), e.old, n)
		}
		texts[e.file] = strings.Replace(texts[e.file], e.old, e.new, 1)
	}
	replace := map[string]string{}
	for name, text := range texts {
		file := filepath.Join(dir, filepath.Base(name))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			return "", fmt.Errorf("write the edited runtime: %w", err)
		}
		replace[filepath.Join(source, name)] = file
	}
	overlay := filepath.Join(dir, "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	return overlay, os.WriteFile(overlay, text, 0o600)
}
