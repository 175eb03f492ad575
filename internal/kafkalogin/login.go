package kafkalogin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/ister-mq/ister/internal/leaf/cleartext"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// Flag names the properties file in every command, as it does in Kafka's tools.
const Flag = "command-config"

// AddFlag declares Flag.
func AddFlag(flags *pflag.FlagSet, file *string) {
	flags.StringVar(file, Flag, "",
		"properties file of a Java or librdkafka client: TLS, SASL and bootstrap.servers of the Kafka port")
}

// Login is how a client reaches a cluster. The zero value is plaintext, without authentication or addresses. Many
// clients may share one.
type Login struct {
	Brokers []string       // HOST:PORT
	TLS     *tls.Config    // nil: plaintext
	SASL    sasl.Mechanism // nil: none; connections use Mechanism
	// CommonName accepts a certificate that has the broker's host name only as its common name, as Kafka's clients do.
	CommonName bool
	// Dial opens the connections under TLS, and must apply its own timeout. If it is nil, plain TCP is dialled.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Read reads a properties file, and the keys and certificates that it names. Brokers is empty if the file has no
// bootstrap.servers. Nothing is sent yet.
func Read(file string) (Login, error) {
	text, err := userinput.ReadFile(file, userinput.FileBytesMax)
	if err != nil {
		return Login{}, err
	}
	if info, err := os.Stat(file); err == nil && len(text) == 0 && !info.Mode().IsRegular() {
		return Login{}, fmt.Errorf("%s gave nothing: the command that writes it has failed, or it was read before, as with "+
			"--detach; expected a file with properties", file)
	}
	login, err := parse(text)
	if err != nil {
		return Login{}, fmt.Errorf("%s: %w", file, err)
	}
	return login, nil
}

var protocols = []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

func parse(text []byte) (login Login, err error) {
	p, err := parseProperties(text)
	if err != nil {
		return Login{}, err
	}
	if err := p.expand(); err != nil {
		return Login{}, err
	}
	protocol := strings.ToUpper(p.get("security.protocol"))
	if protocol == "" {
		if err := p.checkNoSecurity(); err != nil {
			return Login{}, err
		}
	} else if !slices.Contains(protocols, protocol) {
		return Login{}, wrong("security.protocol", protocol, strings.Join(protocols, ", "))
	}
	if login.Brokers, err = parseBrokers(p.get("bootstrap.servers", "metadata.broker.list")); err != nil {
		return Login{}, err
	}
	if p.get("bootstrap.controllers") != "" {
		return Login{}, errors.New("bootstrap.controllers is set: expected bootstrap.servers, since only brokers are asked")
	}
	// security.protocol switches TLS and SASL on. As in Kafka's clients, the properties of a layer that is off have no
	// effect.
	layers := []string{"security.", "config.providers"}
	if strings.HasPrefix(protocol, "SASL_") {
		layers = append(layers, "sasl.", "enable.sasl.", "https.")
		login.SASL, err = p.sasl()
	}
	if err == nil && strings.HasSuffix(protocol, "SSL") {
		layers = append(layers, "ssl.", "enable.ssl.")
		login.TLS, err = p.tls()
		login.CommonName = true
	}
	if err != nil {
		return Login{}, err
	}
	if protocol == "SASL_PLAINTEXT" {
		login.SASL = cleartext.Allow(login.SASL)
	}
	return login, p.checkAllUsed(layers...)
}

func parseBrokers(list string) ([]string, error) {
	brokers := splitList(list)
	for i, given := range brokers {
		if _, address, hasProtocol := strings.Cut(given, "://"); hasProtocol {
			brokers[i] = address
		}
		if !strings.Contains(brokers[i], ":") {
			brokers[i] += ":9092" // as librdkafka does
		}
		host, port, err := net.SplitHostPort(brokers[i])
		if err != nil || host == "" || port == "" || strings.Trim(port, "0123456789") != "" ||
			strings.ContainsAny(host, `@"'{}`) {
			return nil, fmt.Errorf("bootstrap.servers: address %d is not HOST:PORT", i+1)
		}
	}
	return brokers, nil
}

// At is the login with other addresses, if any are given.
func (l Login) At(brokers ...string) Login {
	if len(brokers) > 0 {
		l.Brokers = brokers
	}
	return l
}

// Options returns the franz-go options for this login, followed by more.
func (l Login) Options(more ...kgo.Opt) []kgo.Opt {
	var options []kgo.Opt
	if len(l.Brokers) > 0 {
		options = append(options, kgo.SeedBrokers(slices.Clone(l.Brokers)...))
	}
	switch {
	case l.Dial != nil || l.CommonName:
		options = append(options, kgo.Dialer(l.DialContext))
	case l.TLS != nil:
		options = append(options, kgo.DialTLSConfig(l.TLS))
	}
	if l.SASL != nil {
		options = append(options, kgo.SASL(l.Mechanism()))
	}
	return slices.Clip(append(options, more...))
}

// Mechanism is SASL under the rule that no secret leaves this machine unencrypted; see package cleartext.
func (l Login) Mechanism() sasl.Mechanism {
	if l.SASL == nil || l.TLS != nil {
		return l.SASL
	}
	return cleartext.Guard(l.SASL)
}

// Connect makes a client, which the caller closes. Without Brokers it fails, whereas franz-go would try localhost.
func (l Login) Connect(more ...kgo.Opt) (*kgo.Client, error) {
	for _, address := range l.Brokers { // A client would try such a broker again and again, and might never say why.
		if err := cleartext.CheckSASL(l.Mechanism(), address); err != nil {
			return nil, err
		}
	}
	return kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers()}, l.Options(more...)...)...)
}

// DialContext connects to a broker, with TLS if the login has it. franz-go takes only one of Dial and TLS, and has no
// way to check a common name.
func (l Login) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	dial := l.Dial
	if dial == nil {
		dial = (&net.Dialer{Timeout: exchangeTimeout}).DialContext
	}
	conn, err := dial(ctx, network, address)
	if err != nil || l.TLS == nil {
		return conn, err
	}
	config := l.TLS.Clone()
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address)
	}
	if l.CommonName {
		acceptCommonName(config)
	}
	secured := tls.Client(conn, config)
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return secured, nil
}
