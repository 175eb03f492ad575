//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/ister-mq/ister/setups"
)

// The attacks on the optional ports have a small budget, and send many times as much: a port that kept bytes outside
// the budget would pass gatewayPeakBytes.
const (
	gatewayMemory    = "--client-memory-bytes=64MiB"
	gatewayPeakBytes = 400 << 20
	gatewayTopic     = "devices"
	produceURL       = "/v1/topics/" + gatewayTopic + "/produce"
	registerURL      = "/subjects/s/versions"
)

var allGateways = setups.GatewayChoice{SchemaRegistry: true, HTTP: true, MQTTRules: "h=" + gatewayTopic + ",a=flooded"}

func registryPort(v *victim) string { return v.gateways.SchemaRegistry }
func httpPort(v *victim) string     { return v.gateways.HTTP }
func mqttPort(v *victim) string     { return v.gateways.MQTT }

// inTurn is a client that does one of several things each time.
func inTurn(clients ...func(context.Context, *victim) error) func(context.Context, *victim) error {
	var turn atomic.Int64
	return func(ctx context.Context, v *victim) error { return clients[int(turn.Add(1))%len(clients)](ctx, v) }
}

func makeGatewayTopic(ctx context.Context, v *victim) error {
	if err := createTopic(ctx, v.kafka, gatewayTopic, 1, nil); err != nil {
		return err
	}
	return useGateways(ctx, v)
}

func postHead(path string, size int) []byte {
	const head = "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n"
	return fmt.Appendf(nil, head, path, size)
}

// halfBodySize is within the limits of all three ports.
const halfBodySize = 1_000_000

func halfBody(path string) behaviour {
	return func(ctx context.Context, _ *victim, c net.Conn) error {
		return stall(ctx, c, postHead(path, halfBodySize), halfBodySize-1)
	}
}

// nested pipelines bodies that are nothing but depth, and reads no response.
func nested(path string) behaviour {
	return func(_ context.Context, _ *victim, c net.Conn) error {
		body := strings.Repeat("[", 100_000)
		return flood(c, append(postHead(path, len(body)), body...))
	}
}

// mqttConnect is of version 3.1.1, without a client id.
const mqttConnect = "\x10\x0c\x00\x04MQTT\x04\x02\x00\x00\x00\x00"

// publishHead begins a message of QoS 1 with a payload of this size. The topic is h for the honest client, else a.
func publishHead(topic byte, size int) []byte {
	topicAndID := []byte{0, 1, topic, 0, 1}
	return append(binary.AppendUvarint([]byte{0x32}, uint64(len(topicAndID)+size)), topicAndID...)
}

func halfMessage(ctx context.Context, _ *victim, c net.Conn) error {
	return stall(ctx, c, append([]byte(mqttConnect), publishHead('a', halfBodySize)...), halfBodySize-1)
}

// mqttUnread sends a packet over and over, and reads no acknowledgement.
func mqttUnread(packet []byte) behaviour {
	return func(_ context.Context, _ *victim, c net.Conn) error {
		if _, err := io.WriteString(c, mqttConnect); err != nil {
			return err
		}
		return flood(c, packet)
	}
}

var honestHTTP = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// useGateways is what the honest client does at the three ports, each on a new connection.
func useGateways(ctx context.Context, v *victim) error {
	for url, body := range map[string]string{
		registryPort(v) + registerURL: `{"schema": "\"string\""}`,
		httpPort(v) + produceURL:      `"honest"`,
	} {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+url, strings.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/json")
		resp, err := honestHTTP.Do(req)
		if err != nil {
			return err
		}
		_ = resp.Body.Close() // Only the status counts.
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("POST %s: %s", url, resp.Status)
		}
	}
	return on(mqttPort, publishOne)(ctx, v)
}

func publishOne(_ context.Context, _ *victim, c net.Conn) error {
	if _, err := c.Write(append([]byte(mqttConnect), publishHead('h', 0)...)); err != nil {
		return err
	}
	want := []byte{0x20, 2, 0, 0, 0x40, 2, 0, 1} // CONNACK and PUBACK
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, want) {
		return fmt.Errorf("publish by MQTT: got %x (%v), want %x", got, err, want)
	}
	return nil
}
