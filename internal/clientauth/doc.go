// Package clientauth puts TLS and SASL in front of a plaintext Kafka connection, with throwaway credentials, so that a
// program can be tested with the security settings that it is deployed with. It protects nothing: there is one user,
// and the brokers behind it stay open. It tells why a client was refused, which a real broker must not.
//
// File map:
//
//	doc.go       this page
//	guard.go     Options, and the Guard with its certificates
//	settings.go  what a client must be told: properties, variables and files
//	conn.go      the TLS handshake, and the requests before a login
//	sasl.go      PLAIN and SCRAM
//	relay.go     accepting connections, and passing them on
package clientauth
