package verb

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

func adminWith(words ...any) map[string]any { return map[string]any{"command": words} }

func TestAdminGivesJSONAndRefusals(t *testing.T) {
	env := fakeEnv(t)
	t.Setenv("ISTER_CONTEXT", "none-such") // The user's own settings do not count.
	out := mustStep(t, env, "admin", adminWith("brokers", "list"))
	if listed, _ := out["json"].(map[string]any); len(listed["brokers"].([]any)) != 3 {
		t.Errorf("%v", out)
	}
	if seen := env.Recorder.Snapshot().Disturbances; len(seen) != 0 {
		t.Errorf("a read has disturbed: %v", seen)
	}
	_, err := tryStep(t.Context(), env, "admin", adminWith("topics create orders"))
	if ReasonOf(err) != "TOPIC_EXISTS" {
		t.Errorf("got %v", err)
	}
	for _, b := range env.Cluster.Brokers() {
		mustStep(t, env, "broker.kill", map[string]any{"broker": b.Name})
	}
	if _, err = tryStep(t.Context(), env, "admin", adminWith("cluster status")); err == nil || ReasonOf(err) != "" {
		t.Errorf("without brokers: %v", err)
	}
}

func TestBrokersStandForTheirIDsAndAddresses(t *testing.T) {
	env := fakeEnv(t)
	for command, want := range map[string]string{
		"ister admin brokers unload --broker-id=newest --wait": "brokers unload --broker-id 3 --wait",
		"brokers unload newest --wait":                         "brokers unload 3 --wait",
		"cluster decommission b2 3 --reason 'b1 is old'":       "cluster decommission 2 3 --reason 'b1 is old'",
		"topic move leader --to b2":                            "topics move leader --to 2",
		"brokers add b2":                                       "brokers add " + env.Cluster.Brokers()[1].Admin,
		"groups reset-offsets b1 --to -5":                      "groups reset-offsets b1 --to -5",
	} {
		with, err := registry["admin"].Resolve(t.Context(), env, adminWith(command))
		if err != nil || with["command"].([]any)[0] != want {
			t.Errorf("%s: %v, %v", command, with, err)
		}
	}
}

// lentCluster is somebody else's.
type lentCluster struct{ setups.Cluster }

func (lentCluster) Existing(context.Context, []string) ([]string, error) { return nil, nil }
func (lentCluster) Note(string, setups.TopicState) error                 { return nil }

func TestAnAttachedClusterIsOnlyRead(t *testing.T) {
	env := fakeEnv(t)
	env.Cluster = lentCluster{env.Cluster}
	mustStep(t, env, "admin", adminWith("topics list"))
	for use, with := range map[string]map[string]any{
		"admin":            adminWith("topics delete orders"),
		"broker.restart":   {"broker": "b1", "settings": map[string]any{"log.retention.ms": "1"}},
		"connections.fill": {"broker": "b1"},
	} {
		if _, err := tryStep(t.Context(), env, use, with); err == nil || !strings.Contains(err.Error(), "somebody else's") {
			t.Errorf("%s: got %v", use, err)
		}
	}
}

func TestAStepStaysWithItsClusterAndDirectory(t *testing.T) {
	for _, command := range []string{
		"--admin-addr 127.0.0.1:1 topics list", "topics list --context other", "topics list -o table", "context list",
		"login anna", "backup create /tmp/x", "backup create ../x", "backup create s3://x", "backup schedule x",
		"schemas export x.json", "schemas import --from http://127.0.0.1:1", "brokers profile",
	} {
		if _, err := parseAdmin([]string{command}); err == nil {
			t.Errorf("%s is allowed", command)
		}
	}
}

func TestListsOfCommandsNameCommands(t *testing.T) {
	for _, path := range slices.Concat(adminReads, adminShows, adminAdditive, adminDisruptive) {
		if found, _, _ := cli.NewCommand().Find(strings.Fields(path)); found.CommandPath() != "admin "+path {
			t.Errorf("there is no command %s", path)
		}
	}
}

func TestWholeNumbersInTextBecomeNumbers(t *testing.T) {
	got := spec.ToValue(commandOutputs{decodeAll([]byte(`{"a": ["15", "-1", "007", "1.5", 2]}`))})
	want := map[string]any{"json": map[string]any{"a": []any{int64(15), int64(-1), "007", "1.5", int64(2)}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%#v", got)
	}
}
