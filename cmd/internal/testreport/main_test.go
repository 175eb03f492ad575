package main

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// stream makes the output of go test from words of the form ACTION:PACKAGE:TEST:OUTPUT.
func stream(words string) *strings.Reader {
	var lines []string
	for word := range strings.FieldsSeq(words) {
		f := strings.Split(word+":::", ":")
		lines = append(lines, fmt.Sprintf(`{"Action":%q,"Package":%q,"Test":%q,"Output":%q}`, f[0], f[1], f[2], f[3]))
	}
	return strings.NewReader(strings.Join(lines, "\n"))
}

func TestEveryFailureIsShownAndNothingElse(t *testing.T) {
	for name, c := range map[string]struct {
		events string
		fails  bool
	}{
		"a pass":           {"output:p:A:hidden pass:p:A output:p::shown pass:p", false},
		"a failure":        {"output:p:A:hidden skip:p:A output:p:B:shown fail:p:B output:p::FAIL fail:p", true},
		"one of two runs":  {"output:p:A:shown fail:p:A output:p:A:hidden pass:p:A output:p::FAIL fail:p", true},
		"a timeout":        {"output:p:A:shown output:p::FAIL fail:p", true},
		"a broken build":   {"build-output:::shown build-fail output:p::FAIL fail:p", true},
		"a killed go test": {"output:p:A:shown output:q:A:hidden pass:q:A pass:q", true},
	} {
		var out strings.Builder
		err := summarize(stream(c.events), &out, 0)
		isRight := strings.Contains(out.String(), "shown") && !strings.Contains(out.String(), "hidden")
		if !isRight || (err != nil) != c.fails {
			t.Errorf("%s: got %v, and:\n%s", name, err, &out)
		}
	}
}

// Ctrl-C ends the report too, so a failure that is only shown at the end would be lost.
func TestAFailureIsShownBeforeTheNextPackageEnds(t *testing.T) {
	var out strings.Builder
	err := summarize(stream("output:p:A:why fail:p:A output:p::FAIL fail:p output:q::next pass:q"), &out, 0)
	before, after, _ := strings.Cut(out.String(), "next")
	if err == nil || !strings.Contains(before, "why") || !strings.Contains(after, "why") {
		t.Errorf("got %v, and:\n%s", err, &out)
	}
}

func TestASlowTestIsNamedAndFailsNothing(t *testing.T) {
	events := `{"Action":"pass","Package":"m/p","Test":"TestIdle/case","Elapsed":7}
{"Action":"pass","Package":"m/p","Test":"TestIdle","Elapsed":7}
{"Action":"pass","Package":"m/p","Test":"TestQuick","Elapsed":4.9}
{"Action":"pass","Package":"m/p","Elapsed":12}`
	var out strings.Builder
	err := summarize(strings.NewReader(events), &out, 5*time.Second)
	if err != nil || !strings.Contains(out.String(), "SLOW   7s p TestIdle/case") || strings.Count(out.String(), "SLOW") != 1 {
		t.Errorf("got %v, and:\n%s", err, &out)
	}
}
