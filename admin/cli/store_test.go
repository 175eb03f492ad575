package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestStoreCommandsAskOlderBrokersForTheUpgrade(t *testing.T) {
	older, other := newStub(t), httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	for _, command := range []string{"list", "restore", "purge x", "replace /new --dry-run"} {
		args := strings.Fields("store " + command + " --admin-addr")
		_, stderr, exit := execute(append(args, older.URL)...)
		if exit != ExitPrecondition || !strings.Contains(stderr, "upgrade every broker") {
			t.Errorf("%s on an older broker: exit %d: %s", command, exit, stderr)
		}
		if _, stderr, _ := execute(append(args, other.URL)...); !strings.Contains(stderr, "NOT_ADMIN_API") {
			t.Errorf("%s on another server: %s", command, stderr)
		}
	}
}
