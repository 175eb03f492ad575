package kafkalogin

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Password logs a user in by PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512, in any case; "" is SCRAM-SHA-256.
func Password(mechanism, user, password string) (sasl.Mechanism, error) {
	return byPassword(mechanism, scram.Auth{User: user, Pass: password})
}

func byPassword(mechanism string, who scram.Auth) (sasl.Mechanism, error) {
	switch strings.ToUpper(mechanism) {
	case "", "SCRAM-SHA-256":
		return who.AsSha256Mechanism(), nil
	case "SCRAM-SHA-512":
		return who.AsSha512Mechanism(), nil
	case "PLAIN":
		return plain.Auth{User: who.User, Pass: who.Pass}.AsMechanism(), nil
	}
	return nil, fmt.Errorf("mechanism is %q, expected SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN", mechanism)
}

const mechanisms = "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER"

func (p properties) sasl() (login sasl.Mechanism, err error) {
	mechanism := strings.ToUpper(p.get("sasl.mechanism", "sasl.mechanisms"))
	// Java takes the user of PLAIN and SCRAM from either module.
	build, modules := passwordLogin, []string{"plain.PlainLoginModule", "scram.ScramLoginModule"}
	switch mechanism {
	case "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512":
	case "OAUTHBEARER":
		build, modules = oauthLogin, []string{"oauthbearer.OAuthBearerLoginModule"}
	case "":
		return nil, errors.New("sasl.mechanism is not set, which means GSSAPI (Kerberos): expected " + mechanisms)
	default:
		return nil, fmt.Errorf("%w; use a listener that has one of them, or client certificates",
			wrong("sasl.mechanism", mechanism, mechanisms))
	}
	jaas, err := parseJAAS(p.get("sasl.jaas.config"), modules)
	if err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	for name := range jaas.values {
		if jaasHarmless.MatchString(name) {
			jaas.get(name)
		}
	}
	if login, err = build(mechanism, p, jaas); err != nil {
		return nil, err
	}
	if err := jaas.checkAllUsed(""); err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: the option %w", err)
	}
	return login, nil
}

func passwordLogin(mechanism string, p, jaas properties) (sasl.Mechanism, error) {
	who := scram.Auth{
		User: jaas.get("username"), Pass: jaas.get("password"), IsToken: strings.EqualFold(jaas.get("tokenauth"), "true"),
	}
	user, password := p.get("sasl.username"), p.get("sasl.password")
	who.User, who.Pass = cmp.Or(who.User, user), cmp.Or(who.Pass, password)
	switch {
	case who.User != cmp.Or(user, who.User) || who.Pass != cmp.Or(password, who.Pass):
		return nil, errors.New("sasl.jaas.config differs from sasl.username and sasl.password: keep one of them")
	case who.User == "" || who.Pass == "":
		return nil, fmt.Errorf("%s needs a user and a password: set username and password in sasl.jaas.config, "+
			"or sasl.username and sasl.password", mechanism)
	}
	jaas.ignore("user_") // A line that was copied from a broker lists the users that it admits.
	p.ignore("sasl.oauthbearer.")
	return byPassword(mechanism, who)
}

// jaasHarmless matches the options that change nothing about who is trusted or who logs in: logging, the service of
// Kerberos, and of Strimzi's handler the timing, the metrics, and how it reads its own token.
var jaasHarmless = regexp.MustCompile(`^(debug|serviceName|oauth\.((connect|read)\.timeout\.seconds|` +
	`http\.(retries|retry\.pause\.millis)|max\.token\.expiry\.seconds|enable\.metrics|config\.id|` +
	`include\.accept\.header|access\.token\.is\.jwt|(fallback\.)?username\.(claim|prefix)|` +
	`ssl\.secure\.random\.implementation))$`)

// jaasGap is what may stand between two words: white space, and Java's comments.
const jaasGap = `(?:\s|//[^\n]*(?:\n|$)|/\*(?:[^*]|\*+[^*/])*\*+/)`

var (
	jaasModule = regexp.MustCompile(`^` + jaasGap + `*([\w.$]+)` + jaasGap +
		`+(?i:required|requisite|sufficient|optional)\b`)
	jaasOption = regexp.MustCompile(`^` + jaasGap + `*([\w.$-]+)` + jaasGap + `*=` + jaasGap +
		`*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s;"']+))`)
	// A comment does not stand in for the semicolon, since it may have swallowed the lines that were joined to it.
	jaasEnd    = regexp.MustCompile(`^(?:\s*|` + jaasGap + `*;` + jaasGap + `*)$`)
	jaasEscape = regexp.MustCompile(`\\(.)`)
)

// parseJAAS reads the options of one login module, which is one of Kafka's. Its errors quote no value.
func parseJAAS(line string, modules []string) (properties, error) {
	options := newProperties()
	if line == "" {
		return options, nil
	}
	start := jaasModule.FindStringSubmatch(line)
	if start == nil {
		return options, errors.New(`expected MODULE required name="value" ...;`)
	}
	isKafkas := false
	for _, module := range modules {
		// Clients that shade Kafka, such as Flink's, put a prefix before its packages.
		isKafkas = isKafkas || strings.HasSuffix(start[1], "org.apache.kafka.common.security."+module)
	}
	if !isKafkas {
		return options, fmt.Errorf("got the module %s, expected org.apache.kafka.common.security.%s for this mechanism",
			start[1], strings.Join(modules, " or "))
	}
	rest := line[len(start[0]):]
	for match := jaasOption.FindStringSubmatch(rest); match != nil; match = jaasOption.FindStringSubmatch(rest) {
		options.values[match[1]] = jaasEscape.ReplaceAllString(match[2]+match[3], "$1") + match[4]
		rest = rest[len(match[0]):]
	}
	if !jaasEnd.MatchString(rest) {
		return options, fmt.Errorf(`after %d options, expected name="value" or the final semicolon`, len(options.values))
	}
	return options, nil
}
