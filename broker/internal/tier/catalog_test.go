package tier

import (
	"context"
	"slices"
	"testing"

	"github.com/ister-mq/ister/internal/objectstore"
)

// listedStore counts the objects in its listings.
type listedStore struct {
	objectstore.Store
	listed int
}

func (s *listedStore) List(ctx context.Context, prefix string) ([]objectstore.Object, error) {
	objects, err := s.Store.List(ctx, prefix)
	s.listed += len(objects)
	return objects, err
}

func TestTopicsAreFoundWithoutListingTheirChunks(t *testing.T) {
	f := newFixture(t, 40)
	f.objects.objects["topics/foreign/0/c/notes.txt"] = nil
	f.objects.objects["topics/chunks-only/7/c/1-0-ab"] = nil
	counted := &listedStore{Store: f.objects}
	f.store.cfg.Objects = counted

	prefixes := must(f.store.Prefixes(t.Context()))
	if !slices.Equal(prefixes, []string{"topics/chunks-only/", "topics/foreign/", "topics/t/"}) || counted.listed > 0 {
		t.Errorf("got %q by listing %d objects", prefixes, counted.listed)
	}
	manifestCount := len(must(f.objects.List(t.Context(), f.place.Prefix+manifests)))
	if !must(f.store.HasObjects(t.Context(), "topics/t/")) || counted.listed != manifestCount {
		t.Errorf("listed %d objects, expected to find the topic by its %d manifests", counted.listed, manifestCount)
	}
	for topic, want := range map[string]bool{"chunks-only/": true, "foreign/": false, "none/": false} {
		if got := must(f.store.HasObjects(t.Context(), topicsFolder+topic)); got != want {
			t.Errorf("%s: got %t, expected %t", topic, got, want)
		}
	}
}
