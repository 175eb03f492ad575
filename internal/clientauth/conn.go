package clientauth

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	sizeBytes = 4
	// loginFrameMax is Kafka's sasl.server.max.receive.size.
	loginFrameMax = 512 << 10
)

// tlsHello begins a TLS connection. As the size of a Kafka request it would be more than 350 MiB.
var tlsHello = []byte{0x16, 0x03}

// Refusal says why a client cannot be served. The zero value withdraws an earlier Refusal of the same connection.
type Refusal struct {
	// Why is a sentence about the client without its subject: "speaks TLS, but ...".
	Why string
	// Setting names what the guard would need to serve this client: "tls", "sasl" or nothing.
	Setting string
	// IsCertain is false if a correct client could behave in the same way, for example by timing out on a busy machine.
	IsCertain bool
}

var errRefused = errors.New("the client is refused")

// Admit does the TLS handshake, until ctx ends, and returns the plaintext connection. Reading from that connection
// handles the SASL requests. Until authentication has succeeded, only ApiVersions requests are passed on. tell is
// called with the reason when a client is refused. The caller closes raw after an error.
//
// A guard without SASL reports a client's SASL requests through tell, and passes them on, since the cluster may have
// its own users.
func (g *Guard) Admit(ctx context.Context, raw net.Conn, tell func(Refusal)) (net.Conn, error) {
	c := &conn{Conn: raw, guard: g, reader: bufio.NewReader(raw), tell: tell}
	if g.tls == nil {
		return c, nil
	}
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	start, err := c.reader.Peek(len(tlsHello))
	if err != nil {
		return nil, err // A probe of the port sends nothing.
	}
	if !bytes.Equal(start, tlsHello) {
		return nil, c.refuse("speaks plaintext, but its bootstrap address expects TLS: set security.protocol=%s",
			g.Protocol())
	}
	secured := tls.Server(&conn{Conn: raw, reader: c.reader, admitted: true}, g.tls)
	if err := secured.Handshake(); err != nil {
		tell(g.explainHandshake(err))
		return nil, err
	}
	c.Conn, c.reader = secured, bufio.NewReader(secured)
	return c, nil
}

// explainHandshake goes by the text of the error, since crypto/tls exports no type for most of them.
func (g *Guard) explainHandshake(err error) Refusal {
	_, isForeign := errors.AsType[*tls.CertificateVerificationError](err)
	if isForeign || strings.Contains(err.Error(), "provide a certificate") {
		return Refusal{IsCertain: true, Why: "shows no client certificate of this CA: give it " +
			"$KAFKA_SSL_CERTIFICATE_LOCATION and $KAFKA_SSL_KEY_LOCATION, or $KAFKA_SSL_KEYSTORE_LOCATION"}
	}
	// OpenSSL sends the alert of TLS 1.3 unencrypted, which fails as a bad record.
	cause, _ := errors.AsType[*net.OpError](err)
	isAlert := cause != nil && (cause.Op == "remote error" || cause.Op == "local error")
	return Refusal{IsCertain: isAlert, Why: "breaks the TLS handshake off: it must trust the CA in " +
		"$KAFKA_SSL_CA_LOCATION, or in $KAFKA_SSL_TRUSTSTORE_LOCATION"}
}

// conn is a client's connection. The goroutine that reads it owns the fields below reader.
type conn struct {
	net.Conn
	guard  *Guard
	tell   func(Refusal)
	reader *bufio.Reader

	passing  []byte // of a request that is passed on before the login
	admitted bool
	told     bool  // of a login that is passed on
	login    login // nil before the handshake
	isRaw    bool  // after version 0 of the handshake, the messages of a login are no requests
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	for len(c.passing) == 0 && !c.admitted {
		if err := c.next(); err != nil {
			return 0, err
		}
	}
	if len(c.passing) == 0 {
		return c.reader.Read(p)
	}
	n := copy(p, c.passing)
	c.passing = c.passing[n:]
	return n, nil
}

func (c *conn) refuse(format string, args ...any) error {
	c.tell(Refusal{Why: fmt.Sprintf(format, args...), IsCertain: true})
	return errRefused
}

