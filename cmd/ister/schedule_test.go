package main

import (
	"context"
	"io"
	"regexp"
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
	// schedule runs until it prints a word, and returns its status and all that it printed.
	schedule := func(flags, word string) (int, string) {
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		var said strings.Builder
		out := io.MultiWriter(&said, stopAt{word, stop})
		return cli.Execute(ctx, newCommand(), strings.Fields("admin backup schedule "+flags), out, out), said.String()
	}
	idOf := regexp.MustCompile(`\d{8}T[\d.]+Z`).FindString
	scheduled := func(flags string) string {
		_, said := schedule("place "+flags, "Copied")
		return idOf(said)
	}
	byHand, _ := mustRun(t, "admin backup create place --topic orders")
	beingRestored := scheduled("--topic /default/orders")
	staying := []string{idOf(byHand), beingRestored, scheduled(""), scheduled("--topic orders --every 168h")}
	old := scheduled("--topic /default/orders --every 1440m")
	mustRun(t, "admin topics create back --config restore.in.progress=true --config restore.backup="+beingRestored)
	for flags, want := range map[string]int{
		"place --topic orders": cli.ExitOK, "place --topic typo": cli.ExitMissing, "ftp://place": cli.ExitUsage,
	} {
		if got, _ := schedule("--keep 1 "+flags, "Removed"); got != want {
			t.Errorf("%s: got status %d, expected %d", flags, got, want)
		}
	}
	store, err := backup.Open("place")
	if err != nil {
		t.Fatal(err)
	}
	ids, err := backup.IDs(t.Context(), store)
	if err != nil || len(ids) != len(staying)+1 || !slices.Equal(ids[:len(staying)], staying) ||
		slices.Contains(ids, old) {
		t.Errorf("got %v, %v, expected only %s to be gone", ids, err, old)
	}
}
