package node

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// In virtual time only round trips, polls and ticks take time. The brokers start at several phases of those ticks.
func TestJoinWaitsForNoTick(t *testing.T) {
	t.Parallel()
	const bound = 100 * time.Millisecond
	for _, phase := range []time.Duration{0, 30 * time.Millisecond, 260 * time.Millisecond} {
		t.Run(phase.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rigWithWideTopic(t)
				tokenFile := r.joinTokenFile(1)
				time.Sleep(phase) // virtual
				began := time.Now()
				r.startWithToken(fourthHost, tokenFile)
				r.awaitShares(4)
				took := time.Since(began)
				t.Log("the join took", took)
				if took > bound {
					t.Errorf("the join took %v, expected at most %v", took, bound)
				}
			})
		})
	}
}

// The first of them is active long before the second shows itself.
func TestBrokersThatStartTogetherGetOnePlan(t *testing.T) {
	t.Parallel()
	const apart = 400 * time.Millisecond
	starters := map[string]func(r *adminRig) func(host string){
		"with a token": func(r *adminRig) func(string) {
			tokenFile := r.joinTokenFile(2)
			return func(host string) { r.startWithToken(host, tokenFile) }
		},
		"added by hand": func(r *adminRig) func(string) {
			return func(host string) {
				r.startNode(host, "", map[string]string{"join": "true"})
				r.do("AddNode", `{"node_addr":%q,"serve":true}`, host+adminPort)
			}
		},
	}
	for name, starter := range starters {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rigWithWideTopic(t)
				start := starter(r)
				start(fourthHost)
				time.Sleep(apart) // virtual
				start("10.0.0.5")
				r.awaitShares(4, 5)
				if plans := len(r.controller().Image().Operations); plans != 1 {
					t.Errorf("there were %d plans, expected one", plans)
				}
			})
		})
	}
}

// rigWithWideTopic returns once the controller knows the traffic, which a plan waits for.
func rigWithWideTopic(t *testing.T) *adminRig {
	r := newAdminRig(t, nil)
	r.do("CreateTopic", `{"name":"wide","partitions":24}`)
	time.Sleep(10 * time.Second) // virtual
	return r
}

func (r *adminRig) joinTokenFile(uses int) string {
	var created struct {
		Token string `json:"token"`
	}
	if err := json.Unmarshal([]byte(r.do("CreateJoinToken", `{"uses":%d}`, uses)), &created); err != nil {
		r.t.Fatal(err)
	}
	name := filepath.Join(r.t.TempDir(), "join-token")
	if err := os.WriteFile(name, []byte(created.Token), 0o600); err != nil {
		r.t.Fatal(err)
	}
	return name
}

func (r *adminRig) startWithToken(host, tokenFile string) {
	r.startNode(host, r.nodes[0].host+raftPort, map[string]string{"auto-join": "true", "join-token-file": tokenFile})
}

func (r *adminRig) awaitShares(nodes ...model.NodeID) {
	for _, id := range nodes {
		eventually(r.t, fmt.Sprint("node ", id, " has its share"), func() bool {
			im := r.controller().Image()
			return im.NodeLoad(id).Replicas > 0 && im.Nodes[id].Goal == "" && len(im.LiveOperations()) == 0
		})
	}
}
