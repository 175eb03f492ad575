package process

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	psprocess "github.com/shirou/gopsutil/v4/process"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// LedgerFile is the file in a run's directory that lists every process that the
// run started. Only what is listed there is ever ended.
const LedgerFile = "processes.json"

// Entry is one started process. A process is the one that was started only while
// its start time and its command are the recorded ones: process ids are used
// again, and a list can be edited or copied.
type Entry struct {
	Name string `json:"name"`
	PID  int    `json:"pid"` // also its process group
	// Started is the start time as StartTime tells it, compared as text.
	Started string   `json:"started"`
	Args    []string `json:"args"` // the executable first
	Ended   bool     `json:"ended,omitempty"`
}

// Ledger is the list of a run, written at every change.
type Ledger struct {
	path    string
	mu      sync.Mutex
	entries []Entry // guarded by mu

	watchdog io.Writer // guarded by mu; nil unless Tie was called
}

// NewLedger begins the ledger of the run in dir.
func NewLedger(dir string) *Ledger { return &Ledger{path: filepath.Join(dir, LedgerFile)} }

// LoadLedger reads the ledger of a run; none is an empty one.
func LoadLedger(dir string) (*Ledger, error) {
	l := NewLedger(dir)
	data, err := os.ReadFile(l.path)
	if errors.Is(err, os.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read process list: %w", err)
	}
	if err := json.Unmarshal(data, &l.entries); err != nil {
		return nil, fmt.Errorf("%s is not the list that a runner wrote (%w): nothing that it names is ended; where none of it runs any more, remove that file and try again", l.path, err)
	}
	return l, nil
}

// Add records a process that was just started.
func (l *Ledger) Add(name string, pid int, args []string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = append(l.entries, Entry{Name: name, PID: pid, Started: StartTime(pid), Args: args})
	return l.save()
}

// End records that a process has ended and been waited for.
func (l *Ledger) End(pid int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.entries {
		if l.entries[i].PID == pid {
			l.entries[i].Ended = true
		}
	}
	return l.save()
}

// save writes the list in one step; l.mu is held. A run has a second ledger while `scenario stop` or `scenario clean`
// works on it. Both write by way of the same file, so they take turns by a lock on the directory.
func (l *Ledger) save() error {
	l.tellWatchdog()
	dir, err := os.Open(filepath.Dir(l.path))
	if err != nil {
		return fmt.Errorf("write process list: %w", err)
	}
	defer dir.Close() // That ends the lock.
	// A file system without locks still gets its list.
	_ = platform.Lock(dir)
	data, err := json.MarshalIndent(l.entries, "", "  ")
	if err == nil {
		err = atomicfile.Write(l.path, append(data, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("write process list: %w", err)
	}
	return nil
}

// Alive lists the recorded processes that still run, or of which the system does not tell.
func (l *Ledger) Alive() []Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	var alive []Entry
	for _, e := range l.entries {
		if e.mayRun() {
			alive = append(alive, e)
		}
	}
	return alive
}

// mayRun is false only if the process has certainly ended, or its id is another's.
func (e Entry) mayRun() bool {
	return !e.Ended && e.PID > 1 && !Elsewhere(e.Started) && platform.MayRun(e.PID, e.Started) && runs(e.PID, e.Args)
}

// alive reports that the process is certainly the recorded one. No other gets a signal.
func (e Entry) alive() bool {
	return !e.Ended && Same(e.PID, e.Started) && runs(e.PID, e.Args)
}

// Strangers says of recorded processes that have not ended as far as the list
// knows, and cannot be ended, why: the process of that id is another one, or the
// list is of another machine.
func (l *Ledger) Strangers() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var said []string
	for _, e := range l.entries {
		switch {
		case e.Ended || e.mayRun():
		case Elsewhere(e.Started):
			said = append(said, fmt.Sprintf("left alone: %s was started on another machine, or before this one's last start", e.Name))
		case e.PID > 0 && platform.StartTime(e.PID) != "":
			said = append(said, fmt.Sprintf("left alone: process %d is not the one that was started as %s", e.PID, e.Name))
		}
	}
	return said
}

