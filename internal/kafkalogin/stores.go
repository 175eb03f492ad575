package kafkalogin

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/sha1"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/youmark/pkcs8"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// store is the content of a keystore or a truststore.
type store struct {
	keys         []crypto.Signer
	certificates []*x509.Certificate
}

// passwords open a store. Keys are decrypted only if they are wanted: one file often serves as both stores.
type passwords struct {
	store, key string
	wantsKey   bool
}

var (
	jksMagic   = []byte{0xfe, 0xed, 0xfe, 0xed}
	jceksMagic = []byte{0xce, 0xce, 0xce, 0xce}

	errStorePassword = errors.New("the password of the store is wrong or missing")
	errKeyPassword   = errors.New("the key is encrypted, and ssl.key.password is wrong or missing")
)

const convert = "convert it with: keytool -importkeystore -deststoretype PKCS12"

func decodeStore(raw []byte, given passwords) (store, error) {
	text, _ := userinput.Text(raw)
	switch {
	case bytes.Contains(text, []byte("-----BEGIN")):
		return decodePEM(text, given)
	case bytes.HasPrefix(raw, jksMagic):
		return decodeJKS(raw, given)
	case bytes.HasPrefix(raw, jceksMagic):
		return store{}, errors.New("got a JCEKS store, expected PKCS12, JKS or PEM; " + convert)
	}
	if certificates, err := x509.ParseCertificates(raw); err == nil {
		return store{certificates: certificates}, nil
	}
	return decodePKCS12(raw, given)
}

func (s *store) addKey(key crypto.Signer) {
	if !slices.ContainsFunc(s.keys, func(k crypto.Signer) bool { return certs.SameKey(k.Public(), key.Public()) }) {
		s.keys = append(s.keys, key)
	}
}

// add takes the results of a parser of private keys.
func (s *store) add(key any, err error) error {
	signer, ok := key.(crypto.Signer)
	if err != nil || !ok {
		return errors.New("the private key is damaged, or is not RSA, ECDSA or Ed25519")
	}
	s.addKey(signer)
	return nil
}

func (s *store) addCertificate(der []byte) error {
	certificate, err := x509.ParseCertificate(der)
	if err == nil {
		s.certificates = append(s.certificates, certificate)
	}
	return err
}

// pemBlock finds the blocks even if a property has them on one line, which encoding/pem cannot parse.
var pemBlock = regexp.MustCompile(`(?s)-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END [A-Z0-9 ]+-----`)

