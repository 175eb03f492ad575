package mcp

import (
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios"
)

func TestScenariosAreFoundByAUsersWords(t *testing.T) {
	t.Parallel()
	all, err := scenarios.List()
	must(t, err)
	s := newTestServer(t, nil)
	asked := map[string]string{
		"200 contiguous offsets": mainScenario, "coefficient of variation": mainScenario, "nothing is lost": mainScenario,
		"moving a topic loses nothing": mainScenario, "scale up and down under load": mainScenario,
		"the disk is full": "disk-full", "upgrade without downtime": "upgrade-rolling", "exactly once": "exactly-once",
		"restore a backup": "backup-restore", "migrate from Apache Kafka": "move-from-kafka", "MQTT devices": "edge-mqtt",
		"a broker crashes": "kill-and-recover", "rolling restart": "rolling-restart", "replace a dead node": "replace-node",
		"quick smoke test for CI": "core-messaging",
	}
	for _, change := range []string{"scale up", "scale out", "scale down", "scaling in", "add a broker", "adding another node",
		"remove a broker", "grow the cluster", "shrink the cluster"} {
		for _, proof := range []string{"", " and prove that nothing is lost", " without losing data", " with no data loss"} {
			asked[change+proof] = mainScenario
		}
	}
	for words, want := range asked {
		if found := s.about(all, words); len(found) == 0 || found[0].ID != want {
			t.Errorf("%q finds %v, expected %s first", words, found, want)
		}
	}
	for _, l := range all {
		for _, words := range []string{strings.ReplaceAll(l.ID, "-", " "), "prove: " + l.Title} {
			if !slices.ContainsFunc(s.about(all, words), func(found scenarios.Listed) bool { return found.ID == l.ID }) {
				t.Errorf("%q does not find %s, but %v", words, l.ID, s.about(all, words))
			}
		}
	}
	if found := s.about(all, "remove a broker"); !slices.Equal(found[0].Aspects, []string{"scale-down"}) {
		t.Errorf("got the aspects %v", found[0].Aspects)
	}
}

// Shipped scenarios kill brokers and judge their own clients, so their pass says nothing about a user's program.
func TestAQuestionAboutAProgramLeadsToProgramTest(t *testing.T) {
	t.Parallel()
	c, _ := overPipes(t, newTestServer(t, nil), revisions[2])
	for about, isOfProgram := range map[string]bool{
		"duplicates when a consumer group member dies in a rebalance": true, "is my service idempotent": true,
		"kill a consumer": true, "the producer crashes": true,
		"a broker dies under a consumer group": false, "kill the group coordinator": false, "scale my cluster": false,
	} {
		body := c.ok("scenario_list", map[string]any{"about": about})
		if strings.Contains(body["summary"].(string), programName) != isOfProgram {
			t.Errorf("%q: %s", about, body["summary"])
		}
	}
}
