package access

import (
	"crypto/sha256"
	"crypto/subtle"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Token is a login of the admin API. The metadata has the hash of its secret only.
type Token struct {
	ID        string    `json:"id"`
	User      string    `json:"user"`
	Hash      []byte    `json:"hash"` // SHA-256 of the secret, which is long and random
	CreatedAt time.Time `json:"created_at"`
	ExpiresAt time.Time `json:"expires_at"`
	Note      string    `json:"note,omitempty"` // what it is for
	// Scram has Kafka clients log in with the token: the part of its text before the last hyphen is the name, and
	// the secret is the password (SCRAM-SHA-256). So it is good without TLS, too.
	Scram Scram `json:"scram,omitzero"`
}

const tokenPrefix = "ister-admin-"

// NewToken makes a token and its text, which its user sends. The id, the secret and the salt are random.
func NewToken(id, secret string, salt []byte) (Token, string, error) {
	scram, err := ScramOfPassword(ScramSHA256, secret, salt, iterationsMin) // nobody guesses a random secret
	return Token{ID: id, Hash: HashSecret(secret), Scram: scram}, TokenText(id, secret), err
}

// TokenText is the text of a token with this id and secret.
func TokenText(id, secret string) string { return tokenPrefix + id + "-" + secret }

// Credentials are what a password is compared with, by the name that a client logs in with: that of a user, or
// of a token.
func (s *State) Credentials(m Mechanism, name string) (Scram, bool) {
	if id, isToken := cutTokenName(name); isToken {
		t := s.Tokens[id]
		if t == nil || m != ScramSHA256 || t.Scram.Iterations == 0 {
			return Scram{}, false
		}
		return t.Scram, true
	}
	u := s.Users[name]
	if u == nil {
		return Scram{}, false
	}
	scram, has := u.Scram[m]
	return scram, has
}

// cutTokenName returns the id in the name of a login with a token.
func cutTokenName(name string) (id string, isToken bool) { return strings.CutPrefix(name, tokenPrefix) }

// IsTokenName reports a name that no user can have, since logins with tokens have such ones.
func IsTokenName(name string) bool { return strings.HasPrefix(name, tokenPrefix) }

// LoginName is the name under which a login with a user and a password goes on. A token in place of the password
// ends with that token.
func LoginName(user, password string) string {
	if strings.HasPrefix(password, tokenPrefix) {
		return password[:max(strings.LastIndex(password, "-"), len(tokenPrefix))]
	}
	return user
}

// HashSecret is what the metadata keeps of a token's secret.
func HashSecret(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:]
}

// Login checks a name and a password, such as SASL PLAIN and HTTP's Basic carry them. A token of the user
// is good as a password, too, so that a login of the command line is one for Kafka clients.
func (s *State) Login(name, password string, now time.Time) (Principal, error) {
	if strings.HasPrefix(password, tokenPrefix) {
		p, _, err := s.ByToken(password, now)
		if err == nil && p != User(name) {
			err = refusal.New(refusal.LoginFailed, name, "the token is another user's", "log in again: `ister admin login`")
		}
		if err != nil {
			return Anonymous, err
		}
		return p, nil
	}
	if !s.acceptsPassword(name, password) {
		return Anonymous, refusal.New(refusal.LoginFailed, name, "the user or the password is wrong", "correct it, or ask an admin for `ister admin users alter NAME --new-password`")
	}
	return User(name), nil
}

// ByToken finds who sends a token. A token that is unknown is refused with LOGIN_FAILED, one that is too
// old with TOKEN_EXPIRED.
func (s *State) ByToken(text string, now time.Time) (Principal, *Token, error) {
	rest, known := strings.CutPrefix(text, tokenPrefix)
	id, secret, whole := strings.Cut(rest, "-")
	t := s.Tokens[id]
	if !known || !whole || t == nil || subtle.ConstantTimeCompare(t.Hash, HashSecret(secret)) != 1 || s.Users[t.User] == nil {
		return Anonymous, nil, refusal.New(refusal.LoginFailed, "token", "the token is unknown or was revoked", "log in again: `ister admin login`")
	}
	if !now.Before(t.ExpiresAt) {
		return Anonymous, nil, refusal.New(refusal.TokenExpired, t.ID, "the token expired at "+t.ExpiresAt.UTC().Format(time.RFC3339), "log in again: `ister admin login`")
	}
	return User(t.User), t, nil
}
