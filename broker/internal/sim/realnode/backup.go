package realnode

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const backupPart = "backup"

func init() { namedParts[backupPart] = func(l *load) activity { return newBackups(l) } }

const (
	// backupPause and prunePause are the longest times between two backups and between two prunes.
	backupPause, prunePause = 4 * time.Second, 6 * time.Second
	// backupsMax bounds the backups that are begun during the faults, since each reads all that there is.
	backupsMax = 4
	// interruptionsMax is how often a restore is interrupted at most, and attemptsMax how often a command may fail
	// afterwards, with a sound store.
	interruptionsMax, attemptsMax = 6, 10

	// stillTopic is written once, before the first backup, so that later backups build on earlier ones.
	stillTopic, stillKafkaTopic = "/archive/still", "archive.still"
	// stillWriter is the transactional id that writes it.
	stillWriter = "archivist"
	// savedPosition is where the groups of the applications are in partition 0 of keptTopic.
	savedPosition = 3
)

// backups makes backups with the product's own code while the faults happen, and prunes beside them. In the end it
// restores the newest one into another cluster on which applications run, and compares the two clusters.
type backups struct {
	load    *load
	dice    *dice
	objects *objects
	work    sync.WaitGroup

	// made has what is known of each backup that was begun, by id. The goroutine of run owns it until that has ended.
	made map[string]*evidence
}

func newBackups(l *load) *backups {
	d := &dice{random: rand.New(rand.NewPCG(l.cluster.setup.Seed, 0xbac))}
	latency := []time.Duration{0, 2 * time.Millisecond, 20 * time.Millisecond}[d.intN(3)]
	return &backups{
		load: l, dice: d, made: map[string]*evidence{},
		objects: &objects{dice: d, latency: latency, data: map[string][]byte{}},
	}
}

func (b *backups) begin() {
	b.work.Go(b.run)
	b.work.Go(func() {
		for !b.load.isOver() {
			b.prune(b.load.cluster.ctx, 1+b.dice.intN(2))
		}
	})
}

func (b *backups) goesOn() bool { return true }
func (b *backups) rest()        { b.work.Wait() }
func (b *backups) close()       { b.work.Wait() }

func (b *backups) soundStore() backup.Store {
	return storeAccess{objects: b.objects, killed: context.Background()}
}

// prune prunes once, after a pause.
func (b *backups) prune(ctx context.Context, keep int) {
	_ = sleep.For(ctx, b.dice.upTo(prunePause))
	store := storeAccess{objects: b.objects, isTroubled: true, killed: context.Background()}
	if gone, err := backup.Prune(ctx, store, keep); err == nil {
		b.load.cluster.count("backups pruned", len(gone.Backups))
	}
}

// command runs what one `ister admin backup` does, with clients of its own. A troubled one has a store that fails,
// and is interrupted or killed at some step.
func (b *backups) command(c *cluster, isTroubled bool, do func(context.Context, backup.Options) error) error {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	store := storeAccess{objects: b.objects, isTroubled: isTroubled, killed: context.Background()}
	if isTroubled {
		step := 2*time.Millisecond + b.objects.latency/2 // is about one round trip. A command takes some dozens.
		defer time.AfterFunc(b.dice.upTo(step<<(2+b.dice.intN(5))), cancel).Stop()
		if b.dice.intN(4) == 0 {
			store.killed = ctx
		}
	}
	admin, kafka := c.adminClient(), c.load.client()
	defer admin.Close()
	defer kafka.Close()
	return do(ctx, backup.Options{Admin: admin, Kafka: kafka, Store: store, BytesPerSecond: int64(b.dice.intN(2)) << 22})
}

// adminClient is the product's client, on the machine of the clients.
func (c *cluster) adminClient() *client.Client {
	endpoints := xslices.Map(c.all(), func(m *machine) string { return m.config.AdminAddr })
	admin, err := client.New(client.Options{Endpoints: endpoints, Dial: c.net.PowerOn(clientHost).Dial})
	if err != nil {
		panic(err) // The addresses are well-formed.
	}
	return admin
}

