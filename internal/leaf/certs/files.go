package certs

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// A PEM file has certificates, a private key, or both, in any order.
const (
	blockCertificate = "CERTIFICATE"
	blockKey         = "PRIVATE KEY"
)

// Encode gives the PEM text of a key, which may be nil, and certificates.
func Encode(key crypto.Signer, certificates ...*x509.Certificate) ([]byte, error) {
	var out []byte
	for _, c := range certificates {
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: blockCertificate, Bytes: c.Raw})...)
	}
	if key != nil {
		der, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			return nil, fmt.Errorf("encode a private key: %w", err)
		}
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: blockKey, Bytes: der})...)
	}
	return out, nil
}

// Decode reads PEM text. Key is nil when there is none; two keys are an error.
func Decode(text []byte) (key crypto.Signer, certificates []*x509.Certificate, err error) {
	keys, certificates, err := decode(text)
	switch {
	case err != nil:
		return nil, nil, err
	case len(keys) > 1:
		return nil, nil, errors.New("there are two private keys, expected one")
	case len(keys) == 1:
		key = keys[0]
	}
	return key, certificates, nil
}

func decode(text []byte) (keys []crypto.Signer, certificates []*x509.Certificate, err error) {
	// PEM skips a block whose first line does not begin with the dashes. Files that were joined by cat have a byte order
	// mark before each part, or no line end after it.
	text = bytes.ReplaceAll(text, []byte("\uFEFF"), nil)
	text = bytes.ReplaceAll(text, []byte("----------BEGIN"), []byte("-----\n-----BEGIN"))
	for {
		var block *pem.Block
		if block, text = pem.Decode(text); block == nil {
			break
		}
		if block.Type == blockCertificate {
			c, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, nil, fmt.Errorf("read a certificate: %w", err)
			}
			certificates = append(certificates, c)
			continue
		}
		one, err := decodeKey(block)
		if err != nil {
			return nil, nil, err
		}
		if one != nil {
			keys = append(keys, one)
		}
	}
	if len(keys)+len(certificates) == 0 {
		return nil, nil, errors.New("there is neither a certificate nor a private key in PEM format")
	}
	return keys, certificates, nil
}

// EncodeAuthorities gives the PEM text of CAs with their keys.
func EncodeAuthorities(authorities []*Authority) ([]byte, error) {
	var out []byte
	for _, a := range authorities {
		text, err := Encode(a.Key, a.Certificate)
		if err != nil {
			return nil, err
		}
		out = append(out, text...)
	}
	return out, nil
}

// DecodeAuthorities reads CAs, each with its key where the text has it.
func DecodeAuthorities(text []byte) ([]*Authority, error) {
	keys, certificates, err := decode(text)
	if err != nil {
		return nil, err
	}
	var out []*Authority
	for _, c := range certificates {
		if !c.IsCA {
			return nil, errors.New("a certificate is not that of a CA; make one with `ister certs create-ca`")
		}
		a := &Authority{Certificate: c}
		if i := slices.IndexFunc(keys, func(k crypto.Signer) bool { return SameKey(k.Public(), c.PublicKey) }); i >= 0 {
			a.Key = keys[i]
			keys = slices.Delete(keys, i, i+1)
		}
		out = append(out, a)
	}
	switch {
	case len(out) == 0:
		return nil, errors.New("there is no certificate of a CA")
	case len(keys) > 0:
		return nil, errors.New("a private key is not that of a certificate")
	}
	return out, nil
}

// decodeKey reads the formats of keys that openssl and others write; nil for other blocks.
func decodeKey(block *pem.Block) (crypto.Signer, error) {
	var key any
	var err error
	switch block.Type {
	case blockKey:
		key, err = x509.ParsePKCS8PrivateKey(block.Bytes)
	case "EC PRIVATE KEY":
		key, err = x509.ParseECPrivateKey(block.Bytes)
	case "RSA PRIVATE KEY":
		key, err = x509.ParsePKCS1PrivateKey(block.Bytes)
	case "ENCRYPTED PRIVATE KEY":
		return nil, errors.New("the private key is encrypted; give it without a password, in a file of mode 0600")
	default:
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read a private key: %w", err)
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("a private key of type %T cannot sign", key)
	}
	return signer, nil
}

// ReadFile reads a PEM file.
func ReadFile(name string) (crypto.Signer, []*x509.Certificate, error) {
	text, err := readAll(name)
	if err != nil {
		return nil, nil, err
	}
	key, certificates, err := Decode(text)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", name, err)
	}
	return key, certificates, nil
}

func readAll(name string) ([]byte, error) {
	text, err := userinput.ReadFile(name, userinput.FileBytesMax)
	if errors.Is(err, userinput.ErrContent) {
		err = fmt.Errorf("expected a PEM file: %w", err)
	}
	return text, err
}

// ReadAuthority is DecodeAuthority for a file.
func ReadAuthority(name string) (*Authority, error) {
	text, err := readAll(name)
	if err != nil {
		return nil, err
	}
	a, err := DecodeAuthority(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return a, nil
}

// DecodeAuthority reads the CA that signs: the first with a key, else the first that has signed no other. The CAs
// above it may come in any order.
func DecodeAuthority(text []byte) (*Authority, error) {
	found, err := DecodeAuthorities(text)
	if err != nil {
		return nil, err
	}
	bundle := xslices.Map(found, func(a *Authority) *x509.Certificate { return a.Certificate })
	at := slices.IndexFunc(found, func(a *Authority) bool { return a.Key != nil })
	if own, _ := SplitIssuers(bundle); at < 0 && len(own) > 0 {
		at = slices.Index(bundle, own[0])
	}
	a := found[max(at, 0)]
	a.Issuers = Issuers(a.Certificate, bundle)
	return a, nil
}

// SameKey reports whether two public keys are the same.
func SameKey(a, b crypto.PublicKey) bool {
	comparable, ok := a.(interface{ Equal(crypto.PublicKey) bool })
	return ok && comparable.Equal(b)
}
