package clientauth

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"strings"
)

// scramIterations is Kafka's default, and the fewest that its clients take.
const scramIterations = 4096

var (
	errMalformed = errors.New("sends a malformed message in its SASL login")
	errPassword  = errors.New("logs in with a wrong password: take it from $KAFKA_SASL_PASSWORD")
)

// login takes the messages of a client in turn. Its error is the Why of a Refusal.
type login func(message string) (answer string, done bool, err error)

func (g *Guard) newLogin() login {
	if g.scram != nil {
		return (&scramLogin{guard: g}).step
	}
	return g.plainLogin
}

func (g *Guard) checkUser(user string) error {
	if user != g.options.User {
		return fmt.Errorf("logs in as %.60q, but the user is %q: take it from $KAFKA_SASL_USERNAME", user, g.options.User)
	}
	return nil
}

// plainLogin is RFC 4616.
func (g *Guard) plainLogin(message string) (string, bool, error) {
	parts := strings.Split(message, "\x00")
	if len(parts) != 3 {
		return "", false, errMalformed
	}
	if err := g.checkUser(parts[1]); err != nil {
		return "", false, err
	}
	if !hmac.Equal([]byte(parts[2]), []byte(g.options.Password)) {
		return "", false, errPassword
	}
	return "", true, nil
}

// scramKeys are the keys of RFC 5802. As in Kafka, the password is taken without SASLprep.
type scramKeys struct {
	hash                 func() hash.Hash
	salt, client, server []byte
}

// newSCRAMKeys returns nil for another mechanism.
func newSCRAMKeys(mechanism, password string) (*scramKeys, error) {
	k := &scramKeys{salt: []byte(rand.Text())}
	switch mechanism {
	case "SCRAM-SHA-256":
		k.hash = sha256.New
	case "SCRAM-SHA-512":
		k.hash = sha512.New
	default:
		return nil, nil
	}
	salted, err := pbkdf2.Key(k.hash, password, k.salt, scramIterations, k.hash().Size())
	k.client, k.server = k.sign(salted, "Client Key"), k.sign(salted, "Server Key")
	return k, err
}

func (k *scramKeys) sign(key []byte, message string) []byte {
	mac := hmac.New(k.hash, key)
	mac.Write([]byte(message))
	return mac.Sum(nil)
}

// scramLogin is the server side of one SCRAM exchange. It does not use a library, since the libraries refuse librdkafka
// before 2.6.1, which repeats its own nonce before the server's.
type scramLogin struct {
	guard      *Guard
	nonce      string
	transcript string // the first two messages, as they are signed
}

func (s *scramLogin) step(message string) (string, bool, error) {
	if s.nonce == "" {
		answer, err := s.first(message)
		return answer, false, err
	}
	answer, err := s.final(message)
	return answer, err == nil, err
}

func (s *scramLogin) first(message string) (string, error) {
	parts := strings.Split(message, ",")
	if len(parts) < 4 || !strings.HasPrefix(parts[2], "n=") || !strings.HasPrefix(parts[3], "r=") {
		return "", errMalformed
	}
	if err := s.guard.checkUser(strings.NewReplacer("=2C", ",", "=3D", "=").Replace(parts[2][2:])); err != nil {
		return "", err
	}
	s.nonce = parts[3][2:] + rand.Text()
	answer := fmt.Sprintf("r=%s,s=%s,i=%d", s.nonce, base64.StdEncoding.EncodeToString(s.guard.scram.salt),
		scramIterations)
	s.transcript = strings.Join(parts[2:], ",") + "," + answer
	return answer, nil
}

func (s *scramLogin) final(message string) (string, error) {
	unsigned, proof, _ := strings.Cut(message, ",p=")
	parts := strings.Split(unsigned, ",")
	if len(parts) < 2 || !strings.HasSuffix(parts[1], s.nonce) {
		return "", errMalformed
	}
	keys, signed := s.guard.scram, s.transcript+","+unsigned
	stored := keys.hash()
	stored.Write(keys.client)
	expected := keys.sign(stored.Sum(nil), signed)
	subtle.XORBytes(expected, expected, keys.client)
	if !hmac.Equal([]byte(proof), []byte(base64.StdEncoding.EncodeToString(expected))) {
		return "", errPassword
	}
	return "v=" + base64.StdEncoding.EncodeToString(keys.sign(keys.server, signed)), nil
}
