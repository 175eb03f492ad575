package realnode

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	commonTopic  = "common"  // all nodes have it
	missedTopic  = "missed"  // all but the forked node have it
	phantomTopic = "phantom" // the forked node has it in the place of that one
	forkValue    = "acknowledged during the fork"
	forkPoll     = 2 * time.Millisecond
)

var phantomPartition = model.Partition{Topic: model.TopicID{0xf0}}

// forkRun has three nodes. One has forked, and serves beside a second one until the third is back and makes a majority.
type forkRun struct {
	*cluster
	forked, away *machine
	id           model.NodeID // of the forked node
	isController bool
	// cutAt is the write at which the forked node loses its power, counted from when it has found the fork.
	cutAt  int
	wasCut bool
}

var forkStride = flag.Int("fork-stride", 5, "writes between two power cuts of a node that heals; 1 tries them all")

// Each run takes the power some writes later, until a run has healed before that write.
func TestForkIsHealedWhereverThePowerGoes(t *testing.T) {
	for cutAt := 1; ; cutAt += *forkStride {
		run := &forkRun{cutAt: cutAt, isController: cutAt%2 == 0}
		if r := Play(t, Setup{Seed: uint64(cutAt)}, run.play); r.Violation != nil {
			t.Fatalf("%s\npower cut at write %d: %v", strings.Join(r.Trace, "\n"), cutAt, r.Violation)
		}
		if !run.wasCut && cutAt == 1 {
			t.Fatal("no power cut has met the healing")
		}
		if !run.wasCut {
			t.Logf("healing took fewer than %d writes", cutAt)
			return
		}
	}
}

func (r *forkRun) play(s *Stage) {
	r.cluster = s.NewCluster("forking", 3, 0).cluster
	r.hasPlantedFork = true
	for range 3 {
		r.addMachine(0).start()
	}
	r.forked, r.away = r.machine(1), r.machine(3)
	for _, step := range []func() error{r.plant, r.serveApart, r.heal, r.judge, r.restart, r.judge} {
		if r.ctx.Err() != nil {
			return
		}
		if err := step(); err != nil {
			r.fail("fork-healed", "%v", err)
		}
	}
}

func (r *forkRun) plant() error {
	if !r.until("form", formBound, r.allReady) {
		return nil
	}
	r.id, _ = r.forked.running().Self()
	r.operator.createTopic(missedTopic, 3, nil)
	r.operator.createTopic(commonTopic, 1, nil)
	err := r.produce(commonTopic, r.brokerAddrs()...) // The forked node has both entries once it has this record.
	r.away.off(true)
	r.forked.off(false)
	defer r.forked.on()
	return errors.Join(err, r.forgeLog())
}

// forgeLog changes the content of one entry, and leaves its index and term, as a paused controller used to do.
func (r *forkRun) forgeLog() error {
	store, _, err := openRaftStores(r.forked.disk)(path.Join(dataDir, "raft"), nil)
	if err != nil {
		return err
	}
	last, _ := store.LastIndex()
	var entries []*raft.Log
	for index := uint64(1); index <= last; index++ {
		entry := new(raft.Log)
		err = errors.Join(err, store.GetLog(index, entry))
		if bytes.Contains(entry.Data, []byte("/"+missedTopic)) {
			err = errors.Join(err, r.forgeEntry(entry))
		}
		entries = append(entries, entry)
	}
	return errors.Join(err, store.DeleteRange(1, last), store.StoreLogs(entries), store.Close())
}

func (r *forkRun) forgeEntry(entry *raft.Log) error {
	batches, err := metadata.DecodeBatches(entry.Data)
	if err != nil {
		return err
	}
	alone := []model.NodeID{r.id}
	batches[0].Records = []metadata.Record{&metadata.TopicCreated{Topic: &metadata.Topic{
		ID:       phantomPartition.Topic,
		Name:     model.TopicName{Namespace: model.DefaultNamespace, Topic: phantomTopic},
		Dispatch: metadata.Reliable, DesiredReplicas: 1,
		Partitions: []*metadata.Partition{{ID: phantomPartition, Replicas: alone, ISR: alone, Leader: r.id}},
	}}}
	entry.Data, err = metadata.EncodeBatches(batches)
	return err
}

