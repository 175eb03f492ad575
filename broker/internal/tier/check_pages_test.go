package tier

import (
	"context"
	"testing"
)

// Hundreds of small chunks take longer than any deadline, long before they reach BytesMax.
func TestDeepCheckEndsItsPageBeforeItsDeadline(t *testing.T) {
	f := newFixture(t, 150)
	pages, read := 0, 0
	for checked := (Checked{More: true}); checked.More; pages++ {
		ctx, cancel := context.WithTimeout(t.Context(), checkMargin)
		checked = must(f.store.Check(ctx, f.place, Check{From: checked.To, IsDeep: true, BytesMax: 1 << 30}))
		cancel()
		read += checked.Chunks
	}
	if want := len(f.names(chunks)); read != want || pages < 2 || pages > want/2 {
		t.Errorf("%d pages had %d of %d chunks", pages, read, want)
	}
}

// A store without the cluster's marker may be another one, so what it lacks is not lost.
func TestNoPageReportsDamageFromAStoreWithoutItsMarker(t *testing.T) {
	f := newFixture(t, 150)
	delete(f.objects.objects, f.store.knownMarker())
	for _, name := range f.names(chunks) {
		data := f.objects.objects[name]
		delete(f.objects.objects, name)
		for _, c := range []Check{{}, {IsDeep: true, BytesMax: 1}, {IsDeep: true, BytesMax: 1 << 30}} {
			if checked, err := f.store.Check(t.Context(), f.place, c); err == nil && len(checked.Faults) > 0 {
				t.Errorf("%+v: got a fault of %s, expected an error", c, name)
			}
		}
		f.objects.objects[name] = data
	}
}
