package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/cli"
)

// Each right that a backup uses is taken from its user in turn.
func TestBackupNamesAllThatItsUserMayNotSee(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("ISTER_CONTEXT_FILE", filepath.Join(t.TempDir(), "contexts.yaml"))
	c := newCrew(t, 1)
	mustRun(t, "admin topics create orders")
	mustRun(t, "admin topics create other")
	produce := newCommand()
	produce.SetIn(strings.NewReader("one\n"))
	if status := cli.Execute(t.Context(), produce, []string{"produce", "orders"}, io.Discard, io.Discard); status != 0 {
		t.Fatalf("produce ends with %d", status)
	}
	mustRun(t, "consume orders --group billing -n 1")
	schemasCommand(t, "register Shared -", `"int"`, 0)
	mustRun(t, "admin context add lab --admin-addr "+c.brokers[0].admin)
	t.Setenv("ISTER_ADMIN_ENDPOINT", "")
	login := func(user string) { mustRun(t, "admin login "+user+" --password-file "+user) }
	for _, who := range []string{"anna --role admin", "otto --role reader --role operator"} {
		password, _ := mustRun(t, "admin users create "+who)
		if err := os.WriteFile(strings.Fields(who)[0], []byte(password), 0o600); err != nil {
			t.Fatal(err)
		}
		login("anna")
	}
	mustRun(t, "admin access enable")
	if _, stderr := mustRun(t, "admin backup create place"); strings.Contains(stderr, "Warning") {
		t.Errorf("an admin's backup says %s", stderr)
	}
	for _, step := range []struct {
		denied, flags, lacks string
		status               int
	}{
		{"describe cluster:access", "", "users, ACLs and quotas", 4},
		{"all topic:other", "", "1 topic", 4},
		{"all group:*", "", "1 group", 4},
		{"all group:*", "--topic orders", "1 group", 4},
		{"all topic:Shared", "--topic orders", "1 subject", 4},
		{"describe-configs topic:orders", "--topic orders", "the settings of 1 topic", 4},
		{"describe-configs cluster", "", "the settings of brokers", 4},
	} {
		mustRun(t, "admin acls deny otto "+step.denied)
		login("otto")
		var out bytes.Buffer
		status := cli.Execute(t.Context(), newCommand(), strings.Fields("admin backup create place "+step.flags), &out, &out)
		if status != step.status || !strings.Contains(out.String(), step.lacks) {
			t.Errorf("%+v: got status %d: %s", step, status, &out)
		}
		login("anna")
		mustRun(t, "admin acls remove deny otto "+step.denied)
	}
}
