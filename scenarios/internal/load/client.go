package load

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// Clients look again soon after a failure, so that a gap that is measured is the
// cluster's and not the client's patience.
const (
	backoffFirst = 5 * time.Millisecond
	backoffLast  = 200 * time.Millisecond
	metadataMin  = 100 * time.Millisecond
)

func backoff(attempt int) time.Duration {
	return sleep.Backoff(attempt, backoffFirst, backoffLast)
}

// Bootstrap is how Kafka clients find a cluster.
type Bootstrap struct {
	Addresses []string       // host:port
	TLS       *tls.Config    // nil: without TLS
	Token     string         // of the admin API, by which clients log in; "": they do not
	SASL      sasl.Mechanism // of a properties file, in place of Token
	// CommonName is that of a properties file; see kafkalogin.Login.
	CommonName bool
	// Given is the rest of the login: whether Token may go without TLS, and the file that renews it.
	Given client.Options

	dial dialFunc // of producers; nil: TCP
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Login is how Kafka clients log in.
func (b Bootstrap) Login() kafkalogin.Login {
	login := kafkalogin.Login{Brokers: b.Addresses, TLS: b.TLS, CommonName: b.CommonName, SASL: b.SASL}
	if login.SASL == nil {
		login.SASL, _ = b.Given.Login(b.TLS, b.Token).KafkaSASL()
	}
	return login
}

// Options has clients find the cluster. Without an address they reach nobody: franz-go would try port 9092 of this
// machine, where somebody else's broker may listen.
func (b Bootstrap) Options() []kgo.Opt {
	if len(b.Addresses) == 0 {
		return []kgo.Opt{kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
			return nil, errors.New("no broker runs")
		})}
	}
	if b.CommonName { // Such a login dials by itself, and kgo.DialTimeout would not bound it.
		return b.Login().Options(kgo.Dialer(b.dialBroker))
	}
	return b.Login().Options()
}

// dialBroker connects within dialTimeout, with TLS if the login has it.
func (b Bootstrap) dialBroker(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return kafkalogin.Login{TLS: b.TLS, CommonName: b.CommonName}.DialContext(ctx, network, address)
}

// tokenFor is the token to send to a gateway at HOST:PORT, or "" for none.
func (b Bootstrap) tokenFor(address string) (string, error) {
	return b.Given.Login(b.TLS, b.Token).TokenFor(address)
}

func clientOptions(bootstrap Bootstrap) []kgo.Opt {
	return append(bootstrap.Options(), kgo.ClientID("ister-scenario"), kgo.RetryBackoffFn(backoff), kgo.MetadataMinAge(metadataMin),
		kgo.DialTimeout(dialTimeout), kgo.RequestTimeoutOverhead(5*time.Second), kgo.RetryTimeout(20*time.Second))
}

// producerOptions are those of a client whose gaps are judged.
func producerOptions(bootstrap Bootstrap, hooks ...kgo.Hook) []kgo.Opt {
	options := append(clientOptions(bootstrap),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(5*time.Second),
		kgo.MaxBufferedRecords(pendingMax+1000), kgo.RecordPartitioner(byKey()), kgo.UnknownTopicRetries(-1), kgo.WithHooks(hooks...),
	)
	if len(bootstrap.Addresses) == 0 {
		return options // They dial nobody.
	}
	dial := bootstrap.dial
	if dial == nil {
		dial = bootstrap.dialBroker
	}
	return append(options, avoidSilentBrokers(dial)...)
}

// settings are the options that the config chooses for the producer. They come after producerOptions.
func (l *Load) settings() []kgo.Opt {
	options := []kgo.Opt{kgo.WithLogger(refusalLogger{l.errors})}
	if l.config.LeaderOnly {
		options = append(options, kgo.RequiredAcks(kgo.LeaderAck()))
	}
	if l.config.NoIdempotence {
		options = append(options, kgo.DisableIdempotentWrite())
	}
	if codec, isChosen := codecs[l.config.Compression]; isChosen {
		options = append(options, kgo.ProducerBatchCompression(codec))
	}
	return append(options, l.config.settingOptions()...)
}

// onlyGiveUp is when a producer that reaches one broker alone gives up on a
// record.
const onlyGiveUp = 3 * time.Second

// onlyOptions make a producer reach one address alone.
func onlyOptions(address string, secure *tls.Config) []kgo.Opt {
	if address == "" {
		return nil
	}
	return append(OnlyTo(address, secure),
		kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(1), kgo.RecordDeliveryTimeout(onlyGiveUp), kgo.RecordRetries(0),
	)
}

// OnlyTo has a client talk to one address, whichever broker it wants.
func OnlyTo(address string, secure *tls.Config) []kgo.Opt {
	// From version 5 a client names the broker that it wants, and any other one sends it away (KIP-1242).
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.ApiVersions.Int16(), 4)
	return []kgo.Opt{kgo.DialTLSConfig(nil), kgo.Dialer(dialOnly(address, secure)), kgo.MaxVersions(versions)}
}

func dialOnly(address string, secure *tls.Config) dialFunc {
	dial := Bootstrap{TLS: secure}.dialBroker
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dial(ctx, network, address)
	}
}

// pause waits before another attempt.
func pause(ctx context.Context, attempt int) error {
	return sleep.For(ctx, backoff(attempt))
}
