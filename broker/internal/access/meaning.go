package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/names"
)

// Names are compared letter by letter, so an ACL or a quota can be well formed and still apply to nothing. This file
// translates the names that people type into the names that are compared, and finds the ACLs and quotas that still
// cannot match. Nothing here changes the meaning of a stored ACL or quota: an ACL that allowed nothing must not begin
// to allow something with an upgrade.

// Flaw says why an ACL or a quota does not do what it seems to. The zero value is no flaw.
type Flaw struct {
	Why string
	// Instead says what to write in its place.
	Instead string
	// IsCertain is false if a resource could really have this name. For example, a group id may contain a comma.
	IsCertain bool
}

// askedActions lists, for each type of resource, the actions that some request needs.
var askedActions = map[ResourceType][]Action{
	Topic:           {Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs},
	Group:           {Read, Delete, Alter, Describe, DescribeConfigs, AlterConfigs},
	Cluster:         {Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite},
	TransactionalID: {Write, Alter, Describe, TwoPhaseCommit},
}

// Meant translates the full name of a topic into its Kafka name, which ACLs use, and /namespace/* into the prefix that
// the topics of the namespace share. Other resources are returned unchanged.
func Meant(r Resource, p Pattern) Resource {
	if r.Type != Topic || !names.IsFull(r.Name) {
		return r
	}
	if p != Prefixed {
		return Resource{Topic, names.KafkaTopic(r.Name)}
	}
	// The default namespace has no prefix of its own: pay* covers the namespace payments too.
	n, err := names.SplitTopic(r.Name)
	if err != nil || n.Namespace == names.DefaultNamespace || names.CheckNamespace(n.Namespace) != nil {
		return r
	}
	return Resource{Topic, n.Kafka()}
}

// FlawOf finds the gravest flaw of a rule.
func (s *State) FlawOf(r Rule) Flaw {
	flaws := []Flaw{ResourceFlaw(r.Resource, r.Pattern), actionFlaw(r), s.SubjectFlaw(r), s.principalFlaw(r.Principal)}
	if i := slices.IndexFunc(flaws, func(f Flaw) bool { return f.IsCertain }); i >= 0 {
		return flaws[i]
	}
	return flaws[max(0, slices.IndexFunc(flaws, func(f Flaw) bool { return f.Why != "" }))]
}

const oneEach = "make one ACL for each name; a * stands for all names, or ends a prefix"

// ResourceFlaw finds what is wrong with the name of a resource.
func ResourceFlaw(r Resource, p Pattern) Flaw {
	if r.Type == Cluster || r.Name == Everybody && p == Literal {
		return Flaw{}
	}
	if r.Type == Topic && names.IsFull(r.Name) {
		return fullNameFlaw(r, p)
	}
	if why := names.Misleading(r.Name); why != "" {
		return Flaw{fmt.Sprintf("the name %.80q %s", r.Name, why), oneEach, r.Type == Topic}
	}
	if r.Type != Topic {
		return Flaw{}
	}
	// The ACLs of topics also cover the subjects of the schema registry, which may have any name.
	const kafkaName = "name the topic as Kafka clients do, or as /namespace/topic"
	if bad := names.IllegalInTopic(r.Name); bad != "" {
		return Flaw{Why: fmt.Sprintf("no topic has %q in its name, only a schema's subject can", bad), Instead: kafkaName}
	}
	if len(r.Name) > names.TopicBytesMax {
		return Flaw{Why: fmt.Sprintf("no topic's name has more than %d characters", names.TopicBytesMax), Instead: kafkaName}
	}
	return Flaw{}
}

func fullNameFlaw(r Resource, p Pattern) Flaw {
	f := Flaw{"ACLs know topics by their Kafka names, which have no slash", oneEach, true}
	n, err := names.SplitTopic(r.Name)
	switch meant := Meant(r, p); {
	case err != nil:
		f.Instead = "write topic:NAME, topic:/namespace/topic or topic:/namespace/*"
	case meant != r && names.IllegalInTopic(meant.Name) == "" && p == Prefixed:
		f.Instead = "write " + meant.String() + Everybody
	case meant != r && p != Prefixed:
		f.Instead = "write " + meant.String()
	case p == Prefixed && n.Namespace == names.DefaultNamespace && names.IllegalInTopic(n.Topic) == "":
		f.Why = "ACLs know topics by their Kafka names, in which the default namespace has no prefix of its own"
		f.Instead = "write topic:" + n.Topic + "*, which can cover topics of other namespaces too"
	}
	return f
}

// actionFlaw is UnaskedAction for a stored rule, which has a use if it implies an action that is asked for.
func actionFlaw(r Rule) Flaw {
	if slices.ContainsFunc(askedActions[r.Resource.Type], r.covers) {
		return Flaw{}
	}
	return UnaskedAction(r)
}

// UnaskedAction finds a rule whose own action no request needs on its type of resource.
func UnaskedAction(r Rule) Flaw {
	asked, isJudged := askedActions[r.Resource.Type]
	if !isJudged || r.Action == All || slices.Contains(asked, r.Action) {
		return Flaw{}
	}
	words := make([]string, len(asked))
	for i, a := range asked {
		words[i] = a.String()
	}
	return Flaw{
		fmt.Sprintf("no request needs %s on a %s", r.Action, r.Resource.Type),
		"choose all, or one of " + strings.Join(words, ", "), true,
	}
}

func (s *State) principalFlaw(p Principal) Flaw {
	switch {
	case p == User(Everybody), p.Type == TypeUser && s.Users[p.Name] != nil, p.isSubject():
		return Flaw{}
	case p.Type == TypeUser && slices.ContainsFunc(BuiltInRoles, func(b BuiltIn) bool { return b.Name == p.Name }):
		return Flaw{Why: fmt.Sprintf("%s is a role, and there is no user of that name", p.Name), Instead: "write " + Role(p.Name).String()}
	}
	if why := names.MisleadingUser(p.Name); why != "" {
		return Flaw{
			Why:     fmt.Sprintf("the name %.80q %s", p.Name, why),
			Instead: "make one ACL for each user, or one for a role that they share; User:* stands for all users",
		}
	}
	return Flaw{}
}

// FlawOfQuota finds what is wrong with the names that a quota is for.
func (s *State) FlawOfQuota(e Entity) Flaw {
	if name, isNamed := e.User.Name(); isNamed && s.Users[name] == nil {
		if User(name).isSubject() {
			return Flaw{Why: fmt.Sprintf("the user %.80q is a certificate's subject", name), Instead: "give its common name"}
		}
		if why := names.MisleadingUser(name); why != "" {
			return Flaw{Why: fmt.Sprintf("the user %.80q %s", name, why), Instead: "set one for each user, by its bare name"}
		}
	}
	if name, isNamed := e.Client.Name(); isNamed {
		if why := names.Misleading(name); why != "" {
			return Flaw{Why: fmt.Sprintf("the client id %.80q %s", name, why), Instead: "set one for each client id"}
		}
	}
	return Flaw{}
}
