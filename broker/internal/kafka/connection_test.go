package kafka

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/dataapi"
)

// The connection's earlier requests hold its memory until a slow follower has them. To close it would make the
// producer send them all again.
func TestClientIsNotClosedForTheNodesOwnWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := budget.New(8 << 20)
		cfg := Config{Memory: memory, Logger: slog.New(slog.DiscardHandler)}
		client, server := net.Pipe()
		defer func() { _ = client.Close() }()
		c := newConnection(&listener{cfg: cfg.withDefaults()}, server)
		earlier := memory.Largest()
		c.memory.Force(earlier)
		time.AfterFunc(5*time.Second, func() { c.memory.Give(earlier) })
		go func() { _, _ = client.Write(frame(produceRequest("t", batch(strings.Repeat("x", 500_000))), 9, 1)) }()
		if _, err := c.readRequest(t.Context()); err != nil || memory.Closed() != 0 {
			t.Errorf("%d connections were closed: %v", memory.Closed(), err)
		}
	})
}

// laggingNode hears of a change of metadata at a later time.
type laggingNode struct {
	Backend
	before, after dataapi.View
	until         time.Time
}

func (n laggingNode) View() dataapi.View {
	if time.Now().Before(n.until) {
		return n.before
	}
	return n.after
}

func TestReadsWaitForATopicThatAnotherNodeHasCreated(t *testing.T) {
	f, _ := startCluster(t, 2, Config{})
	before := dataapi.View{Image: f.image(), Self: 2, Controller: 1}
	f.topic(t, "new", 1, 2)
	after := dataapi.View{Image: f.image(), Self: 2, Controller: 1}
	synctest.Test(t, func(t *testing.T) {
		c := &connection{listener: &listener{backend: laggingNode{nil, before, after, time.Now().Add(topicWait / 2)}}}
		for _, step := range []struct {
			topic string
			want  time.Duration // at least
		}{{"new", topicWait / 2}, {"missing", topicWait}, {"missing", 0}} {
			first := []kmsg.ListOffsetsRequestTopicPartition{{}}
			topics := []kmsg.ListOffsetsRequestTopic{{Topic: step.topic, Partitions: first}}
			began := time.Now()
			c.awaitTopics(t.Context(), before, func(v dataapi.View) bool { return knowsAll(v.Image, topics) })
			if took := time.Since(began); took < step.want || took > step.want+topicPoll {
				t.Errorf("waited %v for %s, want %v", took, step.topic, step.want)
			}
		}
	})
}

func TestStalledClientIsDisconnectedWhenMemoryRunsOut(t *testing.T) {
	const size = 500_000
	for name, stall := range map[string]func(t *testing.T, c *connection, client net.Conn){
		"it sends half a request": func(t *testing.T, c *connection, client net.Conn) {
			request := frame(produceRequest("t", batch(strings.Repeat("x", size))), 9, 1)
			go func() { _, _ = client.Write(request[:len(request)/2]) }()
			_, _ = c.readRequest(t.Context())
		},
		"it reads no response": func(_ *testing.T, c *connection, _ net.Conn) {
			c.memory.Force(size)
			c.out.encoded = make([]byte, size)
			_ = c.flush()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				memory := budget.New(8 << 20)
				cfg := Config{Memory: memory, Logger: slog.New(slog.DiscardHandler)}
				client, server := net.Pipe()
				defer func() { _ = client.Close() }()
				go stall(t, newConnection(&listener{cfg: cfg.withDefaults()}, server), client)
				synctest.Wait()

				busy := memory.Open(func() { t.Error("a client that keeps up was closed") })
				busy.Force(8 << 20)
				time.AfterFunc(3*time.Second, func() { busy.Give(8 << 20) })
				if err := memory.Open(func() {}).Take(t.Context(), size); err != nil {
					t.Fatal(err)
				}
				_ = client.SetReadDeadline(time.Now().Add(time.Second))
				if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
					t.Errorf("the client's read ended with %v, want a closed connection", err)
				}
			})
		})
	}
}
