package command

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/runfile"
)

func TestACommandThatHasEndedExcusesNoLaterSignal(t *testing.T) {
	t.Parallel()
	const text = oneTopic + "steps: [{hand.run: {command: 'cd .', topics: [orders], watch: 0s}}, {broker.kill: b3}]"
	expectVerdicts(t,
		verdictCase{ailing{ailment: ailment{ends: true}}, text, runfile.Fail, "b2 ended"},
		verdictCase{ailing{ailment: ailment{freezes: true}}, text, runfile.Fail, "b2 stopped answering"})
}

func TestARestartHidesNoFreeze(t *testing.T) {
	t.Parallel()
	process := exec.CommandContext(t.Context(), "sleep", "600")
	platform.NewGroup(process) // A SIGCONT to the test's group, as after Ctrl-Z, must not thaw it.
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = process.Wait() }) // The end of the test has killed it.
	if err := process.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if _, err := syscall.Wait4(process.Process.Pid, nil, syscall.WUNTRACED, nil); err != nil {
		t.Fatal(err)
	}
	setup := ailing{ailment: ailment{pid: process.Process.Pid}}
	expectVerdicts(t,
		verdictCase{setup, oneTopic + "steps: [{broker.kill: b2}]", runfile.Fail, "b2 was frozen"},
		verdictCase{setup, oneTopic + "steps: [{broker.pause: b2}, {broker.kill: b2}]", runfile.Pass, ""})
}
