package node

import (
	"strings"
	"testing"
	"testing/synctest"
)

func TestDryRunOfAReplacementJudgesTheNewDisk(t *testing.T) {
	t.Parallel()
	for _, rack := range []string{"", "10.0.0.3"} {
		for reserve, isShort := range map[string]bool{"0": false, "100TiB": true} {
			synctest.Test(t, func(t *testing.T) {
				flags := map[string]string{}
				if rack == "" {
					flags["rack"] = ""
				}
				r := newAdminRig(t, flags)
				records(r)
				id := r.controller().Image().TopicByKafkaName("orders").Partitions[0].ID
				eventually(t, "the size is reported", func() bool { return r.controller().control.World().Bytes[id] > 0 })
				r.startNode(fourthHost, "", map[string]string{"join": "true", "rack": rack, "disk-reserve-bytes": reserve})
				answer := r.do("AddNode", `{"node_addr":%q,"replaces":3,"dry_run":true}`, fourthHost+adminPort)
				if strings.Contains(answer, "CAPACITY_AT_RISK") != isShort || strings.Contains(answer, "diskcapacity") != isShort {
					t.Errorf("in rack %q with a reserve of %s: %s", rack, reserve, answer)
				}
			})
		}
	}
}
