package kafkalogin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/testkit/saved"
	"github.com/ister-mq/ister/internal/testkit/securedkafka"
)

func list(t *testing.T, login Login) error {
	t.Helper()
	client, err := login.Connect(kgo.RequestRetries(0))
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = kadm.NewClient(client).ListTopics(t.Context())
	return err
}

func mustParse(t *testing.T, text string) Login {
	t.Helper()
	login, err := parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return login
}

func TestEveryWayLogsInFromFilesAsPeopleSaveThem(t *testing.T) {
	credentials := securedkafka.NewCredentials(t, "127.0.0.1")
	for _, way := range securedkafka.Ways {
		t.Run(way.Name, func(t *testing.T) {
			_, text := credentials.Start(way)
			saved.EachFile(t, text, func(t *testing.T, file string) {
				login, err := Read(file)
				if err == nil {
					err = list(t, login)
				}
				if err != nil {
					t.Fatal(err)
				}
				if printed := fmt.Sprintf("%v %+v %#v", login, login, login); strings.Contains(printed, securedkafka.Secret) {
					t.Errorf("a printed login shows a secret: %s", printed)
				}
			})
			login := mustParse(t, text)
			login.Dial = new(net.Dialer).DialContext
			if err := list(t, login); err != nil {
				t.Errorf("through Dial: %v", err)
			}
			if login.SASL = nil; way.NeedsCertificate {
				login.TLS.Certificates = nil
			}
			if list(t, login) == nil {
				t.Error("the cluster admits a stranger, so it tests nothing")
			}
		})
	}
}

func TestPEMFilesAsPeopleSaveThem(t *testing.T) {
	credentials := securedkafka.NewCredentials(t, "127.0.0.1")
	_, text := credentials.Start(securedkafka.Way{Protocol: "SSL", NeedsCertificate: true})
	var all []byte
	for _, name := range []string{"{{ca.pem}}", "{{client.key}}", "{{client.pem}}"} {
		content, _ := os.ReadFile(credentials.Expand(name))
		all = append(all, content...)
	}
	saved.EachFile(t, string(all), func(t *testing.T, file string) {
		if err := list(t, mustParse(t, text+"ssl.ca.location="+file+"\nssl.keystore.location="+file)); err != nil {
			t.Error(err)
		}
	})
}

func TestBrokersAreVerifiedAsFarAsTheFileSays(t *testing.T) {
	credentials, strangers := securedkafka.NewCredentials(t, "other.example"), securedkafka.NewCredentials(t, "127.0.0.1")
	_, text := credentials.Start(securedkafka.Way{Protocol: "SSL"})
	own, foreign := credentials.Expand("ssl.ca.location={{ca.pem}}\n"), strangers.Expand("ssl.ca.location={{ca.pem}}\n")
	const anyHost = "ssl.endpoint.identification.algorithm=\n"
	for more, refusal := range map[string]string{
		own: "x509", own + anyHost: "", foreign + anyHost: "unknown authority",
		foreign + "enable.ssl.certificate.verification=false":                       "",
		own + anyHost + "ssl.cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384": "",
		own + anyHost + "ssl.cipher.suites=TLS_AES_256_GCM_SHA384":                  "not in ssl.cipher.suites",
	} {
		err := list(t, mustParse(t, text+more))
		if (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
			t.Errorf("%s: got %v, expected %q", more, err, refusal)
		}
	}
}

