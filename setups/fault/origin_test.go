package fault

import (
	"context"
	"net"
	"testing"
)

// On a busy machine the search for a connection's origin can take longer than brokers wait for a handshake. They then
// dial again, which makes it slower still.
func TestOnlyAHinderedNetworkWaitsForTheOrigin(t *testing.T) {
	var n, behind Network
	target, found := echo(t, &behind), make(chan struct{})
	p, err := n.Listen("127.0.0.1:0", "b", func(context.Context) (string, error) { return target, nil },
		func(net.Conn) (string, bool) {
			select {
			case <-found:
			case <-t.Context().Done():
			}
			return "a", true
		})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	conn := dial(t, p.Address())
	roundTrip(t, conn, []byte("before the origin is known"))

	n.CutOff("a")
	if _, err := conn.Write([]byte("held")); err != nil {
		t.Fatal(err)
	}
	silent(t, conn)
	close(found)
	silent(t, conn)
}
