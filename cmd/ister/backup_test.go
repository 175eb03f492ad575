package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/cli"
)

func TestBackupWithoutTheOperatorRoleWarnsWhereverItIsUsed(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("ISTER_CONTEXT_FILE", filepath.Join(t.TempDir(), "contexts.yaml"))
	c := newCrew(t, 1)
	mustRun(t, "admin topics create orders")
	mustRun(t, "admin topics create table --config cleanup.policy=compact")
	mustRun(t, "admin context add lab --admin-addr "+c.brokers[0].admin)
	t.Setenv("ISTER_ADMIN_ENDPOINT", "")
	login := func(user string) { mustRun(t, "admin login "+user+" --password-file "+user) }
	for _, who := range []string{"anna --role admin", "rita --role reader", "otto --role reader --role operator"} {
		password, _ := mustRun(t, "admin users create "+who)
		if err := os.WriteFile(strings.Fields(who)[0], []byte(password), 0o600); err != nil {
			t.Fatal(err)
		}
		login("anna")
	}
	mustRun(t, "admin access enable")
	for _, step := range []struct {
		user, command, want string
		isIncomplete        bool
	}{
		{"rita", "create place --topic orders", "1 topic", true},
		{"rita", "create place -o json", `"consistent": false`, true},
		{"rita", "list place -o json", `"consistent": false`, false},
		{"rita", "verify place", "2 partitions", true},
		{"anna", "restore place --topic orders --as old --dry-run", "Dry run", true},
		{"otto", "create place -o json", `"consistent": true`, false},
		{"otto", "verify place", "2 partitions", false},
	} {
		login(step.user)
		var out bytes.Buffer
		status := cli.Execute(t.Context(), newCommand(), strings.Fields("admin backup "+step.command), &out, &out)
		saysSo := status == cli.ExitPrecondition && strings.Contains(out.String(), "BACKUP_INCOMPLETE")
		if !strings.Contains(out.String(), step.want) || saysSo != step.isIncomplete || !saysSo && status != cli.ExitOK {
			t.Errorf("%+v: got status %d: %s", step, status, &out)
		}
	}
}

// On the day when backups are needed, there may be no cluster to ask.
func TestBackupsAreListedAndVerifiedWithoutACluster(t *testing.T) {
	t.Chdir(t.TempDir())
	newCrew(t, 1)
	mustRun(t, "admin topics create orders")
	if got, _ := mustRun(t, "admin backup list new/place"); got != "There is no backup at new/place.\n" {
		t.Errorf("a place without backups: %q", got)
	}
	made, _ := mustRun(t, "admin backup create new/place")
	id := strings.TrimSuffix(strings.Fields(made)[1], ":")
	t.Setenv("ISTER_ADMIN_ENDPOINT", "127.0.0.1:1")
	for _, command := range []string{"list", "verify"} {
		if got, _ := mustRun(t, "admin backup "+command+" new/place"); !strings.Contains(got, id) {
			t.Errorf("%s does not name backup %s: %s", command, id, got)
		}
	}
}

// mustRun runs a command line that has to succeed.
func mustRun(t *testing.T, line string) (stdout, stderr string) {
	t.Helper()
	var out, errOut bytes.Buffer
	if status := cli.Execute(t.Context(), newCommand(), strings.Fields(line), &out, &errOut); status != 0 {
		t.Fatalf("%s: status %d: %s", line, status, &errOut)
	}
	return out.String(), errOut.String()
}
