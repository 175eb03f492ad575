package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/client"
)

// TestProveWrapsACommandInTraffic moves the mirror of a topic of a live cluster, which loses nothing, and lists topics,
// which changes nothing and so proves nothing.
func TestProveWrapsACommandInTraffic(t *testing.T) {
	c := newCrew(t, 3)
	dir := t.TempDir()
	if out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", filepath.Join(dir, "ister"), ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	t.Setenv("DIR", dir)
	c.do("ister admin topics create orders --partitions 2 --config max.message.bytes=70000 --config retention.ms=3600000")
	// Authorization is off, so a saved login that is no longer valid must stop nothing.
	t.Setenv(client.ContextFileVariable, filepath.Join(dir, "contexts.yaml"))
	pipe(t, pipe(t, "", "admin users create anna --role admin", 0, ""), "admin login anna", 0, "")
	c.do("ister admin users delete anna")
	write := exec.Command("sh", "-c", `head -c 5000 /dev/zero | tr '\0' x | ister produce orders`)
	if out, err := write.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, p := range []struct {
		topics, command string
		status          int
		says            string
	}{
		{"orders", `ister admin topics describe prove-orders -o json >$DIR/topic && ister consume prove-orders -n 1 >$DIR/record &&
			ister admin topics move prove-orders --wait`, 0, "PASS"},
		{"1", "ister admin topics move orders --wait", 0, "2 of 2 partitions are the same, by 1 sampled"},
		{"1", "ister admin topics list", 3, "INCONCLUSIVE"},
	} {
		var out, errOut bytes.Buffer
		args := []string{"prove", "--topics", p.topics, "--partitions", "1", "--watch", "1s", "--runs-dir", t.TempDir(), "--", p.command}
		if status := run(t.Context(), args, &out, &errOut); status != p.status || !strings.Contains(out.String(), p.says) {
			t.Errorf("%s: status %d, expected %d with %s:\n%s%s", p.command, status, p.status, p.says, out.String(), errOut.String())
		}
	}
	if out := c.do("ister admin topics list"); strings.Contains(out, "prove-") {
		t.Errorf("topics are left:\n%s", out)
	}

	mirror := struct {
		Partitions int               `json:"partition_count"`
		Config     map[string]string `json:"config"`
	}{}
	raw, err := os.ReadFile(filepath.Join(dir, "topic"))
	if err == nil {
		err = json.Unmarshal(raw, &mirror)
	}
	if err != nil || mirror.Partitions != 2 || mirror.Config["max.message.bytes"] != "70000" || mirror.Config["retention.ms"] != "" {
		t.Errorf("the mirror is not like its topic, or deletes records: %v %+v", err, mirror)
	}
	if record, err := os.Stat(filepath.Join(dir, "record")); err != nil || record.Size() != 5000+1 {
		t.Errorf("a record of the mirror is not as large as one of the topic: %v %v", err, record)
	}
	if out := c.do("ister consume orders -e --format %o;"); out != "0;" {
		t.Errorf("the topic has other records than before: %.100s", out)
	}
}

func TestProveWithoutACommandSaysWhatToGive(t *testing.T) {
	var out, errOut bytes.Buffer
	if status := run(t.Context(), []string{"prove"}, &out, &errOut); status != 2 || !strings.Contains(errOut.String(), "ister prove -- ister admin") {
		t.Errorf("status %d: %s", status, errOut.String())
	}
}
