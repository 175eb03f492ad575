package clientauth

import (
	"context"
	"io"
	"net"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// acceptPause follows a failed accept, as when file descriptors have run out.
const acceptPause = 50 * time.Millisecond

// Serve handles each connection of a listener in a goroutine of its own. When ctx ends it closes the listener, and
// returns once all handlers have returned.
func Serve(ctx context.Context, listener net.Listener, handle func(net.Conn)) {
	var handlers sync.WaitGroup
	defer handlers.Wait()
	handlers.Go(func() {
		<-ctx.Done()
		_ = listener.Close()
	})
	for {
		if conn, err := listener.Accept(); err == nil {
			handlers.Go(func() { handle(conn) })
		} else if sleep.For(ctx, acceptPause) != nil {
			return
		}
	}
}

// Relay dials an address, and copies between that connection and the client until either connection or ctx ends. It
// closes both.
func Relay(ctx context.Context, client net.Conn, address string) {
	server, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		_ = client.Close()
		return
	}
	hangUp := func() { _, _ = client.Close(), server.Close() }
	defer context.AfterFunc(ctx, hangUp)()
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() {
		// The server still gets all that was sent, such as a last produce without acks, and then closes its side.
		if _, err := io.Copy(server, client); err != nil || server.(*net.TCPConn).CloseWrite() != nil {
			hangUp()
		}
	})
	_, _ = io.Copy(client, server) // An error ends it as the end of the stream does.
	hangUp()
}
