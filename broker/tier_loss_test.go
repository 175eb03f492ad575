package broker

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// harms are what may happen to an object in the store.
var harms = map[string]func(path string) error{
	"removed": os.Remove,
	"cut":     func(path string) error { return os.Truncate(path, 20) },
	"flipped": func(path string) error {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		data[len(data)/3] ^= 1
		return os.WriteFile(path, data, 0o600)
	},
}

// harm does one of harms to the topic's objects in a folder.
func (p *tieredTopic) harm(folder, harm string) {
	for _, path := range p.objects(folder + "/*") {
		if err := harms[harm](path); !errors.Is(err, os.ErrNotExist) { // A replaced manifest may have gone.
			p.mustNot(err)
		}
	}
}

// keptTopic is a tiered topic whose replicas keep all records, and whose uploads have ended.
func (c tierCluster) keptTopic(name string, replicas int32) *tieredTopic {
	p := c.create(&adminv1.CreateTopicRequest{Name: name, Partitions: 1, ReplicationFactor: replicas},
		"remote.storage.enable", "true", "segment.ms", "200")
	p.awaitUploaded(p.write(50))
	return p
}

// Each kind of damage is tried on each kind of object, followed by each way in which replicas give their copy up.
func TestLastCopyIsNotDeletedOnTrust(t *testing.T) {
	t.Parallel()
	tests := map[string]func(tierCluster){}
	for harm := range harms {
		for _, folder := range []string{"c", "m"} {
			name := harm + "-" + folder
			tests[name+" and local retention"] = func(c tierCluster) {
				p := c.keptTopic(name, 3)
				if len(p.objects(folder+"/*")) == 0 {
					p.t.Fatalf("the folder %s has no object to harm", folder)
				}
				p.harm(folder, harm)
				p.set("local.retention.bytes", "0")
				p.awaitOnlyStored(50)
				p.moveTo(p.otherNode()) // This one has nothing in its cache.
				p.expectAll()
			}
		}
	}
	tests["removed and a move"] = func(c tierCluster) {
		p := c.keptTopic("moved", 1)
		p.harm("c", "removed")
		p.moveTo(p.otherNode())
		p.expectAll()
	}
	newTierCluster(t, 3, nil).together(tests)
}

// Each of these has a cluster of its own.
func TestEveryLossOfTheStoreHasAWayOut(t *testing.T) {
	t.Parallel()
	runClusters(t, map[string]func(*testing.T){
		"look-ups wait together":           lookUpsWaitTogether,
		"objects are lost":                 lostObjectsAreGivenUp,
		"the store is lost":                lostStoreIsReplaced,
		"the store is moved":               movedStoreIsTheOnlyOne,
		"a snapshot is older":              snapshotIsOlderThanTheStore,
		"a snapshot lacks partitions":      snapshotLacksPartitions,
		"a damaged topic leaves the store": damageEndsWithTiering,
		"the only replica is lost":         onlyReplicaIsLost,
		"replicas start at other offsets":  startsAgreeOnceTieringIsOff,
		"only the store is left":           onlyTheStoreIsLeft,
	})
}

// Each look-up waits five seconds for a store that hangs. One after the other, they would outlast the request.
func lookUpsWaitTogether(t *testing.T) {
	const partitions = 16
	c := newTierCluster(t, 1, nil)
	p := c.create(&adminv1.CreateTopicRequest{Name: "wide", Partitions: partitions},
		"remote.storage.enable", "true", "local.retention.bytes", "0")
	topic := kmsg.ListOffsetsRequestTopic{Topic: p.name}
	for i := range int32(partitions) {
		p.send(p.producer, &kgo.Record{Partition: i})
		part := kmsg.NewListOffsetsRequestTopicPartition()
		part.Partition, part.Timestamp = i, 1
		topic.Partitions = append(topic.Partitions, part)
	}
	for p.id.Index = range int32(partitions) {
		p.awaitOnlyStored(1)
	}
	ended := make(chan struct{})
	defer close(ended)
	p.fail(func(string, []byte) storeFault { <-ended; return storeWorks })
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{topic}
	patient := p.newClient(kgo.RequestTimeoutOverhead(time.Minute))
	response, err := request.RequestWith(c.context(), patient.Broker(int(c.nodes[0].id())))
	c.mustNot(err)
	for _, part := range response.Topics[0].Partitions {
		if part.ErrorCode != kerr.KafkaStorageError.Code {
			p.id.Index = part.Partition
			t.Errorf("partition %d with the head %+v: got offset %d and error %v, want the error of the store",
				part.Partition, p.image().Head(p.id), part.Offset, kerr.ErrorForCode(part.ErrorCode))
		}
	}
}

