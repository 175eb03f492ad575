package verb

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/setups"
)

// storedCluster has two stopped brokers, of which b1 has a replica.
type storedCluster struct {
	setups.Cluster
	dir string
}

func (storedCluster) Brokers() []setups.Broker { return []setups.Broker{{Name: "b1"}, {Name: "b2"}} }

func (c storedCluster) ReplicaDir(name string, r setups.Replica) (string, error) {
	return filepath.Join(c.dir, fmt.Sprintf("%s-%s-%d", name, r.TopicID, r.Partition)), nil
}

// replicaFiles has the size of each file. The last segment has no records.
var replicaFiles = map[string]int{
	"00.log": 500, "00.index": 40, "10.log": 500, "20.log": 300, "30.log": segmentHeaderBytes, "checkpoint": 20,
}

func damagedEnv(t *testing.T) (env *Env, dir string) {
	cluster := storedCluster{dir: t.TempDir()}
	env = NewEnv(Config{Cluster: cluster, Recorder: history.NewRecorder(), Topics: []string{"orders"}})
	env.noteLayout("orders", topicLayout{id: "id", partitions: make([]partitionPlace, 2)})
	dir = filepath.Join(cluster.dir, "b1-id-0")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, size := range replicaFiles {
		if err := os.WriteFile(filepath.Join(dir, name), make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return env, dir
}

func TestDamageHitsTheChosenFilesAndNoOthers(t *testing.T) {
	for files, want := range map[string][]string{
		"all": {"00.log", "10.log", "20.log"}, "oldest": {"00.log", "10.log"}, "newest": {"10.log", "20.log"},
		"index": {"00.index"}, "checkpoint": {"checkpoint"}, "producers": nil,
	} {
		for _, how := range []string{"lose", "cut", "flip"} {
			env, dir := damagedEnv(t)
			out := mustStep(t, env, "replica.damage",
				map[string]any{"broker": "b1", "files": files, "how": how, "count": int64(2), "partition": int64(-1)})
			if out["damaged"] != (want != nil) || len(out["files"].([]any)) != len(want) || out["segments"] != int64(3) {
				t.Errorf("%s %s: %v", how, files, out)
			}
			for name, size := range replicaFiles {
				now, err := os.ReadFile(filepath.Join(dir, name))
				state := map[bool]string{true: "whole", false: "flip"}[bytes.Equal(now, make([]byte, size))]
				if err != nil {
					state = "lose"
				} else if len(now) < size {
					state = "cut"
				}
				isHit := slices.Contains(want, name) || files == "all" && how == "lose"
				if isHit && state != how || !isHit && state != "whole" {
					t.Errorf("%s %s: %s is %s", how, files, name, state)
				}
			}
		}
	}
}

func TestDamageSaysThatItFoundNothing(t *testing.T) {
	env, _ := damagedEnv(t)
	out := mustStep(t, env, "replica.damage", map[string]any{"broker": "b1,b2"})
	if out["damaged"] != false || !strings.Contains(out["why"].(string), "b2 has no such replica") {
		t.Errorf("%v", out)
	}
	_, err := tryStep(t.Context(), env, "replica.damage", map[string]any{"broker": "b1", "partition": int64(2)})
	if err == nil || !strings.Contains(err.Error(), "expected 0 to 1") {
		t.Errorf("got %v", err)
	}
}
