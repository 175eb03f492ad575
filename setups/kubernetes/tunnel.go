package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"

	"github.com/moby/spdystream"
)

// tunnel is a connection through the API server to a pod, as `kubectl port-forward` and `kubectl exec` make it: SPDY
// with one stream for errors and one for data. The packages of client-go for these import the types of all objects.
type tunnel struct {
	data *spdystream.Stream
	// verdict waits for the end of the stream for errors, and returns what it said.
	verdict func() string
	// close ends the tunnel and waits for its goroutines. The end of the context of dial ends it, too.
	close func()
}

// upgraded is a connection after its HTTP response, whose body may have buffered the first bytes.
type upgraded struct {
	net.Conn
	body io.Reader
}

func (u upgraded) Read(p []byte) (int, error) { return u.body.Read(p) }

// upgrade asks the API server for a connection that speaks the protocol over SPDY.
func (a *api) upgrade(ctx context.Context, path, protocol string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	var conn net.Conn
	trace := &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { conn = got.Conn }}
	url := a.request(http.MethodPost, path).URL().String()
	request, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, trace), http.MethodPost, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"SPDY/3.1"}}
	request.Header.Set("X-Stream-Protocol-Version", protocol)
	response, err := a.upgrades.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusSwitchingProtocols {
		defer response.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(response.Body, answerBytesMax))
		return nil, fmt.Errorf("got %s, expected a change to SPDY: %s", response.Status, text)
	}
	return upgraded{conn, response.Body}, nil
}

// dial opens a tunnel whose stream for data has the given type. Both streams get the headers.
func (a *api) dial(ctx context.Context, path, protocol, dataType string, headers http.Header) (*tunnel, error) {
	conn, err := a.upgrade(ctx, path, protocol)
	if err != nil {
		return nil, err
	}
	session, err := spdystream.NewConnection(conn, false)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { conn.Close() })
	var workers sync.WaitGroup
	t := &tunnel{close: func() { cancel(); workers.Wait() }}
	workers.Go(func() {
		session.Serve(spdystream.NoOpStreamHandler)
		cancel()
	})
	verdict, err := openStream(ctx, session, "error", headers)
	if err == nil {
		t.verdict = sync.OnceValue(func() string {
			text, _ := io.ReadAll(io.LimitReader(verdict, answerBytesMax))
			return string(text)
		})
		workers.Go(func() { t.verdict() }) // A stream that nobody reads would block the other one.
		t.data, err = openStream(ctx, session, dataType, headers)
	}
	if err != nil {
		t.close()
		return nil, fmt.Errorf("open a stream: %w", err)
	}
	return t, nil
}

// openStream opens a stream that ends with ctx, and waits until the other side has accepted it.
func openStream(
	ctx context.Context, s *spdystream.Connection, kind string, more http.Header,
) (*spdystream.Stream, error) {
	headers := http.Header{"Streamtype": {kind}}
	maps.Copy(headers, more)
	stream, err := s.CreateStream(headers, nil, false)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { stream.Reset() })
	// The library's wait knows no context, and does not end with the connection.
	for range requestMax / pollEvery {
		if err = stream.WaitTimeout(pollEvery); !errors.Is(err, spdystream.ErrTimeout) || ctx.Err() != nil {
			break
		}
	}
	return stream, err
}
