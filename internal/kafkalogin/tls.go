package kafkalogin

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

var (
	storeTypes  = []string{"PKCS12", "JKS", "PEM"} // A store's content says which it is.
	tlsVersions = map[string]uint16{"tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}
)

func (p properties) tls() (config *tls.Config, err error) {
	err = cmp.Or(
		p.expect("ssl.truststore.type", storeTypes...), p.expect("ssl.keystore.type", storeTypes...),
		p.expect("ssl.protocol", "TLS", "SSL", "TLSv1.2", "TLSv1.3"),
		p.expect("ssl.keymanager.algorithm", "SunX509", "NewSunX509", "PKIX"),
		p.expect("ssl.trustmanager.algorithm", "SunX509", "X509", "PKIX"),
		p.expect("ssl.engine.factory.class", "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"),
		p.expect("ssl.endpoint.identification.algorithm", "https", "none"),
		p.expect("enable.ssl.certificate.verification", "true", "false", "1", "0"))
	if err != nil {
		return nil, err
	}
	config = &tls.Config{MinVersion: tls.VersionTLS12}
	config.RootCAs, err = p.authorities("ssl.truststore.location", "ssl.truststore.certificates", "ssl.ca.location",
		"ssl.ca.pem")
	if err != nil {
		return nil, err
	}
	if config.Certificates, err = p.identity(); err != nil {
		return nil, err
	}
	if err := p.limitVersions(config); err != nil {
		return nil, err
	}
	suites, err := p.limitSuites(config)
	if err != nil {
		return nil, err
	}
	algorithm, isSet := p.values["ssl.endpoint.identification.algorithm"]
	isAnyHost := isSet && !strings.EqualFold(algorithm, "https")
	isAnyIssuer := slices.Contains([]string{"false", "0"}, strings.ToLower(p.get("enable.ssl.certificate.verification")))
	// crypto/tls checks the issuer and the host name together or not at all, so the issuer alone is checked below.
	config.InsecureSkipVerify = isAnyHost || isAnyIssuer
	roots := config.RootCAs
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if len(suites) > 0 && !slices.Contains(suites, state.CipherSuite) {
			return fmt.Errorf("the broker chose %s, which is not in ssl.cipher.suites", tls.CipherSuiteName(state.CipherSuite))
		}
		if !isAnyHost || isAnyIssuer {
			return nil
		}
		return verifyBroker(state.PeerCertificates, roots, "")
	}
	return config, nil
}

func (p properties) limitVersions(config *tls.Config) error {
	var versions []uint16
	list := p.get("ssl.enabled.protocols")
	for _, name := range splitList(strings.ToLower(list)) {
		if version, ok := tlsVersions[name]; ok { // Lists often name older versions too, which are never offered.
			versions = append(versions, version)
		}
	}
	switch {
	case len(versions) > 0:
		config.MinVersion, config.MaxVersion = slices.Min(versions), slices.Max(versions)
	case list != "":
		return wrong("ssl.enabled.protocols", list, "TLSv1.2, TLSv1.3 or both")
	case strings.EqualFold(p.get("ssl.protocol"), "TLSv1.2"):
		config.MaxVersion = tls.VersionTLS12
	}
	return nil
}

// limitSuites returns the suites that are allowed, or none for all. crypto/tls always offers every suite of TLS 1.3,
// so the caller checks the one that was chosen.
func (p properties) limitSuites(config *tls.Config) ([]uint16, error) {
	list := p.get("ssl.cipher.suites")
	if list == "" {
		return nil, nil
	}
	newest := uint16(0)
	for _, suite := range tls.CipherSuites() {
		if slices.Contains(splitList(list), suite.Name) {
			config.CipherSuites = append(config.CipherSuites, suite.ID)
			newest = max(newest, slices.Max(suite.SupportedVersions))
		}
	}
	if newest < config.MinVersion {
		return nil, wrong("ssl.cipher.suites", list, "standard names, such as TLS_AES_256_GCM_SHA384")
	}
	config.MaxVersion = min(cmp.Or(config.MaxVersion, newest), newest)
	return config.CipherSuites, nil
}

