// Package kafkalogin is how Ister's commands reach a Kafka cluster: its addresses, TLS and SASL. A Login is read from
// the properties file of a Java or librdkafka client, or put together from flags, and yields franz-go options.
//
// A property that affects security is honoured or refused, never dropped. No error holds a secret, and a Login keeps
// its secrets behind pointers and functions, so that printing it shows none.
//
// File map:
//
//	doc.go         this page
//	login.go       Login, its franz-go options, and the flag that names the file
//	properties.go  the two dialects of the file, and which properties may be left unused
//	providers.go   values that config.providers takes from files and the environment
//	tls.go         the ssl.* properties
//	hostname.go    brokers whose certificate has their host name only as its common name
//	stores.go      keys and certificates in PEM, PKCS12 and JKS
//	sasl.go        the sasl.* properties, and the JAAS line
//	oauth.go       tokens for OAUTHBEARER
package kafkalogin
