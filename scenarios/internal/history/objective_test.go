package history

import (
	"path/filepath"
	"reflect"
	"testing"
)

func TestTheLargestObjectiveIsReadBack(t *testing.T) {
	long := new(123456789.123)
	o := Objective{Step: "slo", Load: "day", Bounds: map[Bound]float64{BoundP99: 1000}}
	for range ObjectiveWindowsMax {
		o.Windows = append(o.Windows, ObjectiveWindow{
			Start: 1 << 55, End: 1 << 56, OfferedRate: *long, AckedRate: *long, P99MS: long, LagMS: long, Share: long,
			Brokers: long, OracleBrokers: long, Missed: []Bound{BoundP99, BoundLag, BoundShare},
		})
	}
	recorder, path := NewRecorder(), filepath.Join(t.TempDir(), "history")
	recorder.Objective(o)
	if news, _, _ := recorder.since(extent{}); len(news.Objectives) != 1 {
		t.Errorf("the journal gets %d objectives", len(news.Objectives))
	}
	if err := Save(path, recorder.Snapshot()); err != nil {
		t.Fatal(err)
	}
	h, err := Load(path)
	if err != nil || !reflect.DeepEqual(h.Objectives, []Objective{o}) {
		t.Errorf("the objective has changed in the file: %v", err)
	}
}
