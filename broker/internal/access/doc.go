// Package access decides who may do what. All rules of a cluster are rows of one table in the
// metadata: Kafka's ACL APIs, the admin API, the command line and MCP are views of these rows.
//
// What must hold: nobody may do anything that no row allows, once authorization is on; a row that
// denies wins over every row that allows; a State never changes once an image holds it, so whoever
// has the same pointer gets the same decisions. The numbers of actions, types, patterns and effects
// are those of Kafka's protocol.
//
// It does not know requests, connections or how somebody proved who he is. It only has what proofs are
// compared with: SCRAM credentials and hashes of tokens.
//
// Files: words.go (principals, actions, resources and their texts), rule.go (one row, filters), host.go (its addresses),
// roles.go (the roles that exist always), state.go (all rows), authorize.go (the decision),
// proof.go (what a client logged in with, and whether that still holds),
// first_admin.go (when a new cluster switches authorization on),
// scram.go and token.go (what logins are checked against), quota.go (limits of clients),
// subject.go (ACLs for the subjects of certificates), denial.go (what was refused, for the log),
// meaning.go (what is typed for them, and rows that never match), permission.go (what a request needs, for tables).
package access
