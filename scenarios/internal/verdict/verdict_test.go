package verdict

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

func TestSelfTestCatchesEveryAnomalyAndRaisesNoFalseAlarm(t *testing.T) {
	result := SelfTest(LegalHistories)
	for _, row := range result.Rows {
		if !row.Caught {
			t.Errorf("%s: want %s, got %s", row.Anomaly, row.Want, row.Got)
		}
	}
	for i, alarm := range result.FalseAlarms {
		if i < 5 {
			t.Errorf("false alarm: %s", alarm)
		}
	}
	if len(result.FalseAlarms) > 0 {
		t.Errorf("%d of %d legal histories raised an alarm", len(result.FalseAlarms), result.Legal)
	}
	if result.ClientDuplicates == 0 {
		t.Error("no legal history held a client's duplicate: nothing was told apart")
	}
	if !result.Passed() {
		t.Error("self-test did not pass")
	}
}

func TestEveryCheckHasAPlantedAnomaly(t *testing.T) {
	planted := map[Check]bool{}
	for _, a := range anomalies {
		planted[a.want] = true
	}
	for _, c := range Checks {
		if !planted[c] {
			t.Errorf("no anomaly is planted for %s", c)
		}
	}
}

func TestUntouchedSpecimenIsClean(t *testing.T) {
	for _, read := range []string{"middle", legalRead} {
		v, err := Judge(newSpecimen().h, legalLoad, read)
		if err != nil || v.Violations() != 0 {
			t.Fatalf("read %s: %v, findings %v", read, err, v.Findings)
		}
	}
	v, _ := Judge(newSpecimen().h, legalLoad, legalRead)
	if v.Acked != 12 || v.Failed != 1 || v.Unknown != 1 || v.InLog != 12 || v.Extent["t/0"] != "0..11" {
		t.Fatalf("unexpected sums: %+v", v)
	}
}

// In a compacted topic a record may go once a later one of its key is there.
func TestCompactedTopicsNeedTheLastRecordOfEachKey(t *testing.T) {
	for _, c := range []struct {
		kept      []int
		compacted bool
		lost      int
	}{{[]int{3, 10, 11}, true, 0}, {[]int{3, 9, 10}, true, 1}, {[]int{3, 10, 11}, false, 9}} {
		s := newSpecimen()
		s.final().Marks[0].Compacted = c.compacted
		var left []history.Receive
		for _, i := range c.kept {
			left = append(left, *s.record(i))
		}
		s.final().Records = left
		v, err := Judge(s.h, legalLoad, legalRead)
		if err != nil || v.Counts[AckedLost] != c.lost || c.lost == 0 && v.Violations() != 0 {
			t.Errorf("%+v: %v, findings %v", c, err, v.Findings)
		}
	}
}

// Record i of the specimen is acknowledged at 10i+5 ms. A read at 44 ms has seen four records.
func TestRestoredLogMayLackOnlyAnEndFromAfterTheBackup(t *testing.T) {
	for _, c := range []struct {
		momentMS int64
		kept     []int
		lost     int
	}{
		{27, []int{0, 1, 2}, 0},
		{27, []int{0, 1, 2, 3, 4}, 0},
		{27, []int{0, 1}, 1},
		{27, []int{0, 1, 2, 4}, 1},
		{0, []int{0, 1, 2}, 9},
	} {
		s := newSpecimen()
		var left []history.Receive
		for _, i := range c.kept {
			left, s.final().Marks[0].HighWatermark = append(left, *s.record(i)), int64(i+1)
		}
		s.final().Records, s.final().RestoredTo = left, c.momentMS*millisecond
		v, err := Judge(s.h, legalLoad, legalRead)
		if err != nil || v.Counts[AckedLost] != c.lost || c.lost == 0 && v.Violations() != 0 {
			t.Errorf("%+v: %v, findings %v", c, err, v.Findings)
		}
	}
}

