// Package cleartext has the rule for credentials on connections without TLS: none leaves this machine, unless the user
// has said so. An admin address says so by http://, and a client's properties file by SASL_PLAINTEXT.
//
// SCRAM is not restricted, since it proves a password or a token without sending it.
//
// File map:
//
//	cleartext.go  which addresses are of this machine, and the error for all others
//	sasl.go       the rule for SASL mechanisms that send their secret
package cleartext
