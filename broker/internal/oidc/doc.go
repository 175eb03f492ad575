// Package oidc checks the access tokens of OpenID Connect issuers, which are signed JWTs, and says whose they are.
// go-jose does the parsing and the cryptography.
//
// What must hold:
//   - Only an asymmetric key of the issuer's key set verifies a token. Nothing in a token names where a key comes from.
//   - A token's principal is a user with the configured prefix: never a role, a node, ANONYMOUS or a user with a
//     password. Its permissions come from the ACLs and roles for that name, never from a claim.
//   - However many tokens name unknown keys, the issuer is asked once in fetchInterval at most. A token of a new key
//     waits for that fetch, so such a flood cannot get that token refused.
//   - A fetch that fails leaves the keys as they were.
//   - A key of the set is used, or the log says why not.
//   - A JWT that says it is something other than a bearer token is refused.
//   - The token of the broker's own pod goes to the pod's API server, and nowhere else.
//   - No error and no line of the log has a token.
//
// Files:
//
//	config.go    the settings of an issuer
//	issuers.go   further issuers
//	verifier.go  a token's signature and claims
//	kind.go      JWTs that are no bearer tokens
//	keyset.go    an issuer's keys, and when they are fetched
//	fetch.go     discovery, and reading a key set from a URL or a file
//	pod.go       the keys of the Kubernetes cluster that the broker runs in
//	jwk.go       the keys in such a set
package oidc