func (r *forkRun) serveApart() error {
	r.retry("report the dispute", healBound, func() error { return r.expectFinding("METADATA_DISPUTED") })
	err := errors.Join(r.produce(commonTopic, r.brokerAddrs()...), r.produce(phantomTopic, r.forked.config.BrokerAddr))
	controller := r.id
	if !r.isController {
		controller, _ = r.machine(2).running().Self()
	}
	r.operator.do("choose the controller", func(ctx context.Context, url string) error {
		request := &adminv1.TransferLeadershipRequest{ToNodeId: int32(controller)}
		_, err := r.operator.nodes(url).TransferLeadership(ctx, request)
		return err
	})
	return err
}

func (r *forkRun) produce(topic string, brokers ...string) error {
	ctx, cancel := context.WithTimeout(r.ctx, healBound)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.Dialer(r.load.dialer()), kgo.AlwaysRetryEOF(),
		kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(callPause), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer client.Close()
	return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(forkValue)}).FirstErr()
}

func (r *forkRun) heal() error {
	n := r.forked.running()
	isRegistered := func() bool {
		_, epoch := n.Self()
		return epoch != 0
	}
	// Syncs take time from here on, so that the polls below see each stage.
	defer Machine{r.forked}.SlowDisk(2 * forkPoll)()
	r.away.on()
	if !sleep.Within(healBound, forkPoll, func() bool { return !isRegistered() }) {
		return errors.New("the forked node goes on serving")
	}
	r.forked.powerOffAtWrite(r.cutAt, uint64(r.cutAt))
	defer r.forked.on()
	if !sleep.Within(healBound, forkPoll, func() bool { return r.forked.running() != n || isRegistered() }) {
		return errors.New("the forked node does not heal")
	}
	r.wasCut = r.forked.running() != n
	return nil
}

// restart shows that the disk has nothing forked left. Without the third node, it could not be healed again.
func (r *forkRun) restart() error {
	r.away.off(true)
	defer r.away.on()
	r.forked.powerOff(1)
	r.forked.on()
	return r.produce(missedTopic, r.brokerAddrs()...)
}

func (r *forkRun) judge() error {
	if !r.until("settle", healBound, r.settled) {
		return nil
	}
	r.retry("name the kept records", healBound, func() error { return r.expectFinding("FORKED_RECORDS_KEPT") })
	r.retry("verify", healBound, r.verify)
	r.until("compare the logs that stay", healBound, func() string {
		for _, p := range r.image().SortedPartitions() {
			note := path.Join(dataDir, "logs", p.ID.String(), "forked")
			if _, err := (Machine{r.forked}).Disk().Stat(note); err == nil {
				return p.ID.String() + " still has its note"
			}
		}
		return ""
	})
	if r.image().Partition(phantomPartition) != nil {
		return errors.New("the minority's metadata has won")
	}
	kept := path.Join(dataDir, "logs", phantomPartition.String()+".quarantined-1", "00000000000000000000.log")
	content, err := vfs.ReadFile(Machine{r.forked}.Disk(), kept, storeMax)
	if !bytes.Contains(content, []byte(forkValue)) {
		return errors.Join(fmt.Errorf("%s lacks the acknowledged record", kept), err)
	}
	return r.forked.running().AuditReplicas()
}

func (r *forkRun) verify() error {
	operations := adminv1connect.NewOperationsServiceClient(r.operator.http, "http://"+r.forked.config.AdminAddr)
	found, err := operations.VerifyReplicas(r.ctx, &adminv1.VerifyReplicasRequest{})
	if err != nil {
		return err
	}
	isWrong := func(p *adminv1.PartitionCheck) bool {
		return len(p.GetAgreeing()) != 3 || path.Base(p.GetTopic()) == commonTopic && p.GetToOffset() != 2
	}
	if len(found.GetMetadata().GetAgreeing()) != 3 || slices.ContainsFunc(found.GetPartitions(), isWrong) {
		return fmt.Errorf("verify finds %v", found)
	}
	return nil
}

func (r *forkRun) expectFinding(code string) error {
	health := adminv1connect.NewHealthServiceClient(r.operator.http, "http://"+r.forked.config.AdminAddr)
	check, err := health.CheckBroker(r.ctx, &adminv1.CheckBrokerRequest{})
	if !slices.ContainsFunc(check.GetFindings(), func(f *adminv1.Finding) bool { return f.GetCode() == code }) {
		return errors.Join(fmt.Errorf("the forked node finds %v, and no %s", check.GetFindings(), code), err)
	}
	return nil
}