func lostObjectsAreGivenUp(t *testing.T) {
	c := newTierCluster(t, 1, nil)
	var topics []*tieredTopic
	for _, folder := range []string{"c", "m"} {
		p := c.tiered("lost-" + folder)
		p.offload(40)
		p.keepMore("local.retention.bytes", "-2", "segment.ms", "200")
		p.awaitUploaded(p.write(30))
		topics = append(topics, p)
	}
	topics[0].harm("c", "removed")
	topics[1].harm("m", "removed")
	c.awaitFinding("STORE_DAMAGED") // Nobody has read anything.
	c.followAdvice()
	for _, p := range topics {
		p.set("local.retention.bytes", "0")
		p.awaitOnlyStored(p.write(10))
		if start := p.offset(listEarliest); start < 40 || start > 60 {
			t.Errorf("%s starts at %d, want what its disk had: from 40 to 60", p.name, start)
		}
		p.expectFrom(p.offset(listEarliest))
	}
}

func lostStoreIsReplaced(t *testing.T) {
	c := newTierCluster(t, 1, nil)
	kept, gone := c.keptTopic("kept", 1), c.tiered("gone")
	end := gone.offload(30)
	printed, _ := c.run("store", "replace", t.TempDir(), "--accept-data-loss")
	if !strings.Contains(printed, "not lost") {
		t.Errorf("a store that works was replaced: %s", printed)
	}
	c.restart(func() { c.mustNot(os.RemoveAll(c.store.dir)) })
	c.awaitFinding("STORE_REFUSED")
	c.followAdvice()
	kept.set("local.retention.bytes", "0")
	kept.awaitOnlyStored(50)
	kept.expectAll()
	gone.offload(10)
	if start := gone.offset(listEarliest); start < end {
		t.Errorf("the topic starts at %d, and the records before %d are lost", start, end)
	}
	gone.expectFrom(gone.offset(listEarliest))

	// Without a tiered topic, a broker's word is enough.
	next := t.TempDir()
	c.restart(func() { c.mustNot(os.RemoveAll(c.store.dir)) })
	c.mustRun("topics", "delete", "kept")
	c.mustRun("topics", "delete", "gone")
	c.restart(func() { c.nodes[0].config.RemoteStore, c.store.dir = next, next })
	c.awaitImages("the new store is the cluster's", func(im *metadata.Image) bool { return im.Tier.Location == next })
	c.tiered("fresh").offload(10)
	c.followAdvice()
}

func movedStoreIsTheOnlyOne(t *testing.T) {
	c := newTierCluster(t, 3, nil)
	p := c.tiered("moved")
	p.offload(30)
	old, stale, moved, alias := c.store.dir, t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "alias")
	c.mustNot(os.Symlink(moved, alias))
	give := func(locations ...string) {
		for i, n := range c.nodes {
			n.config.RemoteStore = locations[i]
		}
	}

	// One broker is given a copy, while the others go on with the original.
	c.restart(func() { c.mustNot(os.CopyFS(stale, os.DirFS(old))); give(old, old, stale) })
	c.awaitFinding("STORE_REFUSED")
	p.moveTo(c.nodes[0])
	p.awaitUploaded(p.write(40) - 20)

	// All are given that copy, which is out of date by now.
	c.restart(func() { give(stale, stale, stale) })
	eventually(t, "the copy is refused", func() bool {
		printed, _ := c.run("cluster", "health")
		return strings.Contains(printed, "not complete")
	})

	// Move the store as the manual describes. One broker has a different path, and one broker is later given no path.
	c.restart(func() { c.mustNot(os.CopyFS(moved, os.DirFS(old))); give(moved, alias, moved) })
	c.followAdvice()
	c.restart(func() { give(moved, alias, "") })
	p.write(10) // Until a restarted leader has committed a record, it may still give way to a follower.
	for _, n := range c.nodes {
		p.moveTo(n)
		p.offload(10)
	}
	c.restart(func() { c.mustNot(errors.Join(os.RemoveAll(old), os.RemoveAll(stale))) })
	c.followAdvice()
	p.expectAll()
}

// After the snapshot, records expire, a topic is deleted and made again, and another is created.
func snapshotIsOlderThanTheStore(t *testing.T) {
	c := newTierCluster(t, 1, nil)
	expired, reborn := c.tiered("expired"), c.tiered("reborn")
	expired.offload(30)
	reborn.offload(30)
	restore := c.snapshot()
	end := expired.write(20)
	expired.deleteBefore(end)
	reborn.producer.Close()
	c.mustRun("topics", "delete", "reborn")
	eventually(t, "the objects go", func() bool { return len(expired.objects("*/*"))+len(reborn.objects("*/*")) == 0 })
	second, later := c.tiered("reborn"), c.tiered("later")
	second.offload(10)
	stored := later.offload(20)
	c.awaitDescribed("expired", "reborn", "later")

	restore()
	expired.want = nil
	expired.goOnFrom(end)
	c.awaitFinding("STORE_UNKNOWN_TOPIC")
	c.followAdvice()
	if topics := c.image().Tier.Topics.Len(); topics != 4 {
		t.Errorf("the cluster has %d tiered topics, want both that were called reborn among 4", topics)
	}
	later.id.Topic = c.image().TopicByKafkaName("later").ID
	later.goOnAfterLoss(stored)
}

