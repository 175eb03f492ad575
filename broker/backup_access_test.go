package broker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/broker/internal/access"
)

// everyKindOfACL crosses types, names, patterns and effects. Principals, hosts and operations take turns.
func everyKindOfACL() (out []kmsg.CreateACLsRequestCreation) {
	principals := []string{
		"User:app", "User:*", "Role:billing", "User:CN=a,O=b:c", "User:a*", "Role:*", "User:ANONYMOUS",
	}
	hosts := []string{"*", "10.0.0.7", "10.0.0.0/8", "::1", "0:0:0:0:0:0:0:1"}
	const operations = int(access.TwoPhaseCommit-access.All) + 1
	for kind := access.Topic; kind <= access.UserType; kind++ {
		names := []string{"pay", "pay*", "pay**", "*", "**", "*pay", "a:b*", "cluster", " grün *", `$'a\xfc'*`}
		patterns := []access.Pattern{access.Literal, access.Prefixed}
		if kind == access.Cluster {
			names, patterns = []string{"kafka-cluster", "*", "node", "access"}, patterns[:1]
		}
		for _, name := range names {
			for _, effect := range []access.Effect{access.Allow, access.Deny} {
				for _, pattern := range patterns {
					n := len(out)
					one := kmsg.CreateACLsRequestCreation{
						ResourceType: kmsg.ACLResourceType(kind), ResourceName: name,
						ResourcePatternType: kmsg.ACLResourcePatternType(pattern),
						Principal:           principals[n%len(principals)], Host: hosts[n%len(hosts)],
						Operation:      kmsg.ACLOperation(int(access.All) + n/3%operations),
						PermissionType: kmsg.ACLPermissionType(effect),
					}
					twin := one // The admin API words it as it does a literal name with a star.
					if twin.ResourceName += "*"; pattern == access.Prefixed && n%3 == 0 {
						twin.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
						out = append(out, twin)
					}
					out = append(out, one)
				}
			}
		}
	}
	return out
}

func everyKindOfQuota() (out []kadm.AlterClientQuotaEntry) {
	add := func(keys []string, entity ...kadm.ClientQuotaEntityComponent) {
		one := kadm.AlterClientQuotaEntry{Entity: entity}
		for _, key := range keys {
			one.Ops = append(one.Ops, kadm.AlterClientQuotaOp{Key: key, Value: float64(1e9 + len(out))})
		}
		out = append(out, one)
	}
	keys := []string{
		access.ProducerByteRate, access.ConsumerByteRate, access.RequestPercentage, access.ControllerMutationRate,
	}
	names := []*string{nil, new("app"), new("*"), new("<default>"), new("=grün")}
	for _, name := range names {
		user := kadm.ClientQuotaEntityComponent{Type: "user", Name: name}
		add(keys, user)
		add(keys, kadm.ClientQuotaEntityComponent{Type: "client-id", Name: name})
		for _, id := range names {
			add(keys, user, kadm.ClientQuotaEntityComponent{Type: "client-id", Name: id})
		}
	}
	for _, ip := range []*string{nil, new("10.0.0.7"), new("::1")} {
		add([]string{access.ConnectionCreationRate}, kadm.ClientQuotaEntityComponent{Type: "ip", Name: ip})
	}
	return out
}

func (c *testCluster) createACLs(creations ...kmsg.CreateACLsRequestCreation) {
	c.t.Helper()
	// Under this client id a broker takes all that earlier releases have stored.
	asRestore := c.client(kgo.ClientID("__ister_restore"))
	created, err := (&kmsg.CreateACLsRequest{Creations: creations}).RequestWith(c.context(), asRestore)
	c.mustNot(err)
	for _, r := range created.Results {
		c.mustNot(kerr.ErrorForCode(r.ErrorCode))
	}
}

