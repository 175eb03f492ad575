package kafkalogin

import (
	"crypto/ed25519"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"testing"

	"github.com/youmark/pkcs8"
)

func TestEncryptedKeyOfAWrongLengthIsAnError(t *testing.T) {
	der, err := pkcs8.MarshalPrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), []byte("secret"), nil)
	if err != nil {
		t.Fatal(err)
	}
	var encrypted struct {
		Algorithm pkix.AlgorithmIdentifier
		Data      []byte
	}
	if _, err := asn1.Unmarshal(der, &encrypted); err != nil {
		t.Fatal(err)
	}
	encrypted.Data = encrypted.Data[1:]
	if der, err = asn1.Marshal(encrypted); err != nil {
		t.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: der})
	if _, err := decodeStore(text, passwords{key: "secret", wantsKey: true}); err == nil {
		t.Error("a damaged key was taken")
	}
}
