package access

import (
	"bytes"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"hash"
)

// Mechanism is a way to prove a password, by its SASL name.
type Mechanism string

// The mechanisms.
const (
	ScramSHA256 Mechanism = "SCRAM-SHA-256"
	ScramSHA512 Mechanism = "SCRAM-SHA-512"
)

// Mechanisms lists them, the weaker first.
var Mechanisms = []Mechanism{ScramSHA256, ScramSHA512}

// The bounds of iterations are Kafka's, so that its tools can change a password too.
const (
	iterationsMin = 4096
	iterationsMax = 16384
	// Iterations is how many this package uses by itself, which is Kafka's default. Clients do that work for
	// every connection: with the most, librdkafka 2.0 took 0.7 s for each, and gave up on transactions. Passwords
	// that the cluster makes are too long to be guessed anyway.
	Iterations = iterationsMin
)

// Scram is what a password is compared with (RFC 5802). The password cannot be computed from it.
type Scram struct {
	Salt       []byte `json:"salt"`
	Iterations int    `json:"iterations"`
	StoredKey  []byte `json:"stored_key"`
	ServerKey  []byte `json:"server_key"`
}

// hash is the mechanism's hash function, or nil when the mechanism is not known.
func (m Mechanism) hash() func() hash.Hash {
	switch m {
	case ScramSHA256:
		return sha256.New
	case ScramSHA512:
		return sha512.New
	}
	return nil
}

// ScramOfPassword makes the credentials of a password.
func ScramOfPassword(m Mechanism, password string, salt []byte, iterations int) (Scram, error) {
	if err := checkScram(m, salt, iterations); err != nil {
		return Scram{}, err
	}
	if password == "" {
		return Scram{}, invalid("password", "it is empty")
	}
	salted, err := pbkdf2.Key(m.hash(), password, salt, iterations, m.hash()().Size())
	if err != nil {
		return Scram{}, err
	}
	return ScramOfSalted(m, salted, salt, iterations)
}

// ScramOfSalted makes the credentials of a password that is salted already, as clients of
// AlterUserScramCredentials send it.
func ScramOfSalted(m Mechanism, salted, salt []byte, iterations int) (Scram, error) {
	if err := checkScram(m, salt, iterations); err != nil {
		return Scram{}, err
	}
	if len(salted) != m.hash()().Size() {
		return Scram{}, invalid("salted password", "got %d bytes, %s needs %d", len(salted), m, m.hash()().Size())
	}
	client := keyed(m, salted, "Client Key")
	stored := m.hash()()
	stored.Write(client)
	return Scram{Salt: salt, Iterations: iterations, StoredKey: stored.Sum(nil), ServerKey: keyed(m, salted, "Server Key")}, nil
}

func keyed(m Mechanism, key []byte, text string) []byte {
	mac := hmac.New(m.hash(), key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

const saltMax = 256

func checkScram(m Mechanism, salt []byte, iterations int) error {
	switch {
	case m.hash() == nil:
		return invalid("mechanism", "got %.80q, expected %s or %s", string(m), ScramSHA256, ScramSHA512)
	case len(salt) == 0 || len(salt) > saltMax:
		return invalid("salt", "got %d bytes, expected 1 to %d", len(salt), saltMax)
	case iterations < iterationsMin || iterations > iterationsMax:
		return invalid("iterations", "got %d, expected %d to %d", iterations, iterationsMin, iterationsMax)
	}
	return nil
}

// Check refuses credentials that no login can match.
func (s Scram) Check(m Mechanism) error {
	if err := checkScram(m, s.Salt, s.Iterations); err != nil {
		return err
	}
	if size := m.hash()().Size(); len(s.StoredKey) != size || len(s.ServerKey) != size {
		return invalid("credentials", "keys of %d and %d bytes, %s needs %d", len(s.StoredKey), len(s.ServerKey), m, size)
	}
	return nil
}

// Equal reports whether two credentials are the same. Those of one password differ if their salts do.
func (s Scram) Equal(other Scram) bool { return bytes.Equal(s.StoredKey, other.StoredKey) }

// Accepts reports whether this is the password. It takes as much time for a wrong one.
func (s Scram) Accepts(m Mechanism, password string) bool {
	other, err := ScramOfPassword(m, password, s.Salt, s.Iterations)
	return err == nil && subtle.ConstantTimeCompare(other.StoredKey, s.StoredKey) == 1
}

// nobody is what the password of a user that does not exist is compared with, so that the answer takes
// as long as for one who does.
var nobody = Scram{Salt: make([]byte, 16), Iterations: Iterations, StoredKey: make([]byte, sha256.Size), ServerKey: make([]byte, sha256.Size)}

// acceptsPassword reports whether a user has this password. Only the user's first mechanism counts: stored users may
// have a replaced password as the credential of the second.
func (s *State) acceptsPassword(name, password string) bool {
	if u := s.Users[name]; u != nil {
		for _, m := range Mechanisms {
			if scram, ok := u.Scram[m]; ok {
				return scram.Accepts(m, password)
			}
		}
	}
	return nobody.Accepts(ScramSHA256, password)
}