// authorities returns the certificates in all of the named properties. Nil means the CAs that this machine trusts.
func (p properties) authorities(names ...string) (*x509.CertPool, error) {
	var all []*x509.Certificate
	password := p.get("ssl.truststore.password")
	for _, name := range names {
		if value := p.get(name); value == "" || value == "probe" { // librdkafka's word for this machine's
			continue
		}
		found, err := p.store(name, passwords{store: password})
		if err == nil && len(found.certificates) == 0 {
			err = fmt.Errorf("%s has no certificate", name)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, found.certificates...)
	}
	if len(all) == 0 {
		return nil, nil
	}
	return poolOf(all), nil
}

// identity is the client's certificate, if it has one.
func (p properties) identity() ([]tls.Certificate, error) {
	given := passwords{store: p.get("ssl.keystore.password"), key: p.get("ssl.key.password"), wantsKey: true}
	var all store
	var names []string
	for _, name := range []string{
		"ssl.keystore.location", "ssl.keystore.key", "ssl.keystore.certificate.chain",
		"ssl.key.location", "ssl.key.pem", "ssl.certificate.location", "ssl.certificate.pem",
	} {
		if p.get(name) == "" {
			continue
		}
		found, err := p.store(name, given)
		if err != nil {
			return nil, err
		}
		names = append(names, name)
		for _, key := range found.keys {
			all.addKey(key)
		}
		all.certificates = append(all.certificates, found.certificates...)
	}
	switch {
	case len(names) == 0:
		return nil, nil
	case len(all.keys) != 1:
		return nil, fmt.Errorf("%s: got %d private keys, expected one", strings.Join(names, " and "), len(all.keys))
	}
	pair, err := certs.Pair(all.keys[0], all.certificates)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", strings.Join(names, " and "), err)
	}
	// A keystore holds unrelated certificates too, and Java's brokers reject a chain that has an unrelated certificate.
	pair.Certificate = pair.Certificate[:1]
	for _, issuer := range certs.Issuers(pair.Leaf, all.certificates) {
		pair.Certificate = append(pair.Certificate, issuer.Raw)
	}
	return []tls.Certificate{pair}, nil
}

// store reads what a property holds, or the file or the directory that it names.
func (p properties) store(name string, given passwords) (found store, err error) {
	value := p.get(name)
	switch info, _ := os.Stat(value); {
	case !strings.HasSuffix(name, ".location"):
		found, err = decodePEM([]byte(value), given)
	case strings.Contains(value, "-----BEGIN"): // An error about the file's name would show the key.
		err = errors.New("got PEM, expected the name of a file")
	case info == nil && strings.Contains(value, "="): // A \ at the end of a line joins the next, which may be a password.
		return store{}, wrong(name, value, "the name of a file that exists")
	case info != nil && info.IsDir() && !given.wantsKey:
		var entries []os.DirEntry
		entries, err = os.ReadDir(value)
		for _, entry := range entries {
			other, _ := readStore(filepath.Join(value, entry.Name()), given) // Not every file there is a certificate.
			found.certificates = append(found.certificates, other.certificates...)
		}
	default:
		found, err = readStore(value, given)
	}
	if err != nil {
		return store{}, fmt.Errorf("%s: %w", name, err)
	}
	return found, nil
}

// storeBytesMax leaves room for a copy of all public authorities.
const storeBytesMax = 4 << 20

func readStore(file string, given passwords) (store, error) {
	raw, err := userinput.ReadExact(file, storeBytesMax)
	if err != nil {
		return store{}, err
	}
	found, err := decodeStore(raw, given)
	if err != nil {
		return store{}, fmt.Errorf("%s: %w", file, err)
	}
	return found, nil
}

func poolOf(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, certificate := range certificates {
		pool.AddCert(certificate)
	}
	return pool
}
