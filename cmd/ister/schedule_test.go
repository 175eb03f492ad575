package main

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/cli"
)

// stopAt ends a command when it prints a word.
type stopAt struct {
	word string
	stop context.CancelFunc
}

func (s stopAt) Write(p []byte) (int, error) {
	if strings.Contains(string(p), s.word) {
		s.stop()
	}
	return len(p), nil
}

func TestScheduleRemovesOnlyItsOwnBackups(t *testing.T) {
	t.Chdir(t.TempDir())
	newCrew(t, 1)
	mustRun(t, "admin topics create orders")
	create := func(flags string) string {
		made, _ := mustRun(t, "admin backup create place "+flags)
		return strings.TrimSuffix(strings.Fields(made)[1], ":")
	}
	whole, _, beingRestored := create(""), create(""), create("--topic /default/orders")
	old := create("--topic /default/orders")
	mustRun(t, "admin topics create back --config restore.in.progress=true --config restore.backup="+beingRestored)
	schedule := func(flags string) int {
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		words := strings.Fields("admin backup schedule --keep 1 " + flags)
		return cli.Execute(ctx, newCommand(), words, io.Discard, stopAt{"Removed", stop})
	}
	for flags, want := range map[string]int{
		"place --topic orders": cli.ExitOK, "place --topic typo": cli.ExitMissing, "ftp://place": cli.ExitUsage,
	} {
		if got := schedule(flags); got != want {
			t.Errorf("%s: got status %d, expected %d", flags, got, want)
		}
	}
	store, err := backup.Open("place")
	if err != nil {
		t.Fatal(err)
	}
	ids, err := backup.IDs(t.Context(), store)
	if err != nil || len(ids) != 4 || ids[0] != whole || ids[2] != beingRestored || slices.Contains(ids, old) {
		t.Errorf("got %v, %v, expected only %s to be gone", ids, err, old)
	}
}
