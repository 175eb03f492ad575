//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/rawkafka"
)

// attacks are in the order in which they run. Numbers of clients are large enough to
// have broken a broker without the bound that holds them.
var attacks = []attack{
	{name: "none", what: "no attack, to compare with", attackers: 0},
	{name: "crowd", what: "10,000 clients that behave: they wait for records, and ask again",
		descriptors: 3 * (crowdSize + 10), addedBytes: int64(crowdSize) * crowdCost / 10_000, prepare: gather,
		lastsAtLeast: time.Minute},
	{name: "bomb", what: "batches of 70 KB that unpack to gigabytes, and look-ups by time that unpack them",
		prepare: plantBombs, attackers: 20, client: on(kafkaPort, lookUpBombs)},
	{name: "unread-records", what: "fetches whose answers nobody reads", prepare: fill, attackers: 200, client: on(kafkaPort, fetchUnread)},
	{name: "unread-metadata", what: "pipelined requests whose answers are large and not read", prepare: manyPartitions, attackers: 100, client: on(kafkaPort, metadataUnread)},
	{name: "half-requests", what: "large requests that are sent but for their last byte", attackers: 40, client: on(kafkaPort, halfRequest)},
	{name: "claims", what: "requests that say they are long and never come", attackers: 1000, client: on(kafkaPort, claimOnly)},
	{name: "same-partition", what: "fetches that name one partition over and over", attackers: 10, client: on(kafkaPort, fetchRepeated)},
	{name: "wide-polls", what: "long polls over all partitions that every record wakes", prepare: manyPartitions, attackers: 20, client: on(kafkaPort, pollEverything)},
	{name: "same-topic", what: "requests that name the same or missing topics 100,000 times", attackers: 20, client: on(kafkaPort, nameTopics)},
	{name: "idle-admin", what: "idle connections on the admin port, more than the broker may have files", descriptors: 1024, attackers: 1500, client: on(adminPort, idle)},
	{name: "idle-kafka", what: "the same on the port of Kafka clients", descriptors: 1024, attackers: 1500, client: on(kafkaPort, idle)},
	{name: "idle-node", what: "the same on the node-to-node port", descriptors: 1024, attackers: 1500, client: on(nodePort, idle)},
	{name: "admin-bodies", what: "admin requests whose bodies never end", attackers: 300, client: on(adminPort, adminBody)},
	{name: "node-calls", what: "large calls of a caller that passes as a member, not finished", prepare: passes, attackers: 100, client: asMember(nodeControl, nodeCall)},
	{name: "node-positions", what: "replication sessions whose long requests are not finished", prepare: passes, attackers: 40, client: asMember(nodeFetches, nodePositions)},
	{name: "node-fetches", what: "replication sessions that ask for everything, over and over, and read nothing", prepare: fillAndPass, attackers: 40, client: asMember(nodeFetches, nodeFetch)},
	{name: "node-raft", what: "messages of the metadata quorum that say they are long and never come", prepare: passes, attackers: 100, client: asMember(nodeRaftStream, nodeRaft)},
	{name: "new-topics", what: "clients that create topics as fast as they can", attackers: 10, client: on(kafkaPort, createWithoutEnd)},
	{name: "gateway-bodies", what: "schemas, records over HTTP and MQTT messages that are sent but for their last byte",
		hasGateways: true, peakBytes: gatewayPeakBytes, prepare: makeGatewayTopic, attackers: 600, client: inTurn(
			on(registryPort, halfBody(registerURL)), on(httpPort, halfBody(produceURL)), on(mqttPort, halfMessage))},
	{name: "gateway-floods", what: "the same ports: requests whose answers nobody reads, nested JSON, noise and silence",
		hasGateways: true, peakBytes: gatewayPeakBytes, prepare: makeGatewayTopic, attackers: 20, client: inTurn(
			on(mqttPort, mqttUnread(append(publishHead('a', 10_000), zeros[:10_000]...))),
			on(mqttPort, mqttUnread([]byte{0xc0, 0})),
			on(registryPort, nested(registerURL)), on(httpPort, nested(produceURL+"-batch")),
			on(registryPort, noise), on(httpPort, noise), on(mqttPort, noise),
			on(registryPort, idle), on(httpPort, idle), on(mqttPort, idle))},
	{name: "noise", what: "random bytes on every port", attackers: 60, client: on(anyPort, noise)},
}

