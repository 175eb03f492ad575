package backup

import (
	"slices"
	"testing"
)

// A schedule goes on after the worst day, and finds an empty cluster at the old address.
func TestBackupsOfANewClusterDoNotPushOutThoseOfTheLostOne(t *testing.T) {
	store, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Put(t.Context(), manifests+"0"+suffix, []byte("damaged")); err != nil {
		t.Fatal(err)
	}
	for id, cluster := range map[string]string{"1": "lost", "2": "lost", "3": "new", "4": "new"} {
		m := &Manifest{Format: formatName, Version: formatVersion, ID: id, Cluster: cluster}
		if err := m.save(t.Context(), store); err != nil {
			t.Fatal(err)
		}
	}
	if gone, err := Prune(t.Context(), store, 1); err != nil || !slices.Equal(gone.Backups, []string{"0", "1", "3"}) {
		t.Errorf("removed %v: %v", gone.Backups, err)
	}
}
