// Package flagname has the flags that name addresses. Every command spells them alike: where a broker listens, and where
// everybody else finds it, is the same flag.
package flagname

const (
	Admin = "admin-addr"  // where the admin API answers
	Kafka = "broker-addr" // where Kafka clients connect
)
