package main

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func tableOf(t *testing.T, cell string) table {
	t.Helper()
	parsed, err := parseTable("| heading |\n|---|\n| subject | Kafka | Ister | why | " + cell + " |\n")
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

func TestARowExplainsOnlyWhatItNames(t *testing.T) {
	kafka := answer{"P[0].ErrorCode": "OK", "P[0].Offset": "1", "P[1].Offset": "2", "P[1].Epoch": "0"}
	ister := answer{"P[0].ErrorCode": "INVALID_REQUEST", "P[1].Offset": "3"}
	all := []string{"P[0].ErrorCode", "P[0].Offset", "P[1].Epoch", "P[1].Offset"}
	for cell, want := range map[string][]string{
		"none":                               all,
		"`s/other Offset`":                   all,
		"`s/ste Offset`":                     all,
		"`s/step@lo Offset`":                 all,
		"`s/step set`":                       all,
		"`s/step ErrorCode=OK`":              all,
		"`s/step ErrorCode=INVALID_REQUEST`": {"P[1].Epoch", "P[1].Offset"},
		"`s/* Offset=3 Epoch=`":              {"P[0].ErrorCode", "P[0].Offset"},
		"`s/{a,step} P[1].{Offset,Epoch}`, `s/step@hi ErrorCode=INVALID_*`": nil,
	} {
		if got := tableOf(t, cell).unexplained("s/step@hi", kafka, ister); !slices.Equal(got, want) {
			t.Errorf("%s leaves %q, want %q", cell, got, want)
		}
	}
}

func TestARowThatExplainsNothingIsReported(t *testing.T) {
	kafka := answer{"Offset": "1"}
	played := answers{"s/differs@hi": {"Offset": "2"}, "s/alike@hi": kafka}
	for cell, want := range map[string]string{
		"`s/differs Offset`":         "",
		"`s/unplayed Offset`":        "",
		"`sometimes s/alike Offset`": "",
		"`s/{differs,alike} Offset`": "s/alike does not differ",
		"`s/differs Offset Epoch`":   "no probe differs in Epoch",
		"`sometimes s/gone Offset`":  "there is no probe s/gone",
	} {
		rows := tableOf(t, cell)
		for probe, ister := range played {
			rows.unexplained(probe, kafka, ister)
		}
		got := strings.Join(rows.unused([]string{"s/differs@hi", "s/alike@hi", "s/unplayed@hi"}, played), "\n")
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", cell, got, want)
		}
	}
}

func TestARowNeedsAReasonAndFields(t *testing.T) {
	for _, row := range []string{
		"s | K | I | | none", "s | K | I | none", "s | K | I | why | later", "s | K | I | why | `s/step`",
		"s | K | I | why | `s/step *`", "s | K | I | why | `s/step P[0].ErrorCode`",
	} {
		if _, err := parseTable("| heading |\n|---|\n| " + row + " |\n"); err == nil {
			t.Errorf("%s is accepted", row)
		}
	}
}

// This needs no broker, so `make check` already finds a script, recording or table that was changed alone.
func TestScriptsRecordingsAndTableAgree(t *testing.T) {
	all, err := readScripts("probes", 0)
	if err != nil {
		t.Fatal(err)
	}
	recorded, err := recordings("recordings").read(all)
	if err != nil {
		t.Fatal(err)
	}
	for _, probe := range probeNames(all) {
		if recorded[probe] == nil {
			t.Errorf("%s is not recorded", probe)
		}
		delete(recorded, probe)
	}
	for probe := range recorded {
		t.Errorf("%s is recorded, but no script has it", probe)
	}
	page, err := os.ReadFile("../../../" + tablePage)
	if err != nil {
		t.Fatal(err)
	}
	rows, err := parseTable(string(page))
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range rows.unused(probeNames(all), nil) {
		t.Error(line)
	}
}
