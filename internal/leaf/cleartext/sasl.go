package cleartext

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
)

const saslAdvice = "use TLS or SCRAM; on a trusted network, give a properties file with " +
	"security.protocol=SASL_PLAINTEXT, or write http:// before each admin address by which the brokers are found"

// Allow marks a mechanism whose user has agreed to plaintext, so that Guard lets it pass.
func Allow(mechanism sasl.Mechanism) sasl.Mechanism { return allowed{mechanism} }

type allowed struct{ sasl.Mechanism }

// Guard returns the mechanism for connections without TLS. It judges each broker when it is dialled, since a cluster
// may advertise other addresses than the one at which it was found.
func Guard(mechanism sasl.Mechanism) sasl.Mechanism {
	if _, isAllowed := mechanism.(allowed); isAllowed || strings.HasPrefix(mechanism.Name(), "SCRAM-") {
		return mechanism
	}
	return guarded{mechanism}
}

// CheckSASL tells beforehand whether a mechanism of Guard will refuse a broker. Any other mechanism passes.
func CheckSASL(mechanism sasl.Mechanism, address string) error {
	if _, isGuarded := mechanism.(guarded); !isGuarded {
		return nil
	}
	return Check(address, saslAdvice)
}

type guarded struct{ sasl.Mechanism }

// Authenticate implements sasl.Mechanism.
func (g guarded) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	if err := CheckSASL(g, address); err != nil {
		return nil, nil, err
	}
	return g.Mechanism.Authenticate(ctx, address)
}
