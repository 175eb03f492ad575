package access

import "time"

// A cluster that is formed with TLS switches authorization on with its first admin. A cluster that was secured later,
// or formed by an earlier release, has clients that may depend on authorization being off, and waits for
// `access enable`. The bootstrap token tells the two apart: it is written when the cluster is formed, and removed when
// authorization is switched on.

// BootstrapTokenID is the id of the bootstrap token. The ids of other tokens are hexadecimal.
const BootstrapTokenID = "bootstrap"

// BootstrapToken has no user and no secret, so nobody can log in with it. It is a row of the token table because every
// release can read that row, and neither backups nor Kafka's APIs show it.
func BootstrapToken(now time.Time) *Token {
	return &Token{
		ID:        BootstrapTokenID,
		CreatedAt: now,
		ExpiresAt: time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC),
		Note:      "the first admin switches authorization on",
	}
}

// AwaitsFirstAdmin reports whether the next admin switches authorization on. An earlier release leaves the bootstrap
// token in place when it makes an admin, so the token alone does not decide.
func (s *State) AwaitsFirstAdmin() bool {
	return s.Tokens[BootstrapTokenID] != nil && !s.Enabled && !s.HasAdmin()
}

// HasAdmin reports whether somebody may change the rights of others, wherever they connect from. Unlike Admins, it also
// counts those who can only log in with a certificate or an OIDC token, and who need no account for that.
func (s *State) HasAdmin() bool {
	isAdmin := func(p Principal) bool { return s.Judge(p, AnyHost, Alter, AccessPart).Allowed }
	for name := range s.Users {
		if isAdmin(User(name)) {
			return true
		}
	}
	for r := range s.rules {
		namesOneUser := r.Principal.Type == TypeUser && r.Principal.Name != Everybody && r.Principal != Anonymous
		if namesOneUser && isAdmin(r.Principal) {
			return true
		}
	}
	return false
}
