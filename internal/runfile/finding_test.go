package runfile

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestTheVerdictIsTheWorstFindingAndTheRecordTellsEach(t *testing.T) {
	worstFirst := []Verdict{Interrupted, Fail, Environment, StepError, Inconclusive, Pass}
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var all Findings
		want, bearing := len(worstFirst)-1, 0
		for i := range 1 + random.IntN(4) {
			f := Finding{Severity: Severity(random.IntN(int(Terminated) + 1))}
			if f.Severity != Held {
				f.Message, f.Observed = fmt.Sprint("finding ", i), "so"
			}
			if stateOf[f.Severity] != "" {
				f.About = About{KindRecords, fmt.Sprint("load ", random.IntN(2))}
			}
			if f.Severity > Noted {
				bearing++
			}
			all = append(all, f)
			want = min(want, slices.Index(worstFirst, Findings{f}.Verdict()))
		}
		var r Run
		r.Store(all)
		isPass := all.Verdict() == Pass
		if all.Verdict() != worstFirst[want] || isPass != (bearing == 0) || isPass != (all.Reason() == "") {
			t.Fatalf("%+v: got %s (%s), expected %s", all, all.Verdict(), all.Reason(), worstFirst[want])
		}
		if len(r.Failures) != bearing {
			t.Fatalf("%+v has the failures %+v", all, r.Failures)
		}
		for _, f := range all {
			isStored := func(o Obligation) bool { return o.About == f.About && o.Severity() >= f.Severity }
			if f.Kind != "" && !slices.ContainsFunc(r.Obligations, isStored) {
				t.Fatalf("%+v has the obligations %+v", all, r.Obligations)
			}
		}
	}
}

func TestNoFindingIsNoPass(t *testing.T) {
	if got := (Findings{}).Verdict(); got != Inconclusive {
		t.Errorf("got %s", got)
	}
}

func TestStoredObligationsKeepTheirForm(t *testing.T) {
	for state, want := range map[string]Severity{
		"discharged": Held, "waived": Noted, "open": Unproven, "failed": Violated, "of a later release": Unproven,
	} {
		stored := `{"kind":"records","subject":"the records of the load","state":"` + state + `","why":"so"}`
		var o Obligation
		if err := json.Unmarshal([]byte(stored), &o); err != nil {
			t.Fatal(err)
		}
		if again, err := json.Marshal(o); err != nil || string(again) != stored || o.Severity() != want {
			t.Errorf("%s became %s with the severity %d: %v", stored, again, o.Severity(), err)
		}
	}
}
