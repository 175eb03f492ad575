package node

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// narrowDisk is a disk whose syncs take as long as the bytes that were written before them, at a rate that can be set.
type narrowDisk struct {
	vfs.FS
	bytesPerSecond atomic.Int64 // 0: no bound

	mu        sync.Mutex
	busyUntil time.Time
}

type narrowFile struct {
	vfs.File
	disk  *narrowDisk
	dirty atomic.Int64
}

func (d *narrowDisk) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &narrowFile{File: f, disk: d}, nil
}

func (d *narrowDisk) Create(name string) (vfs.File, error) { return d.wrap(d.FS.Create(name)) }
func (d *narrowDisk) Open(name string) (vfs.File, error)   { return d.wrap(d.FS.Open(name)) }

func (f *narrowFile) WriteAt(b []byte, at int64) (int, error) {
	f.dirty.Add(int64(len(b)))
	return f.File.WriteAt(b, at)
}

func (f *narrowFile) Sync() error {
	d, bytes := f.disk, f.dirty.Swap(0)
	if rate := d.bytesPerSecond.Load(); rate > 0 {
		d.mu.Lock()
		wait := max(0, time.Until(d.busyUntil)) + time.Duration(bytes*int64(time.Second)/rate)
		until := time.Now().Add(wait)
		d.busyUntil = until
		d.mu.Unlock()
		for time.Now().Before(until) && d.bytesPerSecond.Load() > 0 {
			_ = sleep.For(context.Background(), min(time.Until(until), time.Second))
		}
	}
	return f.File.Sync()
}

// narrow bounds the bandwidth between a node and some others, in both directions.
func (c *virtualCluster) narrow(n *virtualNode, bytesPerSecond int, others ...*virtualNode) {
	for _, other := range others {
		c.network.Narrow(n.host, other.host, bytesPerSecond)
		c.network.Narrow(other.host, n.host, bytesPerSecond)
	}
}

// createLedBy creates a topic whose partitions one node leads, and waits until all replicas fetch.
func (c *virtualCluster) createLedBy(leader *virtualNode, name string, partitions int) {
	c.t.Helper()
	c.createOn(append([]*virtualNode{leader}, c.others(leader)...), name, partitions)
}

// createOn creates a topic whose partitions the first of the nodes leads.
func (c *virtualCluster) createOn(nodes []*virtualNode, name string, partitions int) {
	c.t.Helper()
	var replicas []model.NodeID
	for _, n := range nodes {
		id, _ := n.Self()
		replicas = append(replicas, id)
	}
	c.must(&metadata.CreateTopic{
		Name:       model.TopicName{Namespace: model.DefaultNamespace, Topic: name},
		Assignment: slices.Repeat([][]model.NodeID{replicas}, partitions),
	})
	_ = sleep.For(c.t.Context(), time.Second)
}

// producer is a client that keeps some requests open, each with one batch for each of its partitions.
type producer struct {
	id, topic  string
	partitions int
	batchBytes int
	acks       int16
	inFlight   int
	pause      time.Duration // between two requests

	mu        sync.Mutex // guards what follows
	acked     int        // bytes
	latencies []time.Duration
	throttled int // responses
	errors    []error
}

// run produces until ctx ends or the connection breaks.
func (p *producer) run(ctx context.Context, c *virtualCluster, to *virtualNode) {
	connection, err := c.client.Dial(ctx, "tcp", to.host+kafkaPort)
	if err != nil {
		c.t.Error(err)
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { _ = connection.Close() })
	batch := record.Build(record.BuildOptions{},
		record.Rec{Timestamp: time.Now().UnixMilli(), Value: make([]byte, p.batchBytes)})
	request := &kmsg.ProduceRequest{
		Version: 7, Acks: p.acks, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{Topic: p.topic}},
	}
	for partition := range int32(p.partitions) {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: partition, Records: batch})
	}
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID(p.id)).AppendRequest(nil, request, 1)
	sent := make(chan time.Time, p.inFlight-1) // The reader has one more.
	var reader sync.WaitGroup
	defer reader.Wait()
	defer cancel()
	if p.acks != 0 {
		reader.Go(func() {
			defer cancel()
			p.readResponses(ctx, connection, sent)
		})
	}
	for sleep.For(ctx, p.pause) == nil && ctx.Err() == nil {
		if p.acks != 0 {
			select {
			case sent <- time.Time{}:
			case <-ctx.Done():
				return
			}
		}
		if _, err := connection.Write(frame); err != nil {
			return
		}
	}
}

// readResponses takes the time of a request from when it is the oldest open one.
func (p *producer) readResponses(ctx context.Context, connection net.Conn, sent <-chan time.Time) {
	for {
		select {
		case <-sent:
		case <-ctx.Done():
			return
		}
		began := time.Now()
		var size uint32
		if binary.Read(connection, binary.BigEndian, &size) != nil {
			return
		}
		body, response := make([]byte, size), kmsg.ProduceResponse{Version: 7}
		if _, err := io.ReadFull(connection, body); err != nil || response.ReadFrom(body[4:]) != nil {
			return
		}
		p.mu.Lock()
		p.latencies = append(p.latencies, time.Since(began))
		if response.ThrottleMillis > 0 {
			p.throttled++
		}
		for _, partition := range response.Topics[0].Partitions {
			if err := kerr.ErrorForCode(partition.ErrorCode); err != nil {
				p.errors = append(p.errors, err)
			} else {
				p.acked += p.batchBytes
			}
		}
		p.mu.Unlock()
	}
}

// reset forgets what the producer has seen but its errors.
func (p *producer) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.acked = 0
	p.latencies = nil
}

func (p *producer) percentile(n int) time.Duration {
	slices.Sort(p.latencies)
	return p.latencies[len(p.latencies)*n/100]
}

// flood makes n producers like one.
func flood(n int, like func() *producer) []*producer {
	var all []*producer
	for i := range n {
		p := like()
		p.id = fmt.Sprint("heavy-", i)
		all = append(all, p)
	}
	return all
}

// startProducers runs producers until stop is called, which waits for them.
func (c *virtualCluster) startProducers(to *virtualNode, producers ...*producer) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	for _, p := range producers {
		running.Go(func() { p.run(ctx, c, to) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}
