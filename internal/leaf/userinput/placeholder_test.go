package userinput

import (
	"encoding/base64"
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestPlaceholdersAreNoSecrets(t *testing.T) {
	for _, form := range []string{
		"${N}", "${N:-}", "${N:-some default}", "${env:N}", "${input:N}", "${{ secrets.N }}", "{{N}}", "{{ .Values.N }}",
		"{env:N}", "{file:~/N}", "$N", "$env:N", "$(N)", "$(cat ~/N)", "`cat N`", "%N%", "#{N}#", "<N>", "op://vault/N",
		"prefix-${N}", "${N}${N}", `"$N"`, "'${N}'",
	} {
		for _, name := range []string{"ISTER_MCP_TOKEN", "my_token", "PASSWORD"} {
			if text := strings.ReplaceAll(form, "N", name); CheckSecret(text) == nil {
				t.Errorf("%s was taken for a secret", text)
			}
		}
	}
}

func TestGeneratedSecretsAreNoPlaceholders(t *testing.T) {
	secrets := []string{"", "pa$$word", "$ecretPassw0rd", "100%sure%", "a{b}c", "$2y$10$abcdefgh", "two words"}
	random := rand.NewChaCha8([32]byte{1})
	for range 1000 {
		raw := make([]byte, 24)
		if _, err := random.Read(raw); err != nil {
			t.Fatal(err)
		}
		secrets = append(secrets, hex.EncodeToString(raw), base64.StdEncoding.EncodeToString(raw),
			base64.RawURLEncoding.EncodeToString(raw))
	}
	for _, secret := range secrets {
		if err := CheckSecret(secret); err != nil {
			t.Errorf("%s: %v", secret, err)
		}
	}
}