// Judging the file gives what judging the memory gave.
func TestVerdictOfASavedHistoryIsTheSame(t *testing.T) {
	for seed := range uint64(20) {
		h := Legal(seed)
		var file bytes.Buffer
		if err := history.Write(&file, h); err != nil {
			t.Fatal(err)
		}
		back, err := history.Decode(&file)
		if err != nil {
			t.Fatal(err)
		}
		a, _ := Judge(h, legalLoad, legalRead)
		b, _ := Judge(back, legalLoad, legalRead)
		if !reflect.DeepEqual(a, b) {
			t.Fatalf("seed %d: %+v became %+v", seed, a, b)
		}
	}
}

func TestTransfersThatKeepTheSumAreClean(t *testing.T) {
	v, err := Judge(newTransfers().h, legalLoad, legalRead)
	if err != nil || v.Violations() != 0 || v.Transactions != 3 || v.StableLooks != 2 {
		t.Fatalf("%v, %+v", err, v)
	}
}

func TestJudgeRefusesAnUnknownRead(t *testing.T) {
	if _, err := Judge(newSpecimen().h, legalLoad, "nothing"); err == nil {
		t.Fatal("no error")
	}
}

func TestObserveMeasuresAWindow(t *testing.T) {
	h := newSpecimen().h
	w := Observe(h, legalLoad, int64(52*millisecond), int64(63*millisecond), 0)
	if w.InFlight != 2 || w.Acked != 1 || w.Sent != 1 || w.AckedBefore != 5 || w.AckedAfter != 5 {
		t.Fatalf("window %+v", w)
	}
	if w.ProduceGapMS != 5 || w.P50MS != 5 {
		t.Fatalf("gap %v ms, p50 %v ms, want 5 and 5", w.ProduceGapMS, w.P50MS)
	}
	if b := Baseline(h, legalLoad); b.StartNS != 0 || b.EndNS != int64(52*millisecond) || b.Acked != 5 {
		t.Fatalf("baseline %+v", b)
	}
}

// A group's pause is what its users wait: from the sending of a record to its first
// delivery. Later deliveries, other groups and plain readers do not count.
func TestPausesOfSubscriptions(t *testing.T) {
	slot := history.Slot{Topic: "t"}
	at := func(ms int64) int64 { return ms * 1_000_000 }
	h := &history.History{
		Sends: []history.Send{
			{Slot: slot, Load: "l", Outcome: history.OK, Offset: 0, Call: at(10), Return: at(20)},
			{Slot: slot, Load: "l", Outcome: history.OK, Offset: 1, Call: at(30), Return: at(900)},
		},
		Receives: []history.Receive{
			{Slot: slot, Load: "l", Offset: 0, At: at(5000)},
			{Slot: slot, Load: "l", Subscription: "a", Offset: 0, At: at(25)},
			{Slot: slot, Load: "l", Subscription: "a", Offset: 1, At: at(930)},
			{Slot: slot, Load: "l", Subscription: "a", Offset: 0, At: at(950)},
			{Slot: slot, Load: "l", Subscription: "b", Offset: 0, At: at(40)},
		},
	}
	got := Pauses(h, "l", 0, at(2000))
	if len(got) != 2 || got["a"] != 900 || got["b"] != 30 {
		t.Errorf("pauses %v", got)
	}
}

func TestGapThatHasNotEndedCounts(t *testing.T) {
	stuck, well := history.Slot{Topic: "stuck"}, history.Slot{Topic: "well"}
	h := &history.History{Sends: []history.Send{
		{Slot: stuck, Load: "l", Outcome: history.Pending, Call: 10 * millisecond},
		{Slot: well, Load: "l", Outcome: history.OK, Call: 905 * millisecond, Return: 910 * millisecond},
	}}
	if w := Observe(h, "l", 5*millisecond, 20*millisecond, 0); w.ProduceGapMS != 900 {
		t.Errorf("gap of %v ms, expected 900", w.ProduceGapMS)
	}
}
