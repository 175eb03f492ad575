package kafkalogin

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"slices"
	"strings"
	"testing"
	"time"
)

// These tests hold files to what Java's client and librdkafka accept and refuse.

var testKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

// signed makes a certificate for testKey. Without an issuer it is a CA.
func signed(t *testing.T, template x509.Certificate, issuer *x509.Certificate) *x509.Certificate {
	t.Helper()
	template.SerialNumber, template.NotAfter = big.NewInt(77), time.Now().Add(time.Hour)
	if issuer == nil {
		template.IsCA, template.BasicConstraintsValid, issuer = true, true, &template
	}
	der, err := x509.CreateCertificate(rand.Reader, &template, issuer, testKey.Public(), testKey)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return certificate
}

func named(name string) x509.Certificate {
	return x509.Certificate{Subject: pkix.Name{CommonName: name}}
}

func block(kind string, der ...[]byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: slices.Concat(der...)}))
}

// handshake dials a host by a file that trusts a bundle, and meets a broker with a certificate.
func handshake(t *testing.T, bundle, host string, broker *x509.Certificate) error {
	login, err := parse([]byte("security.protocol=SSL\nssl.ca.pem=" + strings.ReplaceAll(bundle, "\n", `\n`)))
	if err != nil {
		return err
	}
	own := tls.Certificate{Certificate: [][]byte{broker.Raw}, PrivateKey: testKey}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{own}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			_ = conn.(*tls.Conn).Handshake() // The client judges it.
			_ = conn.Close()
		}
	}()
	login.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, listener.Addr().String())
	}
	conn, err := login.DialContext(t.Context(), "tcp", host+":9093")
	if err == nil {
		_ = conn.Close()
	}
	return err
}

func TestTheCommonNameCountsWhereThereIsNoDNSName(t *testing.T) {
	ca, foreign := signed(t, named("ca"), nil), signed(t, named("other ca"), nil)
	limits := named("constrained ca")
	limits.PermittedDNSDomains = []string{"other.invalid"}
	constrained := signed(t, limits, nil)
	bundle := block("CERTIFICATE", ca.Raw) + block("CERTIFICATE", constrained.Raw)
	for _, issuer := range []*x509.Certificate{ca, foreign, constrained} {
		for _, c := range []struct {
			host, commonName, dnsName string
			use                       x509.ExtKeyUsage
			isAccepted                bool
		}{
			{"b.kafka.invalid", "b.kafka.invalid", "", x509.ExtKeyUsageServerAuth, true},
			{"b.kafka.invalid", "B.Kafka.invalid", "", x509.ExtKeyUsageServerAuth, true},
			{"b.kafka.invalid", "*.kafka.invalid", "", x509.ExtKeyUsageServerAuth, true},
			{"b.kafka.invalid", "other", "b.kafka.invalid", x509.ExtKeyUsageServerAuth, true},
			{"b.kafka.invalid", "b.kafka.invalid", "c.kafka.invalid", x509.ExtKeyUsageServerAuth, false},
			{"b.kafka.invalid", "c.kafka.invalid", "", x509.ExtKeyUsageServerAuth, false},
			{"b.kafka.invalid", "", "", x509.ExtKeyUsageServerAuth, false},
			{"b.kafka.invalid", "b.kafka.invalid", "", x509.ExtKeyUsageClientAuth, false},
			{"127.0.0.1", "127.0.0.1", "", x509.ExtKeyUsageServerAuth, false},
		} {
			template := named(c.commonName)
			template.DNSNames, template.ExtKeyUsage = strings.Fields(c.dnsName), []x509.ExtKeyUsage{c.use}
			err := handshake(t, bundle, c.host, signed(t, template, issuer))
			if (err == nil) != (c.isAccepted && issuer == ca) {
				t.Errorf("%+v of %s: got %v", c, issuer.Subject, err)
			}
		}
	}
}

