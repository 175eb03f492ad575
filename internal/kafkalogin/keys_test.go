package kafkalogin

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/testkit/securedkafka"
)

// The rule: with any login, a key that Kafka's tools know works, or the error names it and the manual lists it.
func TestEveryKeyOfKafkasAdminClientWorksOrIsListed(t *testing.T) {
	keys, err := os.ReadFile("testdata/admin-client-4.4.txt")
	if err != nil {
		t.Fatal(err)
	}
	manual, err := os.ReadFile("../../docs/operate/kafka-login.md")
	if err != nil {
		t.Fatal(err)
	}
	_, refused, _ := strings.Cut(string(manual), "## What is refused")
	credentials := securedkafka.NewCredentials(t, "127.0.0.1")
	logins := []string{
		"security.protocol=PLAINTEXT\n",
		"security.protocol=SSL\nssl.keystore.key={{<client.key}}\nssl.keystore.certificate.chain={{<client.pem}}\n",
		"security.protocol=SSL\nssl.keystore.location={{client.key}}\nssl.keystore.certificate.chain={{<client.pem}}\n",
		"security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n" +
			`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="a" password="b";` + "\n",
		"security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url={{issuer}}\n" +
			"sasl.oauthbearer.client.credentials.client.id=a\nsasl.oauthbearer.client.credentials.client.secret=b\n",
	}
	for line := range strings.Lines(string(keys)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		if strings.HasPrefix(key, "#") {
			continue
		}
		if value == "" {
			line = ""
			if !strings.Contains(strings.Join(logins, ""), key+"=") {
				t.Errorf("no login sets %s", key)
			}
		}
		for i, login := range logins {
			_, err := parse([]byte(credentials.Expand(login + line)))
			isListed := strings.Contains(refused, "`"+key+"`") || strings.Contains(refused, "`"+key+".NAME.")
			if err != nil && (!strings.Contains(err.Error(), key) || !isListed) {
				t.Errorf("%s with login %d: %v", key, i, err)
			}
		}
	}
}

func TestKafkasOwnProvidersFillInValues(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"secrets.properties": "port = 9093\n", "host": "kafka-1"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("OTHER_BROKER", "kafka-2:9094")
	declared := "config.providers=file, dir,env\n" +
		"config.providers.file.class=" + providerPackage + "FileConfigProvider\n" +
		"config.providers.dir.class=" + providerPackage + "DirectoryConfigProvider\n" +
		"config.providers.env.class=" + providerPackage + "EnvVarConfigProvider\n"
	for value, want := range map[string]string{
		"${dir:DIR:host}:${file:DIR/secrets.properties:port},${env:OTHER_BROKER}": "[kafka-1:9093 kafka-2:9094] <nil>",
		"${env:NO_SUCH_BROKER}":              "the provider env has no NO_SUCH_BROKER",
		"${file:DIR/secrets.properties:bad}": "the provider file has no bad",
		"${dir:DIR:../host}":                 "the provider dir has no ../host",
		"${file:DIR/none:port}":              "bootstrap.servers: ",
		"${vault:a:b}":                       "is not HOST:PORT",
	} {
		login, err := parse([]byte(declared + "bootstrap.servers=" + strings.ReplaceAll(value, "DIR", dir)))
		if got := fmt.Sprint(login.Brokers, " ", err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, expected %s", value, got, want)
		}
	}
}
