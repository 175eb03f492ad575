package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"testing"

	"github.com/ister-mq/ister/broker/internal/budget"
)

// FuzzEndpoint sends arbitrary bytes to the node-to-node port: a handshake, then
// whatever its stream carries. It must not panic, must end when the caller does, and
// must give back the memory that it took.
func FuzzEndpoint(f *testing.F) {
	e := listen(f, member(2))
	e.memory = budget.New(1 << 20)
	e.Handle("echo", Anyone, func(_ context.Context, _ Identity, request json.RawMessage) (any, error) { return request, nil })
	e.HandleFetch(noNews{})
	go endRaftStreams(e.Raft())
	opening := func(kind byte, from Identity) []byte {
		var b bytes.Buffer
		if err := writePreface(&b, kind, hello{From: from}); err != nil {
			f.Fatal(err)
		}
		return b.Bytes()
	}
	call, err := encodeFrame(callFrame{Method: "echo", TimeoutMs: 5, Body: json.RawMessage(`{"a":1}`)})
	if err != nil {
		f.Fatal(err)
	}
	fetch, err := appendRequest(nil, 1, &FetchRequest{MaxBytes: 10, Changed: []FetchPosition{{Offset: 3}}})
	if err != nil {
		f.Fatal(err)
	}
	for _, from := range []Identity{member(1), {}} {
		f.Add(append(opening(byte(streamControl), from), call...))
		f.Add(append(opening(byte(streamFetch), from), fetch...))
		f.Add(opening(byte(streamRaft), from))
	}
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Add(append(opening(byte(streamControl), member(1)), 0, 0xff, 0xff, 0xff))
	f.Fuzz(func(t *testing.T, input []byte) {
		ours, theirs := net.Pipe()
		ended := make(chan struct{})
		if !e.track(ours) {
			t.Fatal("the endpoint is full")
		}
		go func() {
			defer close(ended)
			e.serveConn(ours)
		}()
		read := make(chan struct{})
		go func() {
			defer close(read)
			_, _ = io.Copy(io.Discard, theirs)
		}()
		_, _ = theirs.Write(input)
		theirs.Close()
		<-ended
		<-read
		if used := e.memory.Used(); used != 0 {
			t.Fatalf("%d bytes were not given back", used)
		}
	})
}

// endRaftStreams closes the raft connections at once: nobody here reads what they carry.
func endRaftStreams(raft net.Listener) {
	for {
		c, err := raft.Accept()
		if err != nil {
			return
		}
		_ = c.Close()
	}
}

// noNews opens sessions that have no news.
type noNews struct{}

func (noNews) OpenSession(Identity) (FetchSession, error) { return noNews{}, nil }

func (noNews) Begin(*FetchRequest, *FetchResponse) error { return nil }

func (noNews) Collect(*FetchResponse, bool) error { return nil }

func (noNews) News() <-chan struct{} { return nil }

func (noNews) Sent(*FetchResponse) {}

func (noNews) Close() {}
