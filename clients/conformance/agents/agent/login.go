package agent

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
)

// Login is how the client connects, as the program that asks says in the environment.
type Login struct {
	// CA is the file of the authority that signed the brokers' certificates; "": without TLS.
	CA string
	// Certificate is a file with a certificate to show, and its key; "": none.
	Certificate string
	// User and Password are for SCRAM-SHA-512; "": no login.
	User, Password string
	// TokenURL is where ClientID gets tokens for OAUTHBEARER; "": no such login.
	TokenURL, ClientID, ClientSecret string
}

// LoginNow reads the environment.
func LoginNow() Login {
	return Login{
		CA: os.Getenv("CONFORMANCE_CA"), Certificate: os.Getenv("CONFORMANCE_CERTIFICATE"),
		User: os.Getenv("CONFORMANCE_USER"), Password: os.Getenv("CONFORMANCE_PASSWORD"),
		TokenURL: os.Getenv("CONFORMANCE_TOKEN_URL"),
		ClientID: os.Getenv("CONFORMANCE_CLIENT_ID"), ClientSecret: os.Getenv("CONFORMANCE_CLIENT_SECRET"),
	}
}

// TLS gives the settings of Go's own TLS; nil without. It ends the program when a file is not there.
func (l Login) TLS() *tls.Config {
	if l.CA == "" {
		return nil
	}
	text, err := os.ReadFile(l.CA)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if err == nil && !config.RootCAs.AppendCertsFromPEM(text) {
		err = fmt.Errorf("%s has no certificate", l.CA)
	}
	if err == nil && l.Certificate != "" {
		var own tls.Certificate
		own, err = tls.LoadX509KeyPair(l.Certificate, l.Certificate)
		config.Certificates = []tls.Certificate{own}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "how to log in:", err)
		os.Exit(2)
	}
	return config
}