func TestABundleOfCAsMayHoldWhatGoCannotRead(t *testing.T) {
	ca := signed(t, named("ca"), nil)
	broker, good := signed(t, named("b.invalid"), ca), block("CERTIFICATE", ca.Raw)
	// The serial number 77 becomes negative, as in some old public CAs.
	old := block("CERTIFICATE", []byte(strings.Replace(string(ca.Raw), "\x02\x01\x4d", "\x02\x01\xcd", 1)))
	withSettings := func(trusted, rejected []asn1.ObjectIdentifier) string {
		settings, err := asn1.Marshal(struct {
			Trusted  []asn1.ObjectIdentifier `asn1:"optional"`
			Rejected []asn1.ObjectIdentifier `asn1:"optional,tag:0"`
			Alias    string                  `asn1:"utf8"`
		}{trusted, rejected, "alias"})
		if err != nil {
			t.Fatal(err)
		}
		return block("TRUSTED CERTIFICATE", ca.Raw, settings)
	}
	servers, mail := brokerUses[:1], []asn1.ObjectIdentifier{{1, 3, 6, 1, 5, 5, 7, 3, 4}}
	for name, c := range map[string][2]string{
		"an old CA first":     {old + good, ""},
		"an old CA last":      {good + old, ""},
		"other blocks":        {"# a comment\n" + block("X509 CRL", []byte("x")) + good, ""},
		"the old label":       {block("X509 CERTIFICATE", ca.Raw), ""},
		"no trust settings":   {withSettings(nil, nil), ""},
		"trusted for servers": {withSettings(servers, mail), ""},
		"trusted for mail":    {withSettings(mail, nil), "has no certificate"},
		"rejected":            {withSettings(nil, servers), "has no certificate"},
		"only an old CA":      {old, "negative serial"},
	} {
		if err := handshake(t, c[0], "b.invalid", broker); (err == nil) != (c[1] == "") ||
			!strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("%s: got %v, expected %q", name, err, c[1])
		}
	}
}

func TestJAASLinesMayHaveCommentsBetweenAnyWords(t *testing.T) {
	const password = "a/*b*/ //c"
	words := []string{
		"", "org.apache.kafka.common.security.plain.PlainLoginModule", "required", "username", "=", "anna", "password", "=",
		`"` + password + `"`, ";", "",
	}
	for _, comment := range []string{`/* a */`, `/** password="x"; **/`, "// username=x;\n", "/* a\nb */ /**/"} {
		for i := 1; i < len(words); i++ {
			line := strings.Join(slices.Insert(slices.Clone(words), i, comment), " ")
			got, err := parseJAAS(line, []string{"plain.PlainLoginModule"})
			if err != nil || len(got.values) != 2 || got.get("username") != "anna" || got.get("password") != password {
				t.Errorf("%q: got %v, %v", line, got.values, err)
			}
		}
	}
	swallowed := words[1] + ` required username=a password=b // tokenauth=true;`
	if _, err := parseJAAS(swallowed, []string{"plain.PlainLoginModule"}); err == nil {
		t.Error("a comment has swallowed the end of the line unnoticed")
	}
}

func TestJAASOptionsThatDoNotBearOnSecurityAreIgnored(t *testing.T) {
	const file = "security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\nsasl.jaas.config=" + oauthPackage +
		`OAuthBearerLoginModule required oauth.client.id=a oauth.client.secret=b ` +
		`oauth.token.endpoint.uri="https://id.invalid/token" %s;`
	for option, isAccepted := range map[string]bool{
		"debug=true": true, "oauth.connect.timeout.seconds=5": true, "oauth.read.timeout.seconds=5": true,
		"oauth.http.retries=1": true, "oauth.http.retry.pause.millis=9": true, "oauth.enable.metrics=true": true,
		"oauth.max.token.expiry.seconds=60": true, "oauth.username.claim=sub": true,
		"oauth.ssl.endpoint.identification.algorithm=HTTPS": true,
		"oauth.refresh.token=x":                             false, "oauth.client.assertion=x": false, "debugger=x": false,
	} {
		if _, err := parse(fmt.Appendf(nil, file, option)); (err == nil) != isAccepted {
			t.Errorf("%s: got %v", option, err)
		}
	}
}
