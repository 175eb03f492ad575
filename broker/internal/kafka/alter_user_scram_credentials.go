package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

func init() {
	register(api{
		key: kmsg.AlterUserSCRAMCredentials, name: "AlterUserScramCredentials", min: 0, max: 0, flexible: 0, bytesMax: 256 << 10,
		rights: rights{whole: all(mayCluster(access.Alter, access.AccessPart))},
		start:  withCall(alterScramCredentials), isChange: true,
	})
}

// alterScramCredentials changes the passwords of users, each user by itself.
func alterScramCredentials(
	ctx context.Context, k *call, req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse,
) {
	changes, refused, names := map[string]*metadata.ChangeUser{}, map[string]error{}, []string{}
	named := map[string]map[access.Mechanism]bool{}
	take := func(name string, number int8) (*metadata.ChangeUser, access.Mechanism) {
		if changes[name] == nil {
			changes[name], named[name] = &metadata.ChangeUser{Name: name, Set: map[access.Mechanism]access.Scram{}}, map[access.Mechanism]bool{}
			names = append(names, name)
		}
		mechanism, isKnown := scramNumbers[number]
		switch {
		case name == "":
			refused[name] = kerr.UnacceptableCredential
		case !isKnown:
			refused[name] = kerr.UnsupportedSaslMechanism
		case named[name][mechanism]:
			refused[name] = kerr.DuplicateResource
		}
		named[name][mechanism] = true
		return changes[name], mechanism
	}
	for _, d := range req.Deletions {
		change, mechanism := take(d.Name, d.Mechanism)
		change.Delete = append(change.Delete, mechanism)
	}
	for _, u := range req.Upsertions {
		change, mechanism := take(u.Name, u.Mechanism)
		if refused[u.Name] != nil {
			continue
		}
		scram, err := access.ScramOfSalted(mechanism, u.SaltedPassword, append([]byte{}, u.Salt...), int(u.Iterations))
		if err != nil {
			refused[u.Name] = kerr.UnacceptableCredential
		}
		change.Set[mechanism] = scram
	}
	for _, name := range names {
		err := refused[name]
		if err == nil {
			err = k.change(ctx, changes[name])
		}
		resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{
			User: name, ErrorCode: codeOf(err), ErrorMessage: messageOf(err),
		})
	}
}
