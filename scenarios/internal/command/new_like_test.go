package command

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// modelCluster is a cluster that `new --like` reads.
func modelCluster(t *testing.T, options ...kfake.Opt) (cluster *kfake.Cluster, address string) {
	t.Helper()
	cluster, err := kfake.NewCluster(options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	return cluster, cluster.ListenAddrs()[0]
}

func expectEmpty(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
}

func TestNewLikeIsComplete(t *testing.T) {
	t.Parallel()
	_, address := modelCluster(t, kfake.SeedTopics(4, "shop.orders", "true", "__consumer_offsets"))
	root := t.TempDir()
	args := []string{"new", "production", "--dir", root, "--like", address, "--sample", "1s"}
	code, out, errOut := scenario(t, fakecluster.Setup{}, args...)
	if code != 0 || !strings.Contains(out, "factor") {
		t.Fatalf("exit %d, %s%s", code, out, errOut)
	}
	for _, args := range [][]string{{"lint", root}, {"skills", "check", "--root", root}} {
		if code, out, errOut := scenario(t, fakecluster.Setup{}, args...); code != 0 {
			t.Errorf("%v: exit %d, %s%s", args, code, out, errOut)
		}
	}
	source, err := os.ReadFile(filepath.Join(root, "production", spec.File))
	if err != nil {
		t.Fatal(err)
	}
	hasTopics := bytes.Contains(source, []byte(`"true": {partitions: 4, replication_factor: 3}`))
	if err := validate(t, schemaOf(t), string(source)); err != nil || !hasTopics || bytes.Contains(source, []byte("__")) {
		t.Errorf("%v\n%s", err, source)
	}
	code, _, errOut = scenario(t, fakecluster.Setup{}, args...)
	if code != runfile.ExitUsage || !strings.Contains(errOut, "exists") || strings.Contains(errOut, "measuring") {
		t.Errorf("a second time: exit %d, %s", code, errOut)
	}
}

func TestNewLikeNamesMissingPermissions(t *testing.T) {
	t.Parallel()
	mayDescribe := kfake.ACL{
		Resource: kmsg.ACLResourceTypeTopic, Name: "seen", Pattern: kmsg.ACLResourcePatternTypeLiteral,
		Operation: kmsg.ACLOperationDescribe, Allow: true,
	}
	_, address := modelCluster(t, kfake.SeedTopics(1, "seen", "hidden"), kfake.EnableSASL(), kfake.EnableACLs(),
		kfake.User("PLAIN", "anna", "open-sesame", mayDescribe))
	root, login := t.TempDir(), filepath.Join(t.TempDir(), "client.properties")
	properties := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
		"sasl.username=anna\nsasl.password=open-sesame\n"
	if err := os.WriteFile(login, []byte(properties), 0o600); err != nil {
		t.Fatal(err)
	}
	code, out, errOut := scenario(t, fakecluster.Setup{},
		"new", "partly", "--dir", root, "--like", address, "--sample", "1s", "--command-config", login)
	source, err := os.ReadFile(filepath.Join(root, "partly", spec.File))
	if code != runfile.ExitInconclusive || err != nil {
		t.Fatalf("exit %d, %v, %s%s", code, err, out, errOut)
	}
	for _, shown := range []string{out, string(source)} {
		for _, acl := range []string{"Describe on Topic:*", "Describe on Group:*", "Describe on Cluster"} {
			if !strings.Contains(shown, acl) || strings.Contains(shown, "sesame") {
				t.Errorf("expected %s and no password in\n%s", acl, shown)
			}
		}
	}
}

func TestNewLikeWritesNothingWhenInterrupted(t *testing.T) {
	t.Parallel()
	cluster, address := modelCluster(t, kfake.SeedTopics(1, "a"))
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	cluster.ControlKey(int16(kmsg.ListOffsets), func(kmsg.Request) (kmsg.Response, error, bool) {
		interrupt()
		return nil, nil, false
	})
	root := t.TempDir()
	var out bytes.Buffer
	args := []string{"new", "cut", "--dir", root, "--like", address, "--sample", "1h"}
	if code := execute(ctx, NewCommandOn(fakecluster.Setup{}), args, &out, &out); code != runfile.ExitInterrupted {
		t.Errorf("exit %d, %s", code, &out)
	}
	expectEmpty(t, root)
}

func TestNewLikeKeepsWhatAppearsDuringTheSample(t *testing.T) {
	t.Parallel()
	cluster, address := modelCluster(t, kfake.SeedTopics(1, "a"))
	root := t.TempDir()
	cluster.ControlKey(int16(kmsg.ListOffsets), func(kmsg.Request) (kmsg.Response, error, bool) {
		if err := os.MkdirAll(filepath.Join(root, "late"), 0o755); err != nil {
			t.Error(err)
		}
		return nil, nil, false
	})
	code, _, errOut := scenario(t, fakecluster.Setup{}, "new", "late", "--dir", root, "--like", address, "--sample", "1s")
	if code != runfile.ExitUsage || !strings.Contains(errOut, "exists") {
		t.Errorf("exit %d, %s", code, errOut)
	}
	if err := os.Remove(filepath.Join(root, "late")); err != nil {
		t.Errorf("the directory is no longer empty: %v", err)
	}
	expectEmpty(t, root)
}

func TestNewLikeRefuses(t *testing.T) {
	t.Parallel()
	_, empty := modelCluster(t)
	root := t.TempDir()
	for _, c := range []struct {
		flags []string
		code  int
		want  string
	}{
		{[]string{"--like", ""}, 2, "--like is empty"},
		{[]string{"--like", "kafka"}, 2, "expected HOST:PORT"},
		{[]string{"--like", empty, "--sample", "2h"}, 2, "expected 1s to 1h"},
		{[]string{"--sample", "5s"}, 2, "--sample goes with --like"},
		{[]string{"--like", empty, "--command-config", filepath.Join(root, "none")}, 2, "correct the file"},
		{[]string{"--like", empty, "--command-config", "a", "--context", "b"}, 2, "--context does not go with"},
		{[]string{"--like", empty, "--sample", "1s"}, 4, "no topic"},
	} {
		code, _, errOut := scenario(t, fakecluster.Setup{}, append([]string{"new", "x", "--dir", root}, c.flags...)...)
		if code != c.code || !strings.Contains(errOut, c.want) {
			t.Errorf("%q: exit %d, %s", c.flags, code, errOut)
		}
	}
	expectEmpty(t, root)
}