// rights lists what the metadata says of ACLs, quotas and users, so that no API's wording affects the comparison.
func (c *testCluster) rights() (out []string) {
	state := c.nodes[0].broker.Image().Access
	for _, r := range state.Rules(access.Everything) {
		out = append(out, fmt.Sprint(r.Pattern, " ", r))
	}
	for _, q := range state.Limits() {
		out = append(out, fmt.Sprint(q))
	}
	for name, u := range state.Users {
		out = append(out, fmt.Sprint(name, u.Roles))
	}
	slices.Sort(out)
	return out
}

func TestARestoreGivesExactlyTheRightsThatWereThere(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	c.createACLs(everyKindOfACL()...)
	altered, err := c.kadm().AlterClientQuotas(c.context(), everyKindOfQuota())
	c.mustNot(err)
	for _, one := range altered {
		c.mustNot(one.Err)
	}
	// The role "gone" loses its only ACL, and its user keeps it.
	ofGone := []*adminv1.Rule{{Principal: "Role:gone", Action: "read", Resource: "topic:t"}}
	c.mustNot(ignoreResult(c.admin.Access.ChangeRules(c.context(), &adminv1.ChangeRulesRequest{Add: ofGone})))
	for name, roles := range map[string][]string{
		"app": nil, "a*": {"billing", "reader"}, "CN=grün": {"admin"}, "left": {"gone", "reader"},
	} {
		request := &adminv1.CreateUserRequest{Name: name, Roles: roles, WithoutPassword: true}
		c.mustNot(ignoreResult(c.admin.Access.CreateUser(c.context(), request)))
	}
	c.mustNot(ignoreResult(c.admin.Access.ChangeRules(c.context(), &adminv1.ChangeRulesRequest{Remove: ofGone})))
	store, _ := newStore(t)
	c.backUp(store)
	m, err := backup.Load(c.context(), store, "latest")
	c.mustNot(err)

	target, want := newTestCluster(t, 1), c.rights()
	for range 2 {
		restored, err := backup.Restore(c.context(), target.backupOptions(store), m, backup.What{Access: true})
		c.mustNot(err)
		if len(restored.Access.Ambiguous) > 0 {
			t.Errorf("these are called ambiguous: %v", restored.Access.Ambiguous)
		}
		got := target.rights()
		for _, right := range slices.Concat(got, want) {
			if was := slices.Contains(want, right); was != slices.Contains(got, right) {
				t.Errorf("%s: in the source %t, in the target %t", right, was, !was)
			}
		}
	}
}

func TestACLsThatAnOlderBackupLeavesInDoubtAreNamedAndGrantNothing(t *testing.T) {
	t.Parallel()
	rule := func(effect, resource string) backup.Rule {
		return backup.Rule{Effect: effect, Principal: "User:app", Action: "read", Resource: resource}
	}
	m := &backup.Manifest{ID: "old", Access: &backup.Access{Rules: []backup.Rule{
		rule("allow", "group:pay*"), rule("allow", "group:*"), rule("allow", "group:pay"), rule("deny", "group:x*"),
		rule("allow", "group:here*"),
	}}}
	c := newTestCluster(t, 1)
	c.createACLs(kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeGroup, ResourceName: "here*", Principal: "User:app", Host: "*",
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Operation:           kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	})
	store, _ := newStore(t)
	for _, isDryRun := range []bool{true, false} {
		what := backup.What{Access: true, DryRun: isDryRun}
		restored, err := backup.Restore(c.context(), c.backupOptions(store), m, what)
		c.mustNot(err)
		if !slices.Equal(restored.Access.Ambiguous, m.Access.Rules[:1]) {
			t.Errorf("these are called ambiguous: %v", restored.Access.Ambiguous)
		}
	}
	got := c.rights()
	if len(got) != len(m.Access.Rules)-1 || slices.Contains(got, "prefixed allow User:app read group:pay*") ||
		!slices.Contains(got, "prefixed deny User:app read group:x*") ||
		!slices.Contains(got, "literal allow User:app read group:here*") {
		t.Errorf("the cluster has %q", got)
	}
}