// zeros are what long requests consist of. They are made once: the machine's time is for
// the broker and its honest client.
var zeros = make([]byte, 1<<20)

// pour writes n bytes.
func pour(c net.Conn, n int) error {
	for ; n > 0; n -= len(zeros) {
		if _, err := c.Write(zeros[:min(n, len(zeros))]); err != nil {
			return err
		}
	}
	return nil
}

const bigTopic = "big"

// fill writes 64 MiB that a fetch can ask for.
func fill(ctx context.Context, v *victim) error {
	if err := createTopic(ctx, v.kafka, bigTopic, 8, nil); err != nil {
		return err
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(v.kafka), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer c.Close()
	value := make([]byte, 500_000)
	for i := range 128 {
		c.Produce(ctx, &kgo.Record{Topic: bigTopic, Partition: int32(i % 8), Value: value}, nil)
	}
	return c.Flush(ctx)
}

// manyPartitions makes an answer to Metadata that takes megabytes, and waits until the
// broker has made all the logs.
func manyPartitions(ctx context.Context, v *victim) error {
	var topics []string
	for i := range 10 {
		topics = append(topics, fmt.Sprint("wide-", i))
		if err := createTopic(ctx, v.kafka, topics[i], 200, nil); err != nil {
			return err
		}
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(v.kafka))
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		offsets, err := kadm.NewClient(c).ListEndOffsets(ctx, topics...)
		if err == nil {
			err = offsets.Error()
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
}

func fetchRequest(topic string, partitions ...int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.SessionEpoch = 500, 1, math.MaxInt32, -1
	t := kmsg.NewFetchRequestTopic()
	t.Topic = topic
	for _, index := range partitions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.PartitionMaxBytes, p.CurrentLeaderEpoch = index, math.MaxInt32, -1
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	return req
}

func fetchUnread(_ context.Context, _ *victim, c net.Conn) error {
	return flood(c, frame(fetchRequest(bigTopic, 0, 1, 2, 3, 4, 5, 6, 7), 11))
}

func metadataUnread(_ context.Context, _ *victim, c net.Conn) error {
	return flood(c, frame(kmsg.NewPtrMetadataRequest(), 9))
}

func halfRequest(ctx context.Context, _ *victim, c net.Conn) error {
	const size = 90 << 20
	head := frame(kmsg.NewPtrProduceRequest(), 9)
	return stall(ctx, c, claim(head, size), size-1)
}

func claimOnly(ctx context.Context, _ *victim, c net.Conn) error {
	return stall(ctx, c, claim(frame(kmsg.NewPtrProduceRequest(), 9), 90<<20), 0)
}

var sameOverAndOver = sync.OnceValue(func() []byte { return frame(fetchRequest(honestTopic, make([]int32, 60_000)...), 11) })

func fetchRepeated(_ context.Context, _ *victim, c net.Conn) error {
	return repeat(c, sameOverAndOver())
}

func pollEverything(_ context.Context, _ *victim, c net.Conn) error {
	all := make([]int32, 200)
	for i := range all {
		all[i] = int32(i)
	}
	req := fetchRequest("wide-0", all...)
	for i := 1; i < 10; i++ {
		req.Topics = append(req.Topics, fetchRequest(fmt.Sprint("wide-", i), all...).Topics...)
	}
	req.Topics = append(req.Topics, fetchRequest(honestTopic, 0).Topics...)
	req.MinBytes, req.MaxWaitMillis = math.MaxInt32, math.MaxInt32
	return repeat(c, frame(req, 11))
}

// namings are requests of about a megabyte, made once.
var namings = sync.OnceValue(func() [][]byte {
	topics := kmsg.NewPtrMetadataRequest()
	offsets := kmsg.NewPtrListOffsetsRequest()
	configs := kmsg.NewPtrDescribeConfigsRequest()
	deletes := kmsg.NewPtrDeleteTopicsRequest()
	for i := range 100_000 {
		topics.Topics = append(topics.Topics, kmsg.MetadataRequestTopic{Topic: new(fmt.Sprint(i))})
		if i < 50_000 {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Timestamp = 0
			offsets.Topics = append(offsets.Topics, kmsg.ListOffsetsRequestTopic{Topic: honestTopic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}})
			deletes.TopicNames = append(deletes.TopicNames, "missing")
		}
		if i < 15_000 {
			configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: honestTopic})
		}
	}
	return [][]byte{frame(topics, 9), frame(offsets, 5), frame(configs, 2), frame(deletes, 3)}
})

