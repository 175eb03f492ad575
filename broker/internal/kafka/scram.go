package kafka

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"strings"

	"github.com/ister-mq/ister/broker/internal/access"
)

// scramExchange proves a password without sending it (RFC 5802). No library is used, since none takes what librdkafka sends
// before version 2.6.1: see isNonce.
type scramExchange struct {
	hash func() hash.Hash
	find func(user string) access.Scram

	user        string
	stored      access.Scram
	binding     string // what the client has to repeat of the beginning of its first message
	first       string // the client's first message without that
	clientNonce string
	nonce       string // the client's and the node's
	answer      string // to the first message
}

var scramHashes = map[access.Mechanism]func() hash.Hash{access.ScramSHA256: sha256.New, access.ScramSHA512: sha512.New}

var errSCRAM = errors.New("the message is not one of SCRAM")

func (e *scramExchange) next(_ context.Context, message []byte) ([]byte, string, error) {
	if e.answer == "" {
		answer, err := e.begin(string(message))
		return answer, "", err
	}
	answer, err := e.end(string(message))
	return answer, e.user, err
}

// begin takes n,,n=USER,r=NONCE and gives r=NONCE,s=SALT,i=ITERATIONS.
func (e *scramExchange) begin(message string) ([]byte, error) {
	parts := strings.SplitN(message, ",", 3)
	if len(parts) != 3 || parts[0] != "n" && parts[0] != "y" { // p: channel binding, which is not offered
		return nil, errSCRAM
	}
	e.binding, e.first = parts[0]+","+parts[1]+",", parts[2]
	name, rest, _ := strings.Cut(e.first, ",")
	nonce, extensions, _ := strings.Cut(rest, ",")
	var hasName, hasNonce bool
	e.user, hasName = strings.CutPrefix(name, "n=")
	e.clientNonce, hasNonce = strings.CutPrefix(nonce, "r=")
	if !hasName || !hasNonce || e.user == "" || e.clientNonce == "" {
		return nil, errSCRAM
	}
	if strings.Contains(extensions, "tokenauth=true") {
		return nil, errors.New("there are no delegation tokens")
	}
	if parts[1] != "" && parts[1] != "a="+e.user {
		return nil, errOther
	}
	e.user = strings.NewReplacer("=2C", ",", "=3D", "=").Replace(e.user)
	e.stored, e.nonce = e.find(e.user), e.clientNonce+rand.Text()
	e.answer = fmt.Sprintf("r=%s,s=%s,i=%d", e.nonce, base64.StdEncoding.EncodeToString(e.stored.Salt), e.stored.Iterations)
	return []byte(e.answer), nil
}

// end takes c=BINDING,r=NONCE,p=PROOF and gives v=SIGNATURE, which proves that the node knows the user.
func (e *scramExchange) end(message string) ([]byte, error) {
	at := strings.LastIndex(message, ",p=")
	if at < 0 {
		return nil, errSCRAM
	}
	binding, nonce, _ := strings.Cut(message[:at], ",")
	proof, err := base64.StdEncoding.DecodeString(message[at+len(",p="):])
	if err != nil || binding != "c="+base64.StdEncoding.EncodeToString([]byte(e.binding)) || !e.isNonce(nonce) {
		return nil, errSCRAM
	}
	said := e.first + "," + e.answer + "," + message[:at]
	key := e.sign(e.stored.StoredKey, said)
	if len(proof) != len(key) {
		return nil, errLogin
	}
	subtle.XORBytes(key, key, proof)
	digest := e.hash()
	digest.Write(key)
	if subtle.ConstantTimeCompare(digest.Sum(nil), e.stored.StoredKey) != 1 {
		return nil, errLogin
	}
	return []byte("v=" + base64.StdEncoding.EncodeToString(e.sign(e.stored.ServerKey, said))), nil
}

// isNonce reports whether the client repeats the nonce of the exchange. Without that a recorded login could be used again
// (CVE-2024-56128). librdkafka before 2.6.1 has its own part twice, which Kafka takes, too.
func (e *scramExchange) isNonce(attribute string) bool {
	return attribute == "r="+e.nonce || attribute == "r="+e.clientNonce+e.nonce
}

func (e *scramExchange) sign(key []byte, text string) []byte {
	mac := hmac.New(e.hash, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// credentials are what a user's password is compared with. For one that does not exist they look as real, and match nothing.
func (c *connection) credentials(m access.Mechanism, user string) access.Scram {
	rules := c.backend.View().Image.Access
	c.login.checkedBy = rules
	if s, has := rules.Credentials(m, user); has {
		return s
	}
	mac := hmac.New(sha256.New, rules.Secret())
	mac.Write([]byte(string(m) + user))
	nothing := make([]byte, scramHashes[m]().Size())
	_, _ = rand.Read(nothing)
	return access.Scram{Salt: mac.Sum(nil)[:16], Iterations: access.Iterations, StoredKey: nothing, ServerKey: nothing}
}
