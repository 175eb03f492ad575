package verb

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/rawkafka"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

type connectionsVerifyOutputs struct {
	Brokers int64  `json:"brokers" doc:"brokers that run"`
	HangUps int64  `json:"hang_ups" doc:"those that closed several new connections in a row without a response"`
	Why     string `json:"why" doc:"which did, in words"`
}

func init() {
	define(meta{
		name: "connections.verify", risk: spec.ReadOnly,
		doc: "Check that no broker accepts a connection and then closes it unanswered, which makes some clients " +
			"drop records. A broker may answer, refuse the connection, or let it wait.",
		command: "kcat -L -b <each broker>", note: "hang ups {hang_ups}", done: outcomes{isZero("hang_ups", "why")},
	}, connectionsVerify, nil)
}

const (
	// hangUpsMin is how many connections in a row must be closed. One or two may have met a broker as it ended.
	hangUpsMin = 3
	// responseWait is how long a connection is watched that gets no response.
	responseWait = 2 * time.Second
)

func connectionsVerify(ctx context.Context, env *ClusterEnv, _ none) (connectionsVerifyOutputs, error) {
	brokers := env.running()
	hungUp := make([]string, len(brokers))
	var asking sync.WaitGroup
	for i, b := range brokers {
		asking.Go(func() {
			if keepsHangingUp(ctx, b.Kafka, env.bootstrap().TLS) {
				hungUp[i] = b.Name
			}
		})
	}
	asking.Wait()
	hungUp = slices.DeleteFunc(hungUp, func(name string) bool { return name == "" })
	out := connectionsVerifyOutputs{Brokers: int64(len(brokers)), HangUps: int64(len(hungUp))}
	if len(hungUp) > 0 {
		out.Why = fmt.Sprintf("%s accepted %d connections in a row, and closed each without a response to ApiVersions",
			strings.Join(hungUp, " and "), hangUpsMin)
	}
	// A dial fails at the deadline, a moment before the context says so. That must not pass for a refused connection.
	if deadline, isBounded := ctx.Deadline(); isBounded && !time.Now().Before(deadline) {
		<-ctx.Done()
	}
	return out, ctx.Err()
}

func keepsHangingUp(ctx context.Context, address string, secure *tls.Config) bool {
	for range hangUpsMin {
		if !hangsUp(ctx, address, secure) || sleep.For(ctx, lookEvery) != nil {
			return false
		}
	}
	return true
}

// hangsUp reports that a new connection is accepted, and then closed before its first response.
func hangsUp(ctx context.Context, address string, secure *tls.Config) bool {
	ctx, cancel := context.WithTimeout(ctx, responseWait)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer func() { _ = raw.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer stop()
	conn := raw
	if secure != nil {
		secure = secure.Clone()
		if secure.ServerName == "" {
			secure.ServerName, _, _ = net.SplitHostPort(address) // It has just been dialled.
		}
		conn = tls.Client(raw, secure)
	}
	_, err = (&rawkafka.Conn{Conn: conn, ClientID: "ister-scenario"}).Ask(kmsg.NewPtrApiVersionsRequest())
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