func nameTopics(_ context.Context, _ *victim, c net.Conn) error {
	return repeat(c, namings()...)
}

func idle(ctx context.Context, _ *victim, c net.Conn) error { return hold(ctx, c) }
func adminBody(ctx context.Context, _ *victim, c net.Conn) error {
	const size = 1 << 20
	head := "POST /ister.admin.v1.TopicsService/ListTopics HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n"
	return stall(ctx, c, fmt.Appendf(nil, head, size), size-1)
}

// createWithoutEnd asks for 100 topics of 10 partitions at a time, under new names.
func createWithoutEnd(_ context.Context, _ *victim, c net.Conn) error {
	for {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.TimeoutMillis = 30_000
		for range 100 {
			t := kmsg.NewCreateTopicsRequestTopic()
			t.Topic, t.NumPartitions, t.ReplicationFactor = fmt.Sprintf("new-%x", rand.Uint64()), 10, 1
			req.Topics = append(req.Topics, t)
		}
		if _, err := ask(c, frame(req, 5)); err != nil {
			return err
		}
	}
}

func noise(_ context.Context, _ *victim, c net.Conn) error {
	b := make([]byte, 1+rand.IntN(100_000))
	for i := range b {
		b[i] = byte(rand.Uint32())
	}
	if rand.IntN(2) == 0 {
		copy(b, []byte{0, 0, 1, 0, 0, byte(rand.IntN(70)), 0, byte(rand.IntN(14))}) // a request of some API
	}
	_, err := c.Write(b)
	return err
}

// bomb is a sound batch of format 2 with one record whose value is all zeros.
func bomb(unpacked int) ([]byte, error) {
	head := binary.AppendVarint([]byte{0, 0, 0}, -1) // attributes, time, offset, no key
	head = binary.AppendVarint(head, int64(unpacked))
	length := binary.AppendVarint(nil, int64(len(head)+unpacked+1))
	var out bytes.Buffer
	packer, err := zstd.NewWriter(&out, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	_, _ = packer.Write(append(length, head...))             // into memory
	for left := unpacked + 1; left > 0; left -= len(zeros) { // the last one: no headers
		_, _ = packer.Write(zeros[:min(left, len(zeros))])
	}
	if err := packer.Close(); err != nil {
		return nil, err
	}
	b := rawkafka.NewBatch(kmsg.Record{})
	b.Records, b.Attributes = out.Bytes(), 4 // zstd
	b.MaxTimestamp = math.MaxInt64 / 2       // which no record has
	return rawkafka.Encode(b), nil
}

const bombTopic = "bombs"

func plantBombs(ctx context.Context, v *victim) error {
	if err := createTopic(ctx, v.kafka, bombTopic, 4, nil); err != nil {
		return err
	}
	batch, err := bomb(1 << 30)
	if err != nil {
		return err
	}
	c, err := connect(ctx, v.kafka)
	if err != nil {
		return err
	}
	defer c.Close()
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 5000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: bombTopic}}
	for i := range int32(4) {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: i, Records: batch})
	}
	for range 10 {
		if answer, err := ask(c, frame(req, 8)); err != nil {
			return fmt.Errorf("plant a bomb of %d bytes: %w", len(batch), err)
		} else if len(answer) == rawkafka.SizeBytes {
			return errors.New("plant a bomb: no answer")
		}
	}
	return nil
}

func lookUpBombs(_ context.Context, _ *victim, c net.Conn) error {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: bombTopic}}
	for i := range int32(4) {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = i, 1000
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return repeat(c, frame(req, 5))
}