func TestWhatCannotBeHonouredIsRefusedWithoutItsSecret(t *testing.T) {
	credentials := securedkafka.NewCredentials(t, "127.0.0.1")
	const (
		ssl    = "security.protocol=SSL\n"
		sasl   = "security.protocol=SASL_SSL\n"
		plain  = sasl + "sasl.mechanism=PLAIN\n"
		user   = "sasl.username=a\nsasl.password=SECRET\n"
		module = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
		bearer = sasl + "sasl.mechanism=OAUTHBEARER\n"
	)
	for _, c := range [][2]string{
		{sasl + user, "GSSAPI"},
		{ssl + "ssl.truststore.location=/a.jks \\\nssl.truststore.password=SECRET", "a file that exists"},
		{sasl + "sasl.mechanism=GSSAPI", `got "GSSAPI"`},
		{sasl + "sasl.mechanism=AWS_MSK_IAM", `got "AWS_MSK_IAM"`},
		{sasl + "sasl.mechanism=PLAIN\\\nother.password=SECRET", "sasl.mechanism"},
		{bearer + "sasl.login.callback.handler.class=software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler", "amazon"},
		{bearer, "token.endpoint.url"},
		{bearer + "sasl.oauthbearer.token.endpoint.url={{issuer}}", "id and secret"},
		{plain + user + "sasl.client.callback.handler.class=a.B", "sasl.client.callback.handler.class"},
		{plain + user + "config.providers=file", "config.providers"},
		{plain + "sasl.username=a", "needs a user and a password"},
		{plain + "sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required;", "Krb5LoginModule"},
		{plain + "sasl.jaas.config=SECRET", "expected MODULE"},
		{plain + module + `username="a" password="SECRET;`, "after 1 options"},
		{plain + module + `username="a" password="SECRET" useKeyTab=true;`, "useKeyTab"},
		{plain + module + `username="b" password="SECRET";` + "\n" + user, "keep one"},
		{user, "security.protocol is not"},
		{"producer.security.protocol=SSL", "security.protocol is not"},
		{"KAFKA_SECURITY_PROTOCOL=SSL", "security.protocol is not"},
		{"security.protocl=SSL", "security.protocl"},
		{"security.protocol=TLS", "SASL_SSL"},
		{"bootstrap.servers=a:SECRET@host:9092", "HOST:PORT"},
		{ssl + "ssl.crl.location=x", "ssl.crl.location"},
		{ssl + "ssl.truststore.locaton=x", "locaton"},
		{ssl + "ssl.keystore.type=PKCS11", "PKCS11"},
		{ssl + "ssl.enabled.protocols=TLSv1", "TLSv1.2"},
		{ssl + `ssl.truststore.location=C:\users\SECRET`, "backslash"},
		{ssl + "ssl.truststore.location={{trust.p12}}\nssl.truststore.password=SECRET!", "password of the store"},
		{ssl + "ssl.truststore.location={{trust.jks}}\nssl.truststore.password=SECRET!", "password of the store"},
		{ssl + "ssl.keystore.location={{client.jks}}\nssl.keystore.password=SECRET", "ssl.key.password"},
		{ssl + "ssl.key.location={{encrypted.key}}", "ssl.key.password"},
		{ssl + "ssl.key.location={{<client.key}}", "expected the name of a file"},
		{ssl + "ssl.key.location={{client.key}}\nssl.certificate.location={{ca.pem}}", "no certificate belongs"},
		{ssl + "ssl.certificate.location={{client.pem}}", "got 0 private keys"},
		{ssl + "ssl.ca.location={{client.key}}", "has no certificate"},
	} {
		_, err := parse([]byte(strings.ReplaceAll(credentials.Expand(c[0]), "SECRET", securedkafka.Secret)))
		said := strings.ToLower(fmt.Sprint(err))
		if err == nil || !strings.Contains(err.Error(), c[1]) || strings.Contains(said, securedkafka.Secret) ||
			strings.Contains(said, "begin private") {
			t.Errorf("%s\ngot %v, expected %q and no secret", c[0], err, c[1])
		}
	}
}

func TestTokensAreSharedAndRenewed(t *testing.T) {
	credentials := securedkafka.NewCredentials(t, "127.0.0.1")
	source := func(secret string) func(context.Context) (string, error) {
		p, _ := parseProperties([]byte(credentials.Expand("sasl.oauthbearer.token.endpoint.url={{issuer}}\n" +
			"sasl.oauthbearer.client.id=a\nsasl.oauthbearer.client.secret=" + secret)))
		token, err := tokenSource(p, newProperties())
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	if _, err := source("wrong")(t.Context()); !errors.Is(err, ErrTokenRefused) {
		t.Errorf("a wrong secret: got %v", err)
	}
	for lifetime, isShared := range map[time.Duration]bool{time.Hour: true, -time.Second: false} {
		credentials.Issuer.SetLifetime(lifetime)
		token := source(securedkafka.Secret)
		first, _ := token(t.Context())
		credentials.Issuer.SetLifetime(2 * time.Hour)
		if second, err := token(t.Context()); err != nil || first == "" || (first == second) != isShared {
			t.Errorf("lifetime %v: got %v, and the same token: %v", lifetime, err, first == second)
		}
	}
}

func TestALoginWithoutBrokersDialsNothing(t *testing.T) {
	if client, err := mustParse(t, "").Connect(); err == nil {
		client.Close()
		t.Error("got a client")
	}
}

func TestAnEmptyPipeIsNoPlaintextLogin(t *testing.T) {
	if _, err := Read(os.DevNull); err == nil {
		t.Error("got no error")
	}
}
