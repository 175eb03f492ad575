package tier

import (
	"context"
	"testing"
)

// Hundreds of small chunks take longer than any deadline, long before they reach BytesMax.
func TestDeepCheckEndsItsPageBeforeItsDeadline(t *testing.T) {
	f := newFixture(t, 30)
	pages := 0
	for checked := (Checked{More: true}); checked.More; pages++ {
		ctx, cancel := context.WithTimeout(t.Context(), checkMargin)
		checked = must(f.store.Check(ctx, f.place, Check{From: checked.To, IsDeep: true, BytesMax: 1 << 30}))
		cancel()
	}
	if want := len(f.names(chunks)); pages != want || want < 2 {
		t.Errorf("got %d pages for %d chunks", pages, want)
	}
}