func snapshotLacksPartitions(t *testing.T) {
	c := newTierCluster(t, 1, nil)
	p := c.tiered("grown")
	restore := c.snapshot()
	c.mustRun("topics", "add-partitions", p.name, "--partitions", "2")
	p.id.Index, p.producer = 1, p.newProducer()
	records := p.records(50)
	for _, r := range records {
		r.Partition = 1
	}
	p.send(p.producer, records...)
	p.awaitOnlyStored(30)
	c.awaitDescribed(p.name)
	_, stored := p.head()

	restore()
	c.awaitImages("the partition is back with its records", func(im *metadata.Image) bool {
		head := im.Head(p.id)
		return head != nil && head.Start == 0 && int64(head.End) >= stored
	})
	from := map[string]map[int32]kgo.Offset{p.name: {1: kgo.NewOffset().AtStart()}}
	p.expectOf(p.newClient(kgo.ConsumePartitions(from)), records[:c.image().Head(p.id).End])
}

func damageEndsWithTiering(t *testing.T) {
	c := newTierCluster(t, 1, nil)
	p := c.tiered("damaged")
	p.offload(30)
	p.harm("c", "removed")
	c.awaitFinding("STORE_DAMAGED")
	p.set("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
	eventually(t, "health has nothing to say of the store", func() bool {
		findings, isKnown := c.storeFindings()
		return isKnown && len(findings) == 0
	})
}

// goOnFrom checks that a partition takes writes from an offset on, with a new producer, and uploads them.
func (p *tieredTopic) goOnFrom(first int64) {
	p.t.Helper()
	p.producer.Close()
	p.producer = p.newProducer()
	if got := p.write(1) - 1; got != first {
		p.t.Fatalf("the next record has offset %d, want %d", got, first)
	}
	p.offload(20)
	p.expectFrom(p.offset(listEarliest))
}

func onlyReplicaIsLost(t *testing.T) {
	c := newTierCluster(t, 3, nil)
	p := c.create(&adminv1.CreateTopicRequest{Name: "single", Partitions: 1, ReplicationFactor: 1}, tieredSettings...)
	stored := p.offload(40)
	c.nodes[c.leader(p.name)].kill()
	eventually(t, "the partition is recovered", func() bool {
		printed, exit := c.run("topics", "recover", p.name, "--accept-data-loss")
		return exit == 0 && strings.Contains(printed, "PARTITION")
	})
	p.goOnAfterLoss(stored)
}

// One replica has copied only the backlog. Whoever leads after tiering is off, the topic has the same records.
func startsAgreeOnceTieringIsOff(t *testing.T) {
	c := newTierCluster(t, 3, nil)
	tests := map[string]func(tierCluster){}
	off := []string{"remote.storage.enable", "false", "remote.log.delete.on.disable", "true"}
	for name, again := range map[string][]string{"off": off, "off-and-on": {"remote.storage.enable", "true"}} {
		tests[name] = func(c tierCluster) {
			p := c.keptTopic(name, 2)
			short := c.nodes[slices.IndexFunc(c.nodes, func(n *testNode) bool {
				return !slices.Contains(c.replicas(p.name), n.id())
			})]
			p.moveTo(short)
			long := c.nodes[slices.IndexFunc(c.nodes, func(n *testNode) bool {
				return n != short && slices.Contains(c.replicas(p.name), n.id())
			})]
			p.moveTo(long)
			p.write(5)
			p.set(off...)
			eventually(c.t, "the leader starts where the short replica does", func() bool {
				return p.offset(listEarliest) == 50
			})
			p.set(again...)
			for _, n := range []*testNode{short, long} {
				p.moveTo(n)
				p.write(1)
				p.expectOffset(listEarliest, 50)
				p.expectFrom(50)
			}
		}
	}
	tests["no replica has deleted anything"] = func(c tierCluster) {
		p := c.keptTopic("whole", 3)
		alter := []string{"topics", "alter", p.name, "--config", off[0] + "=false", "--config", off[2] + "=true"}
		for _, args := range [][]string{append(alter, "--dry-run"), alter} {
			if printed := c.mustRun(args...); !strings.Contains(printed, "partition 0: 0 to 49") {
				c.t.Errorf("%v does not say which records may go: %s", args, printed)
			}
		}
		eventually(c.t, "the store is emptied", func() bool { return len(p.objects("*/*")) == 0 })
		p.moveTo(p.otherNode())
		p.expectAll()
	}
	c.together(tests)

	p := c.keptTopic("away", 3)
	p.otherNode().stop(t)
	c.awaitImages("it is out of sync", func(im *metadata.Image) bool { return len(im.Partition(p.id).ISR) == 2 })
	printed, _ := c.run("topics", "alter", p.name, "--config", off[0]+"="+off[1], "--config", off[2]+"="+off[3])
	if !strings.Contains(printed, "is not in sync") {
		t.Errorf("tiering was switched off without a replica: %s", printed)
	}
}
