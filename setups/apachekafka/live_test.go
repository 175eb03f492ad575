//go:build jvm && unix

package apachekafka

import (
	"net"
	"strings"
	"testing"
)

// This test needs Java and Maven: go test -tags jvm ./setups/apachekafka
func TestRealKafkaKeepsATopicThroughAKill(t *testing.T) {
	ctx := t.Context()
	release, err := Find(ctx, Options{})
	must(t, err)
	cluster, err := release.Start(ctx, Config{Dir: t.TempDir(), Nodes: 1})
	must(t, err)
	defer cluster.Close()
	address := cluster.Addresses()[0]
	topics := func(args ...string) string {
		args = append(args, "--bootstrap-server", address)
		output, err := release.Tool(ctx, "org.apache.kafka.tools.TopicCommand", args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, output)
		}
		return string(output)
	}
	topics("--create", "--topic", "orders")
	must(t, cluster.Kill(1))
	must(t, cluster.Restart(ctx, 1))
	if listed := topics("--list"); !strings.Contains(listed, "orders") {
		t.Errorf("topics after the restart: %q", listed)
	}
	must(t, cluster.Stop(ctx, 1))
	if conn, err := net.Dial("tcp", address); err == nil {
		must(t, conn.Close())
		t.Error("the node listens after it was stopped")
	}
}