// Same reports whether the process with this id runs and is the one that was
// started at the given time.
func Same(pid int, started string) bool {
	return pid > 1 && started != "" && StartTime(pid) == started
}

// StartTime is a process's start time as the system tells it, with what makes it
// unique: the machine's own start, and the space of its process ids where there
// is more than one. "" when there is no such process, or the system does not tell.
func StartTime(pid int) string {
	started := platform.StartTime(pid)
	if started == "" || machine() == "" {
		return started
	}
	return started + onMachine + machine()
}

// onMachine stands between a start time and its machine.
const onMachine = " on "

// Elsewhere reports that a start time is of another machine than this.
func Elsewhere(started string) bool {
	_, where, told := strings.Cut(started, onMachine)
	return told && where != machine()
}

// machine tells this start of this machine, and its space of process ids, from
// any other; "" where the system does not tell.
var machine = sync.OnceValue(func() string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	space, _ := os.Readlink("/proc/self/ns/pid") // none: one space
	return strings.TrimSpace(strings.TrimSpace(string(boot)) + " " + space)
})

// execWait bounds how long a command that is empty is looked at again. It is so while a shell becomes another program
// and while a process ends, and on a busy machine either may have to wait for its turn.
const execWait = 5 * time.Second

// commandOf reads the command of a process until it is not empty, or the process has ended.
func commandOf[E any](read func() ([]E, error), hasEnded func() bool) (data []E, err error) {
	sleep.Within(execWait, time.Millisecond, func() bool {
		data, err = read()
		return err != nil || len(data) > 0 || hasEnded()
	})
	return data, err
}

// runs reports whether a process has the arguments, or is a shell that is about
// to become the one that has them. Where the system does not tell, it is believed.
func runs(pid int, args []string) bool {
	if len(args) == 0 {
		return false
	}
	read := func() ([]byte, error) { return os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) }
	data, err := commandOf(read, func() bool { return !platform.MayRun(pid, "") })
	if err != nil {
		return machine() == "" && runsWithoutProc(pid, args)
	}
	return endsWith(strings.Split(strings.TrimSuffix(string(data), "\x00"), "\x00"), args)
}

// runsWithoutProc leaves the program's path out, since the launchers of Python and Java on macOS replace it.
func runsWithoutProc(pid int, args []string) bool {
	read := (&psprocess.Process{Pid: int32(pid)}).CmdlineSlice
	have, err := commandOf(read, func() bool { return !platform.MayRun(pid, "") })
	return err != nil || len(have) == 0 || endsWith(have, args[1:])
}

func endsWith(have, args []string) bool {
	return len(have) >= len(args) && slices.Equal(have[len(have)-len(args):], args)
}

// EndAll ends the recorded processes that still run: SIGTERM, then SIGKILL after
// grace. It returns the names of those that did not end, or could not be identified.
func (l *Ledger) EndAll(grace time.Duration) []string {
	alive := l.Alive()
	identified := xslices.Filter(alive, Entry.alive)
	for _, e := range identified {
		signalGroup(e.PID, platform.SIGCONT)
		signalGroup(e.PID, syscall.SIGTERM)
	}
	waitGone(identified, grace)
	for _, e := range identified {
		if e.alive() {
			signalGroup(e.PID, syscall.SIGKILL)
		}
	}
	waitGone(identified, 5*time.Second)
	var left []string
	for _, e := range alive {
		if e.alive() {
			left = append(left, fmt.Sprintf("process %d (%s)", e.PID, e.Name))
		} else if e.mayRun() {
			left = append(left, fmt.Sprintf("process %d, whose start time is unknown: kill it if it is %s", e.PID, e.Name))
		} else if err := l.End(e.PID); err != nil {
			left = append(left, err.Error())
		}
	}
	return left
}

// waitGone polls, since these are no children of ours, until none is left or the
// time is up.
func waitGone(entries []Entry, limit time.Duration) {
	sleep.Within(limit, 20*time.Millisecond, func() bool { return !slices.ContainsFunc(entries, Entry.mayRun) })
}

func signalGroup(pid int, s syscall.Signal) {
	// An error means that the group is gone, which the caller looks at itself.
	_ = platform.SignalGroup(pid, s)
}