func decodePEM(text []byte, given passwords) (found store, err error) {
	matches := pemBlock.FindAllStringSubmatch(strings.ReplaceAll(string(text), `\n`, "\n"), -1)
	if len(matches) == 0 {
		return found, errors.New(`expected PEM from -----BEGIN to -----END; in a property, end each line of it with \`)
	}
	var unreadable error
	for _, match := range matches {
		kind := match[1]
		isCertificate := slices.Contains([]string{"CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE"}, kind)
		isKey := strings.HasSuffix(kind, "PRIVATE KEY") && given.wantsKey
		if !isCertificate && !isKey {
			continue
		}
		block, _ := pem.Decode(fmt.Appendf(nil, "-----BEGIN %s-----\n%s\n-----END %[1]s-----\n", kind,
			strings.TrimSpace(match[2])))
		switch {
		case block == nil:
			err = fmt.Errorf("a block of the kind %s is damaged", kind)
		case isKey:
			err = found.addPEMKey(block, []byte(given.key))
		case given.wantsKey:
			err = found.addPEMCertificate(block.Bytes)
		default:
			// Bundles of CAs have old certificates that Go rejects. Leaving a certificate out trusts less, never more.
			unreadable = cmp.Or(found.addPEMCertificate(block.Bytes), unreadable)
		}
		if err != nil {
			return store{}, err
		}
	}
	if len(found.certificates) == 0 && unreadable != nil {
		return store{}, unreadable
	}
	return found, nil
}

// The uses of a certificate that cover a broker: serverAuth and anyExtendedKeyUsage.
var brokerUses = []asn1.ObjectIdentifier{{1, 3, 6, 1, 5, 5, 7, 3, 1}, {2, 5, 29, 37, 0}}

// addPEMCertificate adds a certificate, unless OpenSSL's trust settings follow it and say that it is not for servers.
func (s *store) addPEMCertificate(der []byte) error {
	var certificate asn1.RawValue
	rest, err := asn1.Unmarshal(der, &certificate)
	var settings struct {
		Trusted  []asn1.ObjectIdentifier `asn1:"optional"`
		Rejected []asn1.ObjectIdentifier `asn1:"optional,tag:0"`
	}
	if err == nil && len(rest) > 0 {
		_, err = asn1.Unmarshal(rest, &settings)
	}
	if err != nil {
		return errors.New("a certificate is damaged")
	}
	coversBrokers := func(use asn1.ObjectIdentifier) bool { return slices.ContainsFunc(brokerUses, use.Equal) }
	isForOthers := len(settings.Trusted) > 0 && !slices.ContainsFunc(settings.Trusted, coversBrokers)
	if isForOthers || slices.ContainsFunc(settings.Rejected, coversBrokers) {
		return nil
	}
	return s.addCertificate(certificate.FullBytes)
}

func (s *store) addPEMKey(block *pem.Block, password []byte) (err error) {
	der := block.Bytes
	//nolint:staticcheck // OpenSSL's older encryption is weak, but keys that librdkafka reads still have it.
	if x509.IsEncryptedPEMBlock(block) {
		if der, err = x509.DecryptPEMBlock(block, password); err != nil {
			return errKeyPassword
		}
	}
	switch block.Type {
	case "ENCRYPTED PRIVATE KEY":
		key, err := decryptPKCS8(der, password)
		if err != nil {
			return fmt.Errorf("%w, or its cipher is not one of PBES2 (openssl pkcs8 -topk8 -v2 aes256)", errKeyPassword)
		}
		return s.add(key, nil)
	case "RSA PRIVATE KEY":
		return s.add(x509.ParsePKCS1PrivateKey(der))
	case "EC PRIVATE KEY":
		return s.add(x509.ParseECPrivateKey(der))
	}
	return s.add(x509.ParsePKCS8PrivateKey(der))
}

// decryptPKCS8 returns an error where the library panics: on a key whose IV or data has a wrong length.
func decryptPKCS8(der, password []byte) (key any, err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("the key is damaged")
		}
	}()
	return pkcs8.ParsePKCS8PrivateKey(der, password)
}

func decodePKCS12(raw []byte, given passwords) (found store, err error) {
	if found.certificates, err = pkcs12.DecodeTrustStore(raw, given.store); err == nil {
		return found, nil
	}
	key, own, others, err := pkcs12.DecodeChain(raw, given.store)
	switch {
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return store{}, errStorePassword
	case err != nil:
		return store{}, fmt.Errorf("expected PEM, JKS, or PKCS12 with one key or with keytool's trusted certificates: %w", err)
	}
	found.certificates = append(others, own)
	return found, found.add(key, nil)
}

// withoutJKSPassword gives a store the checksum of the empty password. The password keys nothing else, so Java reads
// certificates without it.
func withoutJKSPassword(raw []byte) []byte {
	const salt = "Mighty Aphrodite" // of the format
	body := raw[:max(0, len(raw)-sha1.Size)]
	checksum := sha1.Sum(append([]byte(salt), body...))
	return append(bytes.Clone(body), checksum[:]...)
}

func decodeJKS(raw []byte, given passwords) (found store, err error) {
	jks := keystore.New(keystore.WithOrderedAliases())
	if given.store == "" {
		raw = withoutJKSPassword(raw)
	}
	if err := jks.Load(bytes.NewReader(raw), []byte(given.store)); err != nil {
		if strings.Contains(err.Error(), "invalid digest") {
			return store{}, errStorePassword
		}
		return store{}, fmt.Errorf("the JKS store is damaged: %w", err)
	}
	for _, alias := range jks.Aliases() {
		chain, _ := jks.GetPrivateKeyEntryCertificateChain(alias)
		if trusted, err := jks.GetTrustedCertificateEntry(alias); err == nil {
			chain = append(chain, trusted.Certificate)
		} else if given.wantsKey {
			entry, err := jks.GetPrivateKeyEntry(alias, []byte(cmp.Or(given.key, given.store)))
			if err != nil {
				return store{}, errKeyPassword
			}
			if err := found.add(x509.ParsePKCS8PrivateKey(entry.PrivateKey)); err != nil {
				return store{}, err
			}
		}
		for _, certificate := range chain {
			// Copies of Java's cacerts have old certificates that Go rejects. Leaving a certificate out trusts less,
			// never more.
			_ = found.addCertificate(certificate.Content)
		}
	}
	return found, nil
}
