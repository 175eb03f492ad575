package backup

import (
	"slices"
	"strconv"
	"testing"

	"github.com/ister-mq/ister/admin/client"
)

// A schedule goes on after the worst day, and finds an empty cluster at the old address.
func TestBackupsOfANewClusterDoNotPushOutThoseOfTheLostOne(t *testing.T) {
	store, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Put(t.Context(), manifests+idAt(0)+suffix, []byte(`{"manifest":{"format":"ister-backup",`)); err != nil {
		t.Fatal(err)
	}
	for id, cluster := range map[int]string{1: "lost", 2: "lost", 3: "new", 4: "new"} {
		m := &Manifest{Format: formatName, Version: formatVersion, ID: idAt(id), Cluster: cluster}
		if err := m.save(t.Context(), store); err != nil {
			t.Fatal(err)
		}
	}
	if gone, err := Prune(t.Context(), store, 1); err != nil || !slices.Equal(gone.Backups, []string{idAt(0), idAt(1), idAt(3)}) {
		t.Errorf("removed %v: %v", gone.Backups, err)
	}
}

func TestLatestIsNeverTakenFromTheClusterThatReplacesALostOne(t *testing.T) {
	store := openStore(t, t.TempDir())
	for i, step := range []struct {
		cluster string
		end     int64
		want    string
	}{{"lost", 0, "0"}, {"lost", 5, "1"}, {"lost", 9, "2"}, {"new", 0, "2"}, {"new", 1, ReasonAmbiguous}} {
		m := &Manifest{Format: formatName, Version: formatVersion, ID: strconv.Itoa(i), Cluster: step.cluster}
		m.Topics = []Topic{{Partitions: []Partition{{End: step.end}}}}
		if err := m.save(t.Context(), store); err != nil {
			t.Fatal(err)
		}
		got, err := LoadToRestore(t.Context(), store, "latest")
		if !client.IsReason(err, step.want) && (err != nil || got.ID != step.want) {
			t.Errorf("after backup %d: got %v, %v, expected %s", i, got, err, step.want)
		}
	}
}
