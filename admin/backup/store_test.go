package backup

import (
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/objectstore"
)

func openStore(t *testing.T, place string) Store {
	t.Helper()
	store, err := Open(place)
	mustWork(t, err)
	return store
}

// stores gives one of each kind, empty.
func stores(t *testing.T) map[string]Store {
	t.Helper()
	service := s3mem.New()
	mustWork(t, service.CreateBucket("backups"))
	server := httptest.NewServer(gofakes3.New(service).Server())
	t.Cleanup(server.Close)
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	return map[string]Store{
		"directory": openStore(t, filepath.Join(t.TempDir(), "not", "there", "yet")),
		"bucket":    openStore(t, "s3://backups/of/ister?region=eu-1&endpoint="+server.URL),
	}
}

func expectRefusal(t *testing.T, err error, reason, words string) {
	t.Helper()
	r := client.AsRefusal(err)
	if r == nil || r.Reason != reason || r.Advice == "" || !strings.Contains(r.Error(), words) {
		t.Errorf("got %v (%v), expected %s with advice and %q", err, r, reason, words)
	}
}

func TestFailuresOfAStoreAreRefusals(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	mustWork(t, os.WriteFile(file, nil, 0o600))
	_, err := beginBackup(t.Context(), openStore(t, filepath.Join(file, "below")))
	expectRefusal(t, err, ReasonStoreUnusable, "name a directory")
	for kind, reason := range map[objectstore.Kind]string{
		objectstore.Denied: ReasonStoreDenied, objectstore.Unavailable: ReasonStoreUnavailable,
	} {
		err := asRefusal(&objectstore.Failure{Kind: kind, Advice: "mend it", Cause: syscall.EIO})
		if expectRefusal(t, err, reason, "mend it"); !errors.Is(err, syscall.EIO) {
			t.Error("the cause is lost:", err)
		}
	}
	_, err = openStore(t, t.TempDir()).Get(t.Context(), "none", nil)
	if !errors.Is(err, ErrNotFound) || client.AsRefusal(err) != nil ||
		!strings.HasPrefix(err.Error(), "read backup: ") {
		t.Error("an object that is not there:", err)
	}
}
