package tier

import (
	"maps"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Each chunk in turn is lost too. Nothing shows the loss of the last one.
func TestLostManifestIsMadeAgainFromTheChunks(t *testing.T) {
	f := newFixture(t, 150)
	whole, stored := maps.Clone(f.objects.objects), *f.place.Head
	listed := must(f.store.current(t.Context(), f.place)).Chunks
	last := listed[len(listed)-1]
	for _, lost := range append(f.names(chunks), "") {
		f.objects.objects = maps.Clone(whole)
		for _, name := range append(f.names(manifests), lost) {
			delete(f.objects.objects, name)
		}
		f.reopen(64 << 20)
		f.place.Head = &metadata.Head{Epoch: model.NoEpoch}
		intact := len(f.names(chunks))
		f.place.Head = new(must(f.store.Newest(t.Context(), f.place, Search{MayWrite: true})))
		must(f.store.Sweep(t.Context(), f.place, 2, always))
		checked := must(f.store.Check(t.Context(), f.place, Check{IsDeep: true, BytesMax: 1 << 30}))
		isLast := lost == f.place.Prefix+last.Name
		if head := f.place.Head; head.Start != 0 || head.Epoch != stored.Epoch || len(f.names(chunks)) != intact ||
			isLast && head.End != last.Start ||
			!isLast && (head.End != stored.End || len(checked.Faults) != min(len(lost), 1)) {
			t.Fatalf("without %q: the head %+v, the faults %+v, and %d of %d chunks",
				lost, head, checked.Faults, len(f.names(chunks)), intact)
		}
	}
	f.expectRecords(0, stored.End)

	// Chunks of deleted records bring nothing back.
	for _, name := range f.names(manifests) {
		delete(f.objects.objects, name)
	}
	f.place.Head = &metadata.Head{Epoch: model.NoEpoch}
	if head := must(f.store.Newest(t.Context(), f.place, Search{Start: stored.End})); !head.IsEmpty() {
		t.Errorf("after a deletion of all records: %+v", head)
	}
}