// run makes backups during the faults, and afterwards until there is one.
func (b *backups) run() {
	c := b.load.cluster
	if !b.prepare() {
		return
	}
	for _, m := range c.all() {
		b.work.Go(func() { b.watchLists(m) })
	}
	made := 0
	for n := 0; n < backupsMax && !b.load.calm.Load() && c.ctx.Err() == nil; n++ {
		if _ = sleep.For(c.ctx, b.dice.upTo(backupPause)); b.create(b.dice.intN(3) == 0) == nil {
			made++
		}
	}
	for made == 0 && !b.load.isOver() {
		_ = sleep.For(c.ctx, time.Second)
	}
	for n := 1; made == 0 && c.ctx.Err() == nil; n++ {
		if err := b.create(false); err == nil {
			return
		} else if n == attemptsMax {
			c.fail("live", "a settled cluster gives no backup: %v", err)
		}
	}
}

// prepare gives the source what no other part has: a namespace, a log that begins inside a batch and ends in an
// aborted transaction, groups of each kind with a name that is not UTF-8, and a group with settings.
func (b *backups) prepare() bool {
	c := b.load.cluster
	admin, kafka := c.adminClient(), b.load.client()
	defer admin.Close()
	defer kafka.Close()
	return c.operator.do("prepare for backups", func(ctx context.Context, _ string) error {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		_, err := admin.Namespaces.CreateNamespace(ctx, &adminv1.CreateNamespaceRequest{Name: "archive"})
		if err == nil || client.IsReason(err, "NAMESPACE_EXISTS") {
			_, err = admin.Topics.CreateTopic(ctx, &adminv1.CreateTopicRequest{
				Name: stillTopic, Config: map[string]string{metadata.KeyRetentionMs: "-1"},
			})
		}
		if err != nil && !client.IsReason(err, "TOPIC_EXISTS") {
			return err
		}
		_, err = admin.Groups.AlterGroup(ctx, &adminv1.AlterGroupRequest{
			GroupId: shareApplication, Config: map[string]string{metadata.KeyShareLock: "20000"},
		})
		return errors.Join(err, b.writeStill(ctx), placeApplications(ctx, kadm.NewClient(kafka)))
	})
}

func (b *backups) writeStill(ctx context.Context) error {
	writer := b.load.client(kgo.TransactionalID(stillWriter), kgo.DefaultProduceTopic(stillKafkaTopic),
		kgo.TransactionTimeout(transferTimeout), kgo.UnknownTopicRetries(-1))
	defer writer.Close()
	if _, _, err := writer.ProducerID(ctx); err != nil { // See load.identified.
		return err
	}
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		if err := writer.BeginTransaction(); err != nil {
			return err
		}
		records := []*kgo.Record{kgo.KeyStringRecord("k", "v"), {Headers: []kgo.RecordHeader{{Key: "h"}}}, {Value: []byte{}}}
		if err := writer.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		if err := writer.EndTransaction(ctx, end); err != nil {
			return err
		}
	}
	var start kadm.Offsets
	start.AddOffset(stillKafkaTopic, 0, 1, -1)
	deleted, err := kadm.NewClient(writer).DeleteRecords(ctx, start)
	return errors.Join(err, deleted.Error())
}

func placeApplications(ctx context.Context, admin *kadm.Client) error {
	var at kadm.Offsets
	at.Add(kadm.Offset{Topic: keptTopic, At: savedPosition, LeaderEpoch: -1, Metadata: "\xff"})
	_, _ = admin.DescribeShareGroups(ctx, shareApplication) // Only this call makes franz-go drop a stale coordinator.
	shared, err := admin.AlterShareGroupOffsets(ctx, shareApplication, at)
	return errors.Join(err, shared.Error(),
		admin.CommitAllOffsets(ctx, classicApplication, at), admin.CommitAllOffsets(ctx, consumerApplication, at))
}

