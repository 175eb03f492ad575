package kafkaops

import (
	"fmt"
	"maps"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/admin/client"
)

func TestAListThatWouldOutgrowKafkasStringsIsNamed(t *testing.T) {
	for _, list := range []string{leaderReplicas, followerReplicas} {
		try(t, decommission, func(tr *trial) {
			long := "9:9"
			for i := 1000; len(long)+len(",1000:1") <= math.MaxInt16; i++ {
				long += fmt.Sprintf(",%d:1", i)
			}
			long += strings.Repeat("0", math.MaxInt16-len(long))
			tr.configs[configKey{resource{Topic: "a"}, list}] = long
			tr.former = maps.Clone(tr.configs)
			_, err := tr.run()
			r := client.AsRefusal(err)
			if r == nil || !strings.Contains(r.Message, list) || !strings.Contains(r.Advice, "--delete-config "+list) {
				tr.t.Fatalf("got %v", err)
			}
			if held := tr.heldBy(3); len(held) != 2 {
				tr.t.Errorf("broker 3 holds %v, expected only the topic a", held)
			}
			tr.expectClean()
		})
	}
}

func TestAWriteThatFailsIsNotBlamedOnAnotherTool(t *testing.T) {
	for _, on := range []resource{{Topic: "a"}, brokerResource(1)} {
		try(t, decommission, func(tr *trial) {
			tr.failing = []resource{on}
			tr.after(grace+10*time.Second, func() { tr.failing = nil })
			var said []string
			_, err := tr.cluster.Run(tr.t.Context(), tr.goal, Options{Tell: func(line string) { said = append(said, line) }})
			words := fmt.Sprint(said, err)
			if strings.Contains(words, "does not stay") || !strings.Contains(words, "UNKNOWN_SERVER_ERROR") {
				t.Errorf("%s: it has said %s", on, words)
			}
			tr.expectClean()
		})
	}
}
