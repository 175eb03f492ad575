package oidc

import (
	"crypto/rsa"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

func writeFile(t *testing.T, content []byte) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestMistakesInTheSettings(t *testing.T) {
	text := writeFile(t, []byte("text"))
	for words, change := range map[string]func(*Config){
		"need --oidc-issuer":      func(c *Config) { c.Issuer = "" },
		"needs --oidc-audience":   func(c *Config) { c.Audiences = nil },
		"begins with https://":    func(c *Config) { c.Issuer = "id.example" },
		"http needs loopback":     func(c *Config) { c.Issuer = "http://id.example" },
		"--oidc-jwks: got":        func(c *Config) { c.JWKS = "ftp://id.example/keys" },
		"--oidc-jwks: open":       func(c *Config) { c.JWKS = text + ".missing" },
		"not a key set":           func(c *Config) { c.JWKS = text },
		"no certificate":          func(c *Config) { c.CAFile = text },
		"--oidc-missing-audience": func(c *Config) { c.MissingAudience = "client_id" },
		"given twice":             func(c *Config) { c.More = []Config{{Issuer: c.Issuer}} },
		"--oidc-more-issuers: b":  func(c *Config) { c.More = []Config{{Issuer: "b"}} },
		"--oidc-principal-prefix": func(c *Config) { c.PrincipalPrefix = "oidc:" },
	} {
		c := Config{Issuer: "https://id.example", Audiences: []string{"ister"}}
		change(&c)
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("got %v, expected %q", err, words)
		}
	}
}

func TestOnlyPublicSigningKeysAreTaken(t *testing.T) {
	good := keyOf("good").Public()
	short := &rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), 1023, 1), E: 65537}
	keys := must(parseKeys(must(json.Marshal(map[string]any{"keys": []any{
		jose.JSONWebKey{KeyID: "secret", Key: []byte("0123456789abcdef0123456789abcdef")},
		jose.JSONWebKey{KeyID: "private", Key: keyOf("private")},
		jose.JSONWebKey{KeyID: "encrypts", Key: good, Use: "enc"},
		jose.JSONWebKey{KeyID: "short", Key: short},
		map[string]string{"kty": "future"},
		nil,
		jose.JSONWebKey{KeyID: "good", Key: good},
	}}))))
	for _, k := range keys {
		if (k.leftOut == nil) != (k.KeyID == "good") {
			t.Errorf("key %q: left out for %v", k.KeyID, k.leftOut)
		}
	}
	if len(keys) < 6 {
		t.Errorf("got %d keys, and the log cannot name the others", len(keys))
	}
}

func TestDiscoveryOverTLS(t *testing.T) {
	var server *httptest.Server
	server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		realm, rest, _ := strings.Cut(r.URL.Path[1:], "/")
		issuer, keys := server.URL+"/"+realm, server.URL+"/"+realm+"/keys"
		switch {
		case realm == "missing":
			http.NotFound(w, r)
		case realm == "loop":
			http.Redirect(w, r, r.URL.Path, http.StatusFound)
		case realm == "other":
			_, _ = fmt.Fprintf(w, `{"issuer":"else","jwks_uri":%q}`, keys)
		case realm == "file":
			_, _ = fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":"keys.json"}`, issuer)
		case rest != "keys":
			_, _ = fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q}`, issuer, keys)
		case realm == "large":
			_, _ = w.Write(make([]byte, documentBytesMax+1))
		case realm == "error":
			_, _ = fmt.Fprint(w, `{"error":"maintenance"}`)
		default:
			_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: keyOf("a").Public()}}})
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	ca := writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	fetch := func(realm, ca string) ([]*key, error) {
		return (&source{config: Config{Issuer: server.URL + "/" + realm, CAFile: ca}}).fetch(t.Context())
	}
	if keys, err := fetch("good", ca); err != nil || len(keys) != 1 {
		t.Errorf("got %v, %v", keys, err)
	}
	if _, err := fetch("good", ""); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("an unknown CA: got %v", err)
	}
	for realm, words := range map[string]string{
		"missing": "status 404", "loop": "too many redirects", "other": `calls itself "else"`, "file": "jwks_uri: got",
		"large": "more than 1048576 bytes", "error": "not a key set",
	} {
		if _, err := fetch(realm, ca); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: got %v, expected %q", realm, err, words)
		}
	}
}
