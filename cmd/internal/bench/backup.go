//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/perf"
)

const (
	backupRecords = 300_000
	// aloneTime is how long the producer is measured between two backups.
	aloneTime = 5 * time.Second
)

// backupFigures says how much a backup slows producers that send all they can, and how fast it comes back compared
// with what the disk takes.
func backupFigures(ctx context.Context, c *cluster) error {
	w := backlog()
	w.Backlog = backupRecords
	_, err := withSession(ctx, c.endpoint, w, func(filled *perf.Session) (any, error) {
		return nil, c.backUpAndRestore(ctx, filled.Topic())
	})
	return err
}

func (c *cluster) backUpAndRestore(ctx context.Context, topic string) error {
	copier, err := c.kafka()
	if err != nil {
		return err
	}
	defer copier.Close()

	options := backup.Options{Admin: c.Admin, Kafka: copier}
	if options.Store, err = backup.Open(c.backupDir()); err != nil {
		return err
	}
	w := batches(1024)
	w.Config = map[string]string{"segment.bytes": "33554432"}
	made, err := withSession(ctx, c.endpoint, w, func(producer *perf.Session) (backup.Created, error) {
		return c.slowdownFigure(ctx, options, topic, producer)
	})
	if err != nil {
		return err
	}
	return c.restoreFigure(ctx, options, made)
}

func (c *cluster) backupDir() string { return filepath.Join(c.dir, "backup") }

// slowdownFigure compares a producer's rate during whole backups, from their first request to their manifest, with its
// rate before and after each. A backup works and rests in turns, so a part of one would say little. The producer has a
// topic of its own, so that every round copies the same. It returns the last backup.
func (c *cluster) slowdownFigure(
	ctx context.Context, o backup.Options, topic string, producer *perf.Session,
) (made backup.Created, err error) {
	if _, err := producer.Measure(ctx, perf.Limit{Count: backupRecords}); err != nil { // to warm up
		return made, err
	}
	ctx, stop := context.WithCancel(ctx)
	trimmed := make(chan error, 1)
	go func() { trimmed <- c.trim(ctx, producer.Topic()) }()
	defer func() { stop(); err = errors.Join(err, <-trimmed) }()
	var rates, changes, speeds []float64
	alone := func() error { time.Sleep(aloneTime); return nil }
	backUp := func() (err error) { made, err = backup.Create(ctx, o, []string{topic}); return err }
	before, err := rateDuring(ctx, producer, alone)
	if err != nil {
		return made, err
	}
	for range *rounds {
		if err := os.RemoveAll(c.backupDir()); err != nil {
			return made, err
		}
		beside, err1 := rateDuring(ctx, producer, backUp)
		after, err2 := rateDuring(ctx, producer, alone)
		if err := errors.Join(err1, err2); err != nil {
			return made, err
		}
		rates, changes = append(rates, beside), append(changes, 100*(2*beside/(before+after)-1))
		speeds = append(speeds, float64(made.BytesCopied)/made.Manifest.Ended.Sub(made.Manifest.Began).Seconds())
		before = after
	}
	c.row("produce 1 KiB while a backup is made", fmt.Sprintf("%.0f/s", median(rates)),
		fmt.Sprintf("%+.0f %% (%+.0f to %+.0f); the backup copies %.0f MB/s",
			median(changes), slices.Min(changes), slices.Max(changes), median(speeds)/1e6))
	return made, nil
}

// trim deletes the records of a topic each second until ctx ends, so that the disk does not fill. It has a client
// of its own, so that neither the producer nor the backup waits behind its requests.
func (c *cluster) trim(ctx context.Context, topic string) error {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(c.seeds()...), kgo.DialTLSConfig(c.tls))
	if err != nil {
		return err
	}
	defer admin.Close()
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		ends, err1 := admin.ListEndOffsets(ctx, topic)
		deleted, err2 := admin.DeleteRecords(ctx, ends.Offsets())
		if err := errors.Join(err1, err2, deleted.Error()); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// rateDuring produces all it can until work returns, and gives the records per second that were acknowledged.
func rateDuring(ctx context.Context, producer *perf.Session, work func() error) (float64, error) {
	var workErr error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		workErr = work()
	}()
	result, err := producer.Measure(ctx, perf.Limit{Stop: ended})
	<-ended
	return result.PerSecond(), errors.Join(err, workErr)
}

// restoreFigure compares what all brokers write and sync for a restore with how fast their one disk takes as many bytes
// from one writer. The backup is in the page cache, so it costs that disk nothing, as if it came from elsewhere.
func (c *cluster) restoreFigure(ctx context.Context, o backup.Options, made backup.Created) error {
	topic := made.Manifest.Topics[0]
	bytes := made.BytesCopied * int64(topic.ReplicationFactor)
	var speeds, disks []float64
	for round := range *rounds {
		disk, err := diskSpeed(filepath.Join(c.dir, "disk"), bytes)
		if err != nil {
			return err
		}
		what := backup.What{Topics: []string{topic.Name}, As: fmt.Sprint("/default/bench-restored-", round)}
		began := time.Now()
		if _, err := backup.Restore(ctx, o, made.Manifest, what); err != nil {
			return err
		}
		speeds, disks = append(speeds, float64(bytes)/time.Since(began).Seconds()/1e6), append(disks, disk/1e6)
	}
	speed, disk := median(speeds), median(disks)
	c.row(fmt.Sprintf("restore, %d copies on one disk", topic.ReplicationFactor), fmt.Sprintf("%.0f MB/s", speed),
		fmt.Sprintf("%.0f MB/s of records; the disk takes %.0f MB/s: %.0f %%",
			speed/float64(topic.ReplicationFactor), disk, 100*speed/disk))
	return nil
}