// next handles one frame before the login.
func (c *conn) next() error {
	start, err := c.reader.Peek(sizeBytes + 2)
	if err != nil {
		return err
	}
	size, key := binary.BigEndian.Uint32(start), kmsg.Key(binary.BigEndian.Uint16(start[sizeBytes:]))
	isEarly := key == kmsg.ApiVersions || key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate || c.isRaw
	mechanism := c.guard.options.Mechanism
	switch {
	case bytes.HasPrefix(start, tlsHello):
		c.tell(Refusal{Setting: "tls", IsCertain: true,
			Why: "speaks TLS, but its bootstrap address is plaintext: set security.protocol=" + c.guard.Protocol()})
		return errRefused
	case isEarly && size <= loginFrameMax:
	case mechanism != "":
		return c.refuse("does not log in, but its bootstrap address expects SASL: set security.protocol=%s and "+
			"sasl.mechanism=%s", c.guard.Protocol(), mechanism)
	default:
		if c.admitted = true; c.told {
			c.tell(Refusal{})
		}
		return nil
	}
	frame := make([]byte, sizeBytes+size)
	if _, err := io.ReadFull(c.reader, frame); err != nil {
		return err
	}
	switch {
	case c.isRaw:
		answer, err := c.proceed(frame[sizeBytes:])
		if err != nil {
			return err
		}
		return c.writeFrame(answer)
	case key == kmsg.SASLHandshake && mechanism == "":
		c.told = true
		c.tell(Refusal{Setting: "sasl", IsCertain: true,
			Why: "begins a SASL login, but its bootstrap address has none: set security.protocol=" + c.guard.Protocol()})
	case key != kmsg.ApiVersions && mechanism != "":
		return c.answer(frame[sizeBytes:])
	}
	c.passing = frame
	return nil
}

// answer responds to SaslHandshake or SaslAuthenticate. As a broker does, it ends the connection after a failure.
func (c *conn) answer(body []byte) error {
	r := kbin.Reader{Src: body}
	request := kmsg.RequestForKey(r.Int16())
	if request == nil || !r.Ok() {
		return c.refuse("sends a malformed request in its SASL login")
	}
	request.SetVersion(r.Int16())
	header := kbin.AppendInt32(nil, r.Int32())
	r.NullableString() // the client id
	if request.IsFlexible() {
		kmsg.SkipTags(&r)
		header = append(header, 0)
	}
	if !r.Ok() || request.ReadFrom(r.Src) != nil {
		return c.refuse("sends a malformed request in its SASL login")
	}
	response := request.ResponseKind()
	response.SetVersion(request.GetVersion())
	var failure error
	switch request := request.(type) {
	case *kmsg.SASLHandshakeRequest:
		failure = c.handshake(request, response.(*kmsg.SASLHandshakeResponse))
	case *kmsg.SASLAuthenticateRequest:
		response := response.(*kmsg.SASLAuthenticateResponse)
		if response.SASLAuthBytes, failure = c.proceed(request.SASLAuthBytes); failure != nil {
			response.ErrorCode = kerr.SaslAuthenticationFailed.Code
			response.ErrorMessage = new("Authentication failed: invalid user name or password")
		}
	}
	return errors.Join(c.writeFrame(response.AppendTo(header)), failure)
}

func (c *conn) handshake(request *kmsg.SASLHandshakeRequest, response *kmsg.SASLHandshakeResponse) error {
	mechanism := c.guard.options.Mechanism
	response.SupportedMechanisms = []string{mechanism}
	if request.Mechanism != mechanism {
		response.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		return c.refuse("logs in by %.40q, but its bootstrap address expects sasl.mechanism=%s",
			request.Mechanism, mechanism)
	}
	c.login, c.isRaw = c.guard.newLogin(), request.Version == 0
	return nil
}

// proceed takes one message of the login.
func (c *conn) proceed(message []byte) ([]byte, error) {
	if c.login == nil {
		return nil, c.refuse("sends SaslAuthenticate before SaslHandshake")
	}
	answer, done, err := c.login(string(message))
	if err != nil {
		return nil, c.refuse("%v", err)
	}
	c.admitted = done
	return []byte(answer), nil
}

// writeFrame does not race with the responses that others write: a client waits for the ApiVersions response before it
// authenticates, since that response has the versions of the SASL requests.
func (c *conn) writeFrame(body []byte) error {
	_, err := c.Write(append(kbin.AppendInt32(nil, int32(len(body))), body...))
	return err
}
