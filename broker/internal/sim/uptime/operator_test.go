package uptime

import (
	"context"
	"os"
	"time"
)

// lastingTopics are never deleted or moved. Each has the settings by which it loses its old records.
var lastingTopics = map[string]string{
	"purged":    "-c retention.ms=-1", // One segment, as in a repartition topic of Kafka Streams.
	"retained":  "-c retention.ms=300000 -c segment.ms=50000",
	"compacted": "-c cleanup.policy=compact -c segment.ms=50000 -c delete.retention.ms=60000",
	"tiered":    "-c remote.storage.enable=true -c retention.ms=300000 -c local.retention.ms=60000 -c segment.ms=50000",
}

// setUp does what an operator does once.
func (c *cluster) setUp() {
	c.admin("users create root --role admin")
	c.token = c.admin("tokens create --user root")
	c.admin("access enable")
	// A rebalance would give the lasting partitions new replicas and coordinators, which hides what the old ones held.
	c.admin("cluster balancing off")
	c.admin("config set offsets.retention.minutes=5 transactional.id.expiration.ms=300000 " +
		"producer.id.expiration.ms=180000")
	c.admin("groups alter lasting-share --config share.auto.offset.reset=earliest")
	for name, settings := range lastingTopics {
		c.admin("topics create %s --partitions %d %s", name, partitions, settings)
	}
}

// admitTenant creates the round's user, with a topic and all else that can have a name.
func (r *round) admitTenant() {
	r.password = r.admin("users create %s --role admin", r.name)
	r.userToken = r.admin("tokens create --user %s", r.name)
	r.admin("acls allow %s read topic:%[1]s", r.name)
	r.admin("quotas set --user %s --writes 100MB", r.name)
	r.admin("namespaces create %s-space", r.name)
	r.admin("topics create %s --partitions %d", r.name, partitions)
	r.admin("groups alter %s-share --config share.auto.offset.reset=earliest", r.name)
}

// dismissTenant leaves the tenant's consumer groups, producers and transactional ids to expire.
func (r *round) dismissTenant() {
	r.admin("groups delete %s-share", r.name)
	r.admin("groups alter %s-share --delete-config share.auto.offset.reset", r.name) // Settings outlive their group.
	r.admin("topics delete %s", r.name)
	r.admin("namespaces delete %s-space", r.name)
	r.admin("quotas remove --user %s", r.name)
	r.admin("acls remove allow %s read topic:%[1]s", r.name)
	r.admin("users delete %s", r.name)
}

// withNewBroker adds a broker, has it lead the round's topic during some work, and removes it.
func (r *round) withNewBroker(work func()) {
	host := r.newHost()
	joiner := r.startNode(host, "join", "true")
	defer joiner.Kill()
	r.admin("cluster join-tokens create --valid 1m")
	r.admin("brokers add %s --wait", host+adminPort)
	id, _ := joiner.Self()
	r.admin("topics move %s --replicas --to %d --wait", r.name, id)
	work()
	r.admin("brokers remove %d --wait", id)
	joiner.Kill()
	r.must(os.RemoveAll(r.path(host)))
}

func (r *round) inspect() {
	r.admin("cluster health --fail-on error")
	r.admin("groups lag")
	r.admin("verify --topic %s", r.name)
}

// scheduleBackups makes one at the same moment of each round, and prunes old ones, until the test ends.
func (c *cluster) scheduleBackups() {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		line := "backup schedule " + c.path("backups") + " --keep 3 --every " + roundTime.String()
		if _, err := c.run(ctx, seedHosts[0], line); ctx.Err() == nil {
			c.t.Errorf("the backups have ended at %v: %v", time.Now(), err)
		}
	}()
	c.t.Cleanup(func() {
		cancel()
		<-ended
	})
}
