//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/ister-mq/ister/admin/perf"
	"github.com/ister-mq/ister/cmd/internal/rig"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/objectstore"
)

const (
	coldReaders = 50
	// coldSegments is how many segments each partition of the backlog has. The last one stays on the disks.
	coldSegments = 4
	// earliestLocal is the timestamp for which ListOffsets gives the first offset on the leader's disk.
	earliestLocal = -4
	sampleEvery   = 50 * time.Millisecond
)

// span is the offsets of a partition from first to before end.
type span struct {
	partition  int32
	first, end int64
}

// coldFigures writes a backlog, waits until the brokers have deleted most of it, and reads what only the store has.
func (t tiered) coldFigures(ctx context.Context) error {
	w := backlog()
	w.Config = map[string]string{
		"remote.storage.enable": "true", "local.retention.bytes": "1",
		"segment.bytes": strconv.FormatInt(max(backlogBytes()/int64(w.Partitions)/coldSegments, 2<<20), 10),
	}
	_, err := withSession(ctx, t.endpoint, w, func(filled *perf.Session) (any, error) {
		cold, err := t.awaitCold(ctx, filled.Topic(), w.Backlog)
		if err == nil {
			err = t.coldReadFigure(ctx, filled.Topic(), cold)
		}
		if err == nil {
			err = t.coldMemoryFigure(ctx, filled.Topic(), cold)
		}
		return nil, err
	})
	return err
}

// awaitCold returns the offsets that the leaders no longer have on disk, once those are half of the records.
func (t tiered) awaitCold(ctx context.Context, topic string, records int64) (cold []span, _ error) {
	client, err := t.kafka()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	err = t.await(ctx, "local retention to delete the backlog", func() (bool, error) {
		starts, err := kadm.NewClient(client).ListOffsetsAfterMilli(ctx, earliestLocal, topic)
		var gone int64
		cold = nil
		starts.Each(func(o kadm.ListedOffset) {
			if o.Offset > 0 {
				cold, gone = append(cold, span{o.Partition, 0, o.Offset}), gone+o.Offset
			}
		})
		return len(cold) == len(starts[topic]) && gone >= records/2, cmp.Or(err, starts.Error())
	})
	return cold, err
}

// coldReadFigure compares one consumer with a program that only gets the objects, as many at a time as there are
// partitions. Each begins with the store's files out of the page cache.
func (t tiered) coldReadFigure(ctx context.Context, topic string, cold []span) error {
	var speeds, stores []float64
	var cpu, ownCPU time.Duration
	total, read := metrics{}, 0.0
	for range *rounds {
		store, storeErr := t.storeSpeed(ctx, len(cold))
		before, beforeErr := t.metrics(ctx)
		if err := errors.Join(storeErr, beforeErr, evict(t.storeDir)); err != nil {
			return err
		}
		began, cpuBefore, ownBefore := time.Now(), t.cpu(), processCPU(os.Getpid())
		bytes, err := t.consume(ctx, topic, cold)
		cpu, ownCPU = cpu+t.cpu()-cpuBefore, ownCPU+processCPU(os.Getpid())-ownBefore
		speeds, stores = append(speeds, float64(bytes)/time.Since(began).Seconds()), append(stores, store)
		after, afterErr := t.metrics(ctx)
		if err := errors.Join(err, afterErr); err != nil {
			return err
		}
		total.add(after.minus(before))
		read += float64(bytes)
	}
	speed, store := median(speeds), median(stores)
	t.row(fmt.Sprintf("cold read of %.0f MB", read/float64(*rounds)/1e6), fmt.Sprintf("%.0f MB/s", speed/1e6),
		fmt.Sprintf("the store gives %.0f MB/s: %.0f %%", store/1e6, 100*speed/store))
	t.row("  broker CPU for a GB", fmt.Sprintf("%.2f s", cpu.Seconds()/read*1e9),
		fmt.Sprintf("the consumer takes %.2f s", ownCPU.Seconds()/read*1e9))
	// Less than all means that the brokers' caches had the rest, and the read was not cold.
	t.row("  downloaded meanwhile", fmt.Sprintf("%.0f %%", 100*total.bytes("down")/read), total.requests(read))
	return nil
}

// storeSpeed gets every chunk, and returns the bytes a second.
func (t tiered) storeSpeed(ctx context.Context, parallel int) (float64, error) {
	objects, err := t.store.List(ctx, "topics/")
	if err := errors.Join(err, evict(t.storeDir)); err != nil {
		return 0, err
	}
	// Old manifests are deleted meanwhile.
	objects = slices.DeleteFunc(objects, func(o objectstore.Object) bool { return !strings.Contains(o.Name, "/c/") })
	var all errgroup.Group
	var next, bytes atomic.Int64
	began := time.Now()
	for range parallel {
		all.Go(func() (err error) {
			var buf []byte
			for i := next.Add(1) - 1; i < int64(len(objects)) && err == nil; i = next.Add(1) - 1 {
				buf, err = t.store.Get(ctx, objects[i].Name, buf)
				bytes.Add(int64(len(buf)))
			}
			return err
		})
	}
	err = all.Wait()
	return float64(bytes.Load()) / time.Since(began).Seconds(), err
}

