package effect

import (
	"bytes"
	"reflect"
	"testing"
	"time"
)

func TestAnOutboxMayRepeatWhatAnotherCopyHasCommitted(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	in, out := Position{Topic: "orders"}, Position{Topic: "invoices"}
	again := Position{Topic: "invoices", Offset: 1}
	for _, isStaged := range []bool{false, true} {
		v, err := Judge(&Evidence{
			Expect: MinimalDuplicates, Settled: true, Staged: isStaged, Start: at(0),
			Inputs:     []Input{{Position: in, ID: "1", At: at(1), Outcome: Acknowledged, Want: One}},
			Deliveries: []Delivery{{Position: in, Copy: "copy 1", At: at(2)}},
			Commits:    []Commit{{Position: Position{Topic: "orders", Offset: 1}, Copy: "copy 1", At: at(3), Applied: true}},
			Faults:     []Fault{{Step: "kill", Kind: "kill", Class: Crash, Copy: "copy 2", Start: at(5), End: at(5)}},
			Outputs:    []Output{{Position: out, ID: "1", At: at(4)}, {Position: again, ID: "1", At: at(6)}},
		})
		if err != nil || (len(v.Violations) == 0) != isStaged {
			t.Errorf("staged %v: got %+v, %v", isStaged, v, err)
		}
	}
}

// Reports judge the file anew, so a setting that it drops gives them another verdict than the run had.
func TestTheFileKeepsEverySettingOfTheEvidence(t *testing.T) {
	var written Evidence
	for _, field := range reflect.ValueOf(&written).Elem().Fields() {
		switch field.Kind() {
		case reflect.Bool:
			field.SetBool(true)
		case reflect.String:
			field.SetString("set")
		}
	}
	var file bytes.Buffer
	if err := written.Encode(&file); err != nil {
		t.Fatal(err)
	}
	if read, err := Decode(&file); err != nil || !reflect.DeepEqual(read, &written) {
		t.Errorf("got %+v, %v; expected %+v", read, err, written)
	}
}
