package kafka

import (
	"net/netip"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// rights says what a client must be allowed to do for an API. Every API declares its own where it registers itself, and
// what it declares is checked in one place, when the request is decoded (authorize). Produce and Fetch, which decode by
// themselves, ask for each topic (guard.mayUse).
type rights struct {
	// whole are all needed, or the request is refused as a whole. A permission without a name is about the group or the
	// transactional id that the request is for.
	whole []access.Permission
	// each are needed for every resource of their type that the request names: those that the client has no right to are
	// answered with an error, and the others are served. What an answer lists without having been asked for it is left out.
	// The type access.AnyType stands for a topic, a group or the cluster, as the request says for each.
	each []access.Permission
	// emptyIsAll: a request that names nothing asks for everything, so it must not be left with nothing.
	emptyIsAll bool
	// implying is a permission with which each is needed only for the resources that an ACL denies.
	implying access.Permission
	// instead is a permission with which none of each is needed.
	instead access.Permission
	// check, when not nil, judges the request beside that, or instead of it. It returns a permission that is missing for the
	// request as a whole, or nil.
	check func(q *question) *access.Permission
	// note says what the lists above cannot; why nothing is needed where they are empty.
	note string
}

// Permissions is the table of what each API needs, by key.
func Permissions() []access.Entry {
	var out []access.Entry
	for _, a := range apis {
		needs := append(append([]access.Permission{}, a.rights.whole...), a.rights.each...)
		note := a.rights.note
		if a.rights.instead != (access.Permission{}) {
			note = "or " + a.rights.instead.String()
		}
		if a.rights.implying != (access.Permission{}) {
			note = "or " + a.rights.implying.String() + ", unless an ACL denies it"
		}
		out = append(out, access.Entry{Name: a.name, Needs: needs, Note: note})
	}
	return out
}

// may is the permission to do something with the resource that a request names.
func may(a access.Action, t access.ResourceType) access.Permission { return access.OnAny(a, t) }

// mayCluster is the permission to do something with the cluster or a part of it.
func mayCluster(a access.Action, part access.Resource) access.Permission { return access.On(a, part) }

// all lists permissions.
func all(p ...access.Permission) []access.Permission { return p }

// guard decides what the client of one connection may do. It belongs to one state of the rules, and to the reader of the
// connection. A nil guard allows everything: authorization is off.
type guard struct {
	state     *access.State
	principal access.Principal
	host      string
	self      model.NodeID
	denied    access.Reporter
	creates   bool                // the node was started to create topics when clients ask for them
	topics    map[topicRight]bool // what was decided before, for produces and fetches
}

type topicRight struct {
	id     model.TopicID
	action access.Action
}

// topicRightsMax bounds what a guard remembers.
const topicRightsMax = 10_000

// mayUse decides about a topic, and remembers it.
func (g *guard) mayUse(a access.Action, id model.TopicID, name string) bool {
	if g == nil {
		return true
	}
	right := topicRight{id, a}
	allowed, known := g.topics[right]
	if !known {
		allowed = g.allows(a, access.Resource{Type: access.Topic, Name: name})
		if g.topics == nil || len(g.topics) >= topicRightsMax {
			g.topics = map[topicRight]bool{}
		}
		g.topics[right] = allowed
	}
	return allowed
}

// mayName decides about a topic that a request names, which is nil if it does not exist. The right is checked also
// then, since another error would tell a client without it which topics there are. It reports a denial of a produce
// (Write) or a fetch (Read).
func (g *guard) mayName(a access.Action, topic *metadata.Topic, name string) bool {
	switch {
	case g == nil:
		return true
	case topic == nil:
		if !g.denies(a, name) {
			return true
		}
	case g.topics[topicRight{topic.ID, a}]:
		return true // To join a name to its namespace allocates.
	default:
		name = topic.Name.Kafka()
		if g.mayUse(a, topic.ID, name) {
			return true
		}
	}
	api := kmsg.Fetch
	if a == access.Write {
		api = kmsg.Produce
	}
	g.report(api, a, access.Resource{Type: access.Topic, Name: name})
	return false
}

// mayTransact decides whether the client may produce under a transactional id, and reports a denial.
func (g *guard) mayTransact(id string) bool {
	r := access.Resource{Type: access.TransactionalID, Name: id}
	if g.allows(access.Write, r) {
		return true
	}
	g.report(kmsg.Produce, access.Write, r)
	return false
}

// report logs and counts a denial. Every request that is answered with an authorization error calls it.
func (g *guard) report(api kmsg.Key, a access.Action, r access.Resource) (isLogged bool) {
	return g.denied.Report(access.Denial{
		Request: api.Name(), Principal: g.principal, Host: g.host, Action: a, Resource: r,
		Rule: g.state.Authorize(g.principal, g.host, a, r).Rule,
	})
}

func (g *guard) allows(a access.Action, r access.Resource) bool {
	return g == nil || g.state.Authorize(g.principal, g.host, a, r).Allowed
}

// denies reports whether the client may not do something with a topic, which need not exist.
func (g *guard) denies(a access.Action, topic string) bool {
	return !g.allows(a, access.Resource{Type: access.Topic, Name: topic})
}

// has reports whether the client has a permission that names its resource.
func (g *guard) has(p access.Permission) bool {
	return p != access.Permission{} && g.allows(p.Action, access.Resource{Type: p.Type, Name: p.Name})
}

// missing returns a permission that names its resource if the client lacks it, else nil.
func (g *guard) missing(p access.Permission) *access.Permission {
	if g.has(p) {
		return nil
	}
	return &p
}

// seesAll reports whether the client may see every topic that there is.
func (g *guard) seesAll(im *metadata.Image) bool {
	if g == nil {
		return true
	}
	for id, t := range im.Topics.All() {
		if !g.mayUse(access.Describe, id, t.Name.Kafka()) {
			return false
		}
	}
	return true
}

// viewer is a guard without its memory. It may be kept, and used on any goroutine.
type viewer struct {
	state     *access.State
	principal access.Principal
	host      string
}

func (g *guard) viewer() group.Viewer {
	if g == nil {
		return nil
	}
	return viewer{g.state, g.principal, g.host}
}

// Sees implements group.Viewer.
func (v viewer) Sees(topic string) bool {
	return v.state.Authorize(v.principal, v.host, access.Describe, access.Resource{Type: access.Topic, Name: topic}).Allowed
}

// denial is the error of a resource to which a client has no right.
func denial(t access.ResourceType) *kerr.Error {
	switch t {
	case access.Topic:
		return kerr.TopicAuthorizationFailed
	case access.Group:
		return kerr.GroupAuthorizationFailed
	case access.TransactionalID:
		return kerr.TransactionalIDAuthorizationFailed
	}
	return kerr.ClusterAuthorizationFailed
}

// hostOf is the address of a client as rules name it.
func hostOf(remote string) string {
	at, err := netip.ParseAddrPort(remote)
	if err != nil {
		return remote
	}
	return at.Addr().Unmap().String()
}
