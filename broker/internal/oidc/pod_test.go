package oidc

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// serveKey answers as an issuer with one key does, for discovery and for the key set.
func serveKey(t *testing.T, id string, w http.ResponseWriter, r *http.Request) {
	err := json.NewEncoder(w).Encode(map[string]any{
		"issuer": "https://" + r.Host, "jwks_uri": "https://" + r.Host + "/keys",
		"keys": []jose.JSONWebKey{{KeyID: id, Key: keyOf(id).Public()}},
	})
	if err != nil {
		t.Error(err)
	}
}

// enterPod gives the test a token of that issuer and the address of an API server, as the kubelet does.
func enterPod(t *testing.T, issuer string, api *httptest.Server) (token string) {
	signing := jose.SigningKey{Algorithm: jose.ES256, Key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))}
	token = must(jwt.Signed(must(jose.NewSigner(signing, nil))).Claims(jwt.Claims{Issuer: issuer}).Serialize())
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})
	before := accountDir
	t.Cleanup(func() { accountDir = before })
	accountDir = t.TempDir()
	if err := os.CopyFS(accountDir, fstest.MapFS{"token": {Data: []byte(token)}, "ca.crt": {Data: ca}}); err != nil {
		t.Fatal(err)
	}
	address := must(url.Parse(api.URL))
	t.Setenv("KUBERNETES_SERVICE_HOST", address.Hostname())
	t.Setenv("KUBERNETES_SERVICE_PORT", address.Port())
	return token
}

func TestPodTokenGoesOnlyToItsAPIServer(t *testing.T) {
	public := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Errorf("%s of another server got a token", r.URL)
		}
		serveKey(t, "public", w, r)
	}))
	defer public.Close()
	for name, one := range map[string]struct {
		podIssuer, jwks, want string
		status                int // the API server's answer to the pod's token
	}{
		"the own cluster":          {public.URL, "", "cluster", http.StatusOK},
		"another issuer":           {"https://cluster.example", "", "public", http.StatusOK},
		"a key set that is named":  {public.URL, public.URL + "/keys", "public", http.StatusOK},
		"the API server refuses":   {public.URL, "", "public", http.StatusForbidden},
		"the API server redirects": {public.URL, "", "public", http.StatusFound},
	} {
		t.Run(name, func(t *testing.T) {
			var token string
			api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Authorization") != "Bearer "+token || r.URL.Path != "/openid/v1/jwks" {
					w.WriteHeader(http.StatusForbidden)
					return
				}
				w.Header().Set("Location", public.URL+"/keys")
				w.WriteHeader(one.status)
				serveKey(t, "cluster", w, r)
			}))
			defer api.Close()
			token = enterPod(t, one.podIssuer, api)
			config := Config{Issuer: public.URL, JWKS: one.jwks, CAFile: filepath.Join(accountDir, "ca.crt")}
			keys, err := (&source{config: config}).fetch(t.Context())
			if err != nil || len(keys) != 1 || keys[0].KeyID != one.want {
				t.Errorf("got %v and %v, expected the key %s", keys, err, one.want)
			}
		})
	}
}