// evict takes the files below dir out of the page cache.
func evict(dir string) error {
	syncDisk(dir)
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			var f *os.File
			if f, err = os.Open(path); err == nil {
				err = errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // Old manifests are deleted meanwhile.
		}
		return err
	})
}

// consume reads spans with one new consumer, and returns the bytes of their values. It fails at a gap.
func (t tiered) consume(ctx context.Context, topic string, spans []span) (bytes int64, _ error) {
	offsets, left := map[int32]kgo.Offset{}, map[int32]*span{}
	for _, s := range spans {
		offsets[s.partition], left[s.partition] = kgo.NewOffset().At(s.first), &s
	}
	consumer, err := t.kafka(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: offsets}))
	if err != nil {
		return 0, err
	}
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(ctx, tieringWait)
	defer cancel()
	for len(left) > 0 {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return bytes, fmt.Errorf("read %s: %w", topic, err)
		}
		for record := range fetches.RecordsAll() {
			s := left[record.Partition]
			if s == nil {
				continue
			}
			if record.Offset != s.first {
				return bytes, fmt.Errorf("read partition %d: got offset %d, expected %d",
					s.partition, record.Offset, s.first)
			}
			bytes += int64(len(record.Value))
			s.first++
			if s.first == s.end {
				delete(left, s.partition)
				consumer.PauseFetchPartitions(map[string][]int32{topic: {s.partition}})
			}
		}
	}
	return bytes, nil
}

// coldMemoryFigure has many consumers read at the same time, each its own part of every partition, and watches the
// brokers' memory.
func (t tiered) coldMemoryFigure(ctx context.Context, topic string, cold []span) error {
	before, err := t.memoryNow(ctx)
	if err != nil {
		return err
	}
	watching, stop := context.WithCancel(ctx)
	defer stop()
	peak := before
	var watcher errgroup.Group
	watcher.Go(func() error {
		for range sleep.Every(watching, sampleEvery) {
			now, err := t.memoryNow(ctx)
			if err != nil {
				return err
			}
			peak = peak.max(now)
		}
		return nil
	})
	var bytes atomic.Int64
	readers, reading := errgroup.WithContext(ctx)
	began := time.Now()
	for reader := range int64(coldReaders) {
		var own []span
		for _, s := range cold {
			if first, end := s.end*reader/coldReaders, s.end*(reader+1)/coldReaders; first < end {
				own = append(own, span{s.partition, first, end})
			}
		}
		readers.Go(func() (err error) {
			for read := int64(0); err == nil && len(own) > 0 && time.Since(began) < turnLength(); bytes.Add(read) {
				read, err = t.consume(reading, topic, own)
			}
			return err
		})
	}
	err = readers.Wait()
	took := time.Since(began)
	stop()
	if err := errors.Join(err, watcher.Wait()); err != nil {
		return err
	}
	t.row(fmt.Sprintf("client memory with %d cold readers", coldReaders), fmt.Sprintf("%.0f MiB", peak.clients),
		fmt.Sprintf("of %.0f MiB, with a cache of %.0f; resident %.0f MiB, before %.0f MiB; they read %.0f MB/s",
			peak.limit, peak.cache, peak.resident, before.resident, float64(bytes.Load())/took.Seconds()/1e6))
	return nil
}

// brokerMemory is in MiB. Each field is the highest value of any broker.
type brokerMemory struct{ clients, limit, cache, resident float64 }

func (m brokerMemory) max(o brokerMemory) brokerMemory {
	return brokerMemory{
		max(m.clients, o.clients), max(m.limit, o.limit), max(m.cache, o.cache), max(m.resident, o.resident),
	}
}

func (t tiered) memoryNow(ctx context.Context) (most brokerMemory, _ error) {
	const mib = 1 << 20
	for _, b := range t.Brokers() {
		m, scrapeErr := scrape(ctx, b.Metrics)
		resident, err := rig.MemoryBytes(b.PID, "VmRSS")
		if err := errors.Join(scrapeErr, err); err != nil {
			return most, err
		}
		most = most.max(brokerMemory{
			clients: m["ister_client_memory_used_bytes"] / mib, limit: m["ister_client_memory_limit_bytes"] / mib,
			cache: m["ister_remote_cache_bytes"] / mib, resident: float64(resident) / mib,
		})
	}
	return most, nil
}
