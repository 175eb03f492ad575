package attach

import (
	"context"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// login is how clients encrypt and log in.
func (s Setup) login() (client.Options, error) {
	login, err := s.givenLogin()
	if s.hasStaleToken {
		login.Token = ""
	}
	login.Cleartext = login.Cleartext || client.SaysHTTP(s.Admin)
	return login, err
}

// givenLogin is Login, or else what the environment or a saved login has for the setup's addresses.
func (s Setup) givenLogin() (client.Options, error) {
	if s.Login.TLS != nil || s.Login.Token != "" {
		return s.Login, nil
	}
	as, err := client.Resolve(client.Given{Endpoints: slices.Concat(s.Admin, s.Bootstrap)})
	if err != nil {
		return client.Options{}, err
	}
	return as.Options()
}

// withoutStaleToken drops a token that the Kafka port would refuse and does not need: see client.Options.ForKafka.
// After any error the token stays, and the next request reports that error.
func (s Setup) withoutStaleToken(ctx context.Context) Setup {
	login, err := s.login()
	if err != nil || login.Token == "" || len(s.Admin) == 0 {
		return s
	}
	admin, err := s.admin(s.Admin)
	if err != nil {
		return s
	}
	defer admin.Close()
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	who, err := admin.Access.GetAccess(ctx, &adminv1.GetAccessRequest{})
	s.hasStaleToken = err == nil && login.ForKafka(who).Token == ""
	return s
}
