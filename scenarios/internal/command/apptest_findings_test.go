//go:build linux

package command

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/apptest"
)

// interrupter is a terminal whose user presses Ctrl-C on reading a text.
type interrupter struct {
	at        string
	interrupt context.CancelFunc

	mu      sync.Mutex
	printed bytes.Buffer
}

func (i *interrupter) Write(p []byte) (int, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.printed.Write(p)
	if strings.Contains(i.printed.String(), i.at) {
		i.interrupt()
	}
	return len(p), nil
}

func TestAnInterruptedTestReportsWhatItHadFound(t *testing.T) {
	t.Parallel()
	start, wait := sideBySide(t)
	defer wait()
	// The outage is far longer than a test, so each run is interrupted before its verdict.
	for behaviour, c := range map[string]struct{ flags, at, says string }{
		"back-off": {"--faults reject-produce,cluster-outage-for-1h --stall-timeout 2s", "has stalled, and is restarted",
			"the program stalled: no progress"},
		"drop-one": {"--faults fetch-compacted-batches,cluster-outage-for-1h", "compaction had removed", "1 lost (id 2)"},
	} {
		start(behaviour, func(t *testing.T) {
			r := newProgramRig(t)
			ctx, cancel := context.WithCancel(r.ctx)
			defer cancel()
			args := strings.Fields("--input orders --output invoices --partitions 1 --copies 1 --seed 7 " + c.flags)
			args = append(args, "--timeout", "2h", "--broker-addr", r.address, "--runs-dir", r.runs,
				"--", os.Args[0], asProgram, behaviour, r.mark)
			terminal := &interrupter{at: c.at, interrupt: cancel}
			code := execute(ctx, NewTestCommand(), args, terminal, terminal)
			r.expect(code, terminal.printed.String(), runfile.ExitInterrupted, "INTERRUPTED interrupted", c.says)
		})
	}
}

// Whoever reads a verdict may use the directory at once. The checksums are written just before the verdict, so they
// tell what was there by then.
func TestAFailureThatIsNotShrunkIsRecordedBeforeItsVerdict(t *testing.T) {
	t.Parallel()
	r := newProgramRig(t)
	code, out := r.test("drop-one", "--copies 1 --faults none --no-shrink --run-id mine")
	r.expect(code, out, runfile.ExitFail, "1 lost")
	sums, err := os.ReadFile(filepath.Join(r.runs, "mine", "SHA256SUMS"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(sums), apptest.RecordingFile) {
		t.Errorf("%s came after the verdict:\n%s", apptest.RecordingFile, sums)
	}
}
