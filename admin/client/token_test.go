package client

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAnIssuersTokenIsReadAgainFromItsFile(t *testing.T) {
	const header = "eyJhbGciOiJSUzI1NiJ9.e30."
	file := filepath.Join(t.TempDir(), "token")
	write := func(token string) {
		if err := os.WriteFile(file, []byte(token+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(header + "first-1")
	found, err := Resolve(Given{Endpoints: []string{DefaultEndpoint}, TokenFile: file})
	if err != nil {
		t.Fatal(err)
	}
	options, err := found.Options()
	if err != nil {
		t.Fatal(err)
	}
	mechanism, _ := options.KafkaSASL()
	write(header + "second")
	_, message, err := mechanism.Authenticate(t.Context(), "")
	if err != nil || !strings.Contains(string(message), "second") || options.login() != "Bearer "+header+"second" {
		t.Errorf("Kafka's port gets %q and the admin API %q: %v", message, options.login(), err)
	}
	if _, _, ok := KafkaLogin(options.Token); ok {
		t.Error("a part of the token would be sent as a user's name")
	}
	for token, want := range map[string]string{"": "", header + "callers": "Bearer " + header + "callers"} {
		if options.Token = token; options.login() != want {
			t.Errorf("options with the token %q present %q", token, options.login())
		}
	}
}
