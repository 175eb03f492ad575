package intercept

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/ister-mq/ister/internal/leaf/rawkafka"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// clientID is that of the proxy's own requests.
	clientID = "ister-test"
	// dialFor bounds connecting to a broker, with TLS and SASL.
	dialFor = 5 * time.Second
	// askFor bounds one of the proxy's own requests, with its retries. It covers the failover of a coordinator.
	askFor = 30 * time.Second
	// askAgain is the backoff between those retries.
	askAgain = 25 * time.Millisecond
)

func hostPort(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// dialNode connects to a broker, or for bootstrapNode to the first that answers.
func (p *Proxy) dialNode(ctx context.Context, node int32) (net.Conn, error) {
	if node != bootstrapNode {
		return p.dial(ctx, read(p, func() string { return p.brokers[node] }))
	}
	err := errors.New("no broker is running")
	for _, address := range p.config.Bootstrap() {
		var conn net.Conn
		if conn, err = p.dial(ctx, address); err == nil {
			return conn, nil
		}
	}
	return nil, err
}

func (p *Proxy) dial(ctx context.Context, address string) (_ net.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, dialFor)
	defer cancel()
	// conn is not the result, which a failure sets to nil while the context may still close it.
	conn, err := p.config.Login.DialContext(ctx, "tcp", address)
	mechanism := p.config.Login.Mechanism()
	if err != nil || mechanism == nil {
		return conn, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	if err = logIn(ctx, conn, address, mechanism); !stop() || err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("log in to %s: %w", address, errors.Join(err, ctx.Err()))
	}
	return conn, nil
}

func logIn(ctx context.Context, conn net.Conn, address string, mechanism sasl.Mechanism) error {
	raw := rawkafka.Conn{Conn: conn, ClientID: clientID}
	response, err := raw.Ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism.Name()})
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(response.(*kmsg.SASLHandshakeResponse).ErrorCode); err != nil {
		return err
	}
	session, message, err := mechanism.Authenticate(ctx, address)
	for done := false; err == nil && !done; {
		if response, err = raw.Ask(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: message}); err != nil {
			return err
		}
		challenge := response.(*kmsg.SASLAuthenticateResponse)
		if err = kerr.ErrorForCode(challenge.ErrorCode); err == nil {
			done, message, err = session.Challenge(challenge.SASLAuthBytes)
		}
	}
	return err
}

// The key types of FindCoordinator.
const (
	groupCoordinator       = 0
	transactionCoordinator = 1
)

// coordinator sends the proxy's own requests about one group or transactional id, past the endpoints.
type coordinator struct {
	client *kgo.Client
	find   kmsg.FindCoordinatorRequest
}

// coordinator has a client of its own, since the brokers that an older one knew may all be gone.
func (p *Proxy) coordinator(keyType int8, key string) (*coordinator, error) {
	c, err := p.config.Login.At(p.config.Bootstrap()...).Connect(kgo.ClientID(clientID), kgo.DialTimeout(dialFor),
		kgo.RetryBackoffFn(func(int) time.Duration { return askAgain }), kgo.DisableClientMetrics())
	return &coordinator{c, kmsg.FindCoordinatorRequest{CoordinatorType: keyType, CoordinatorKey: key}}, err
}

func (c *coordinator) close() { c.client.Close() }

// ask repeats a request while it fails retriably. The response is not nil if the error is one of its codes.
func (c *coordinator) ask(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	for {
		response, err := c.askOnce(ctx, request)
		var code *kerr.Error
		if err == nil || errors.As(err, &code) && !code.Retriable && code != kerr.ConcurrentTransactions {
			return response, err
		}
		if late := sleep.For(ctx, askAgain); late != nil {
			return nil, fmt.Errorf("%s: %w", kmsg.NameForKey(request.Key()), errors.Join(err, late))
		}
	}
}

func (c *coordinator) askOnce(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	find := c.find
	found, err := find.RequestWith(ctx, c.client)
	if err == nil {
		err = kerr.ErrorForCode(found.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	response, err := c.client.Broker(int(found.NodeID)).Request(ctx, request)
	if err != nil {
		return nil, err
	}
	return response, kerr.ErrorForCode(errorCode(response))
}

// errorCode is the code of a coordinator's response that has one for all of it.
func errorCode(response kmsg.Response) int16 {
	switch r := response.(type) {
	case *kmsg.JoinGroupResponse:
		return r.ErrorCode
	case *kmsg.SyncGroupResponse:
		return r.ErrorCode
	case *kmsg.HeartbeatResponse:
		return r.ErrorCode
	case *kmsg.LeaveGroupResponse:
		if r.ErrorCode == 0 && len(r.Members) > 0 {
			return r.Members[0].ErrorCode
		}
		return r.ErrorCode
	case *kmsg.ConsumerGroupHeartbeatResponse:
		return r.ErrorCode
	case *kmsg.StreamsGroupHeartbeatResponse:
		return r.ErrorCode
	case *kmsg.ShareGroupHeartbeatResponse:
		return r.ErrorCode
	case *kmsg.InitProducerIDResponse:
		return r.ErrorCode
	case *kmsg.EndTxnResponse:
		return r.ErrorCode
	}
	return 0
}

// errorName is "" for success.
func errorName(code int16) string {
	if code == 0 {
		return ""
	}
	return kerr.TypedErrorForCode(code).Message
}

func isOneOf(err error, codes ...*kerr.Error) bool {
	for _, code := range codes {
		if errors.Is(err, code) {
			return true
		}
	}
	return false
}