// create makes one backup, and notes what the source was like before and after.
func (b *backups) create(isTroubled bool) error {
	c := b.load.cluster
	seen := &evidence{before: b.observe(c)}
	err := b.command(c, isTroubled, func(ctx context.Context, o backup.Options) (err error) {
		seen.created, err = backup.Create(ctx, o, nil)
		return err
	})
	if m := seen.created.Manifest; m != nil { // A command that failed may have stored its manifest.
		seen.after, b.made[m.ID] = b.observe(c), seen
		// A backup that says it lacks the end of a partition promises no equal restore, so the operator makes another.
		isTail := func(what string) bool { return strings.HasSuffix(what, "not known to be committed") }
		if slices.ContainsFunc(m.LeftOut, isTail) {
			err = errors.Join(errors.New("the end of a partition is not known"),
				b.soundStore().Delete(c.ctx, "backups/"+m.ID+".json"))
		}
	}
	if err != nil {
		c.sayf("backup: failed: %s", firstLine(err))
		c.count("backups that failed or were interrupted", 1)
		return err
	}
	c.sayf("backup: made %s", seen.created.Manifest.ID)
	c.count("backups", 1)
	return nil
}

// firstLine keeps the random names of leases out of the trace.
func firstLine(err error) string {
	if errors.Is(err, errStore) {
		return errStore.Error()
	}
	return fmt.Sprintf("%.300s", err)
}

// judge restores the newest backup and compares.
func (b *backups) judge() {
	c := b.load.cluster
	m, err := backup.LoadToRestore(c.ctx, b.soundStore(), "latest")
	if err != nil {
		c.fail("backup-kept", "the newest backup cannot be loaded: %v", err)
		return
	}
	b.verifyAll()
	target := c.newNeighbour("restored", []int{1, 1, 1, 3}[b.dice.intN(4)])
	if target == nil {
		return
	}
	apps := startApplications(target, b.dice, m)
	isRestored := b.restore(target, m)
	if apps.finish(isRestored) {
		b.compare(target, m, apps)
		c.count("restores", 1)
	}
}

// verifyAll reads every backup that pruning has left.
func (b *backups) verifyAll() {
	c, store := b.load.cluster, b.soundStore()
	ids, err := backup.IDs(c.ctx, store)
	for i := 0; err == nil && i < len(ids); i++ {
		var m *backup.Manifest
		var checked backup.Checked
		if m, err = backup.Load(c.ctx, store, ids[i]); err == nil {
			checked, err = backup.Verify(c.ctx, backup.Options{Store: store}, m)
		}
		err = errors.Join(err, checked.Refusal())
	}
	if err != nil && c.ctx.Err() == nil {
		c.fail("backup-kept", "a backup that is listed is not whole: %v", err)
	}
}

// restore repeats the command as a person would, while the store is pruned and a broker may lose its power.
func (b *backups) restore(target *cluster, m *backup.Manifest) bool {
	ctx, stop := context.WithCancel(target.ctx)
	var beside sync.WaitGroup
	defer beside.Wait()
	defer stop()
	beside.Go(func() {
		for ctx.Err() == nil {
			b.prune(ctx, 1)
		}
	})
	if b.dice.intN(3) == 0 {
		beside.Go(func() {
			_ = sleep.For(ctx, b.dice.upTo(time.Second))
			victim := target.machine(1 + b.dice.intN(target.plan.nodes))
			victim.powerOff(uint64(b.dice.intN(1 << 30)))
			_ = sleep.For(ctx, b.dice.upTo(2*time.Second))
			victim.on()
		})
	}
	interruptions := b.dice.intN(interruptionsMax + 1)
	for n := 0; ctx.Err() == nil; n++ {
		err := b.command(target, n < interruptions, func(ctx context.Context, o backup.Options) error {
			_, err := backup.Restore(ctx, o, m, backup.What{SetAside: true, Access: true})
			return err
		})
		if err == nil {
			return true
		}
		target.sayf("restore: failed: %s", firstLine(err))
		target.count("restores that failed or were interrupted", 1)
		if n >= interruptions {
			_ = sleep.For(ctx, time.Second)
		}
		if n == interruptions+attemptsMax {
			target.fail("live", "the restore does not end: %v", err)
		}
	}
	return false
}
