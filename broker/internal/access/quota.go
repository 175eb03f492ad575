package access

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
)

// Entity is whom a quota is for: a user, a client id, both, or an IP address. A part that is empty does
// not matter.
type Entity struct {
	User   EntityName `json:"user,omitempty"`
	Client EntityName `json:"client,omitempty"`
	IP     EntityName `json:"ip,omitempty"`
}

// EntityName is one part of an Entity: "=anna" for the user anna, "*" for all that have no quota of their
// own.
type EntityName string

// DefaultName stands for all that have no quota of their own. Each of them has the whole limit.
const DefaultName EntityName = "*"

// Named is the part that is one name.
func Named(name string) EntityName { return EntityName("=" + name) }

// Name is the name, and false for DefaultName and for a part that does not matter.
func (n EntityName) Name() (string, bool) { return strings.CutPrefix(string(n), "=") }

// The limits that there are, as Kafka names them.
const (
	ProducerByteRate       = "producer_byte_rate"       // bytes a second
	ConsumerByteRate       = "consumer_byte_rate"       // bytes a second
	RequestPercentage      = "request_percentage"       // of one processor's time
	ControllerMutationRate = "controller_mutation_rate" // partitions created or deleted a second
	ConnectionCreationRate = "connection_creation_rate" // connections a second, by IP address
)

// Limits are the limits of one entity.
type Limits struct {
	Entity
	Values map[string]float64 `json:"values"`
}

// QuotaChange sets and deletes limits of one entity.
type QuotaChange struct {
	Entity Entity             `json:"entity"`
	Set    map[string]float64 `json:"set,omitempty"`
	Delete []string           `json:"delete,omitempty"`
}

// Check refuses a change that names an entity or a limit that cannot be.
func (c QuotaChange) Check() error {
	e := c.Entity
	if e == (Entity{}) || e.IP != "" && (e.User != "" || e.Client != "") {
		return invalid("entity", "a quota is for a user, a client id, both, or an IP address")
	}
	for _, n := range []EntityName{e.User, e.Client, e.IP} {
		if name, named := n.Name(); n != "" && n != DefaultName && (!named || name == "" || len(name) > resourceNameMax) {
			return invalid("entity", "got %.80q, expected a name of 1 to %d bytes", name, resourceNameMax)
		}
	}
	if name, named := e.IP.Name(); named && len(c.Set) > 0 && !parseNetwork(name).IsSingleIP() {
		return invalid("entity", "got %.80q, expected an IP address", name)
	}
	for _, key := range append(slices.Clone(c.Delete), sortedKeys(c.Set)...) {
		known := []string{ProducerByteRate, ConsumerByteRate, RequestPercentage, ControllerMutationRate}
		if e.IP != "" {
			known = []string{ConnectionCreationRate}
		}
		if !slices.Contains(known, key) {
			return invalid("quota", "got %.80q, expected one of %s", key, strings.Join(known, ", "))
		}
		if v, set := c.Set[key]; set && (!(v > 0) || math.IsInf(v, 0)) {
			return invalid(key, "got %v, expected more than 0", v)
		}
	}
	return nil
}

// Apply gives the limits after the change.
func (c QuotaChange) Apply(old map[string]float64) map[string]float64 {
	out := maps.Clone(old)
	if out == nil {
		out = map[string]float64{}
	}
	for _, key := range c.Delete {
		delete(out, key)
	}
	maps.Copy(out, c.Set)
	return out
}

// Limits lists all quotas, sorted.
func (s *State) Limits() []Limits {
	out := make([]Limits, 0, len(s.Quotas))
	for e, values := range s.Quotas {
		out = append(out, Limits{e, values})
	}
	slices.SortFunc(out, func(a, b Limits) int {
		return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Client, b.Client), cmp.Compare(a.IP, b.IP))
	})
	return out
}

// Quota finds the limit that counts for a user's client, the most particular first, in Kafka's order. The
// entity names the bucket: callers that get the same one share the limit. Default parts are filled in,
// since each user and each client has a bucket of its own there.
func (s *State) Quota(user, client, key string) (limit float64, of Entity, ok bool) {
	if len(s.Quotas) == 0 {
		return 0, Entity{}, false
	}
	u, c := Named(user), Named(client)
	for _, look := range [...]struct{ stored, bucket Entity }{
		{Entity{User: u, Client: c}, Entity{User: u, Client: c}},
		{Entity{User: u, Client: DefaultName}, Entity{User: u, Client: c}},
		{Entity{User: u}, Entity{User: u}},
		{Entity{User: DefaultName, Client: c}, Entity{User: u, Client: c}},
		{Entity{User: DefaultName, Client: DefaultName}, Entity{User: u, Client: c}},
		{Entity{User: DefaultName}, Entity{User: u}},
		{Entity{Client: c}, Entity{Client: c}},
		{Entity{Client: DefaultName}, Entity{Client: c}},
	} {
		if limit, ok = s.Quotas[look.stored][key]; ok {
			return limit, look.bucket, true
		}
	}
	return 0, Entity{}, false
}

// ConnectionQuota finds the connection_creation_rate for an IP address, in whichever spelling it was set. Each address
// has a bucket of its own.
func (s *State) ConnectionQuota(host string) (limit float64, of Entity, ok bool) {
	if len(s.Quotas) == 0 {
		return 0, Entity{}, false
	}
	network := parseNetwork(host)
	for e, values := range s.Quotas {
		if name, named := e.IP.Name(); named && network.IsValid() && parseNetwork(name) == network {
			if rate := values[ConnectionCreationRate]; !ok || rate < limit {
				limit, ok = rate, true
			}
		}
	}
	if !ok {
		limit, ok = s.Quotas[Entity{IP: DefaultName}][ConnectionCreationRate]
	}
	return limit, Entity{IP: Named(host)}, ok
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
