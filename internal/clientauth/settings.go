package clientauth

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"
)

// Setting is one thing that a client must be told.
type Setting struct {
	// Property is its name in Kafka's clients, such as sasl.mechanism.
	Property, Value string
	clients         clientKinds
}

// Name is the property with underscores, as a placeholder or a JSON key has it.
func (s Setting) Name() string { return strings.ReplaceAll(s.Property, ".", "_") }

// Variable is the name of the property in the environment, such as KAFKA_SASL_MECHANISM. A setting that no client knows
// begins with ISTER instead, since many programs hand all variables that begin with KAFKA to their client.
func (s Setting) Variable() string {
	if s.clients == 0 {
		return "ISTER_" + strings.ToUpper(s.Name())
	}
	return "KAFKA_" + strings.ToUpper(s.Name())
}

// clientKinds says which clients know a property.
type clientKinds int

const (
	java clientKinds = 1 << iota
	librdkafka
)

// Names lists the Name of every setting that a guard with these options has.
func (o Options) Names() []string {
	o.TLS = o.TLS || o.ClientCertificate
	g := &Guard{options: o}
	var names []string
	for _, s := range append(g.Settings(), g.files("")...) {
		names = append(names, s.Name())
	}
	return names
}

// Protocol is the value of security.protocol.
func (g *Guard) Protocol() string {
	protocol := "PLAINTEXT"
	if g.options.TLS {
		protocol = "SSL"
	}
	if g.options.Mechanism != "" {
		return "SASL_" + protocol
	}
	return protocol
}

// Settings lists the settings of both the Java client and librdkafka.
func (g *Guard) Settings() []Setting {
	o := g.options
	all := []Setting{{"security.protocol", g.Protocol(), java | librdkafka}}
	if o.Mechanism != "" {
		module, quote := "scram.ScramLoginModule", strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
		if o.Mechanism == "PLAIN" {
			module = "plain.PlainLoginModule"
		}
		jaas := fmt.Sprintf(`org.apache.kafka.common.security.%s required username="%s" password="%s";`,
			module, quote(o.User), quote(o.Password))
		all = append(all,
			Setting{"sasl.mechanism", o.Mechanism, java | librdkafka},
			Setting{"sasl.username", o.User, librdkafka},
			Setting{"sasl.password", o.Password, librdkafka},
			Setting{"sasl.jaas.config", jaas, java})
	}
	if o.TLS {
		all = append(all,
			Setting{"ssl.ca.location", g.path(caFile), librdkafka},
			Setting{"ssl.truststore.type", "PKCS12", java},
			Setting{"ssl.truststore.location", g.path(truststoreFile), java},
			Setting{"ssl.truststore.password", storePassword, java})
	}
	if o.ClientCertificate {
		all = append(all,
			Setting{"ssl.certificate.location", g.path(certificateFile), librdkafka},
			Setting{"ssl.key.location", g.path(keyFile), librdkafka},
			Setting{"ssl.keystore.type", "PKCS12", java},
			Setting{"ssl.keystore.location", g.path(keystoreFile), java},
			Setting{"ssl.keystore.password", storePassword, java})
	}
	return all
}

// JavaProperties is the configuration of a Java client.
func (g *Guard) JavaProperties(bootstrap string) map[string]string {
	return g.properties(java, bootstrap)
}

// LibrdkafkaProperties is the configuration of librdkafka, and of the clients that are built on it.
func (g *Guard) LibrdkafkaProperties(bootstrap string) map[string]string {
	return g.properties(librdkafka, bootstrap)
}

func (g *Guard) properties(client clientKinds, bootstrap string) map[string]string {
	properties := map[string]string{"bootstrap.servers": bootstrap}
	for _, s := range g.Settings() {
		if s.clients&client != 0 {
			properties[s.Property] = s.Value
		}
	}
	return properties
}

func (g *Guard) files(prefix string) []Setting {
	return []Setting{
		{Property: "java.properties", Value: g.path(prefix + "java.properties")},
		{Property: "librdkafka.properties", Value: g.path(prefix + "librdkafka.properties")},
	}
}

// WriteProperties writes a ready properties file for each kind of client, and returns their paths as settings. The
// names of the files begin with prefix.
func (g *Guard) WriteProperties(prefix, bootstrap string) ([]Setting, error) {
	verbatim := func(value string) string { return value }
	err := errors.Join(
		g.writer(prefix+"java.properties")(encodeProperties(g.JavaProperties(bootstrap), escapeForJava), nil),
		g.writer(prefix+"librdkafka.properties")(encodeProperties(g.LibrdkafkaProperties(bootstrap), verbatim), nil))
	if err != nil {
		return nil, fmt.Errorf("write the client properties: %w", err)
	}
	return g.files(prefix), nil
}

func encodeProperties(properties map[string]string, escape func(string) string) (file []byte) {
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		file = fmt.Appendf(file, "%s=%s\n", name, escape(properties[name]))
	}
	return file
}

// escapeForJava keeps to ASCII, since Properties.load reads a stream as Latin-1.
func escapeForJava(value string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(value)) {
		switch {
		case unit == '\\':
			out = append(out, `\\`...)
		case unit < ' ' || unit > '~':
			out = fmt.Appendf(out, `\u%04x`, unit)
		default:
			out = append(out, byte(unit))
		}
	}
	return string(out)
}
