package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// api is everything about one API: what is advertised, what is taken, and who
// answers. Each API has a file of its own, which registers it in its init.
// docs/reference/kafka-apis.md has the reasons for what is not served.
type api struct {
	key  kmsg.Key
	name string
	// min and max are advertised. Requests outside get an error or, where the
	// protocol has none, a closed connection.
	min, max int16
	// flexible is the first version with compact types and tags (KIP-482).
	flexible int16
	// bytesMax is the largest request, in bytes; 0 is Config.RequestBytesMax. Only
	// records are large. Elsewhere a few bytes decode into a structure, and are
	// answered by one, of many times their size.
	bytesMax int
	// rights are what a client must be allowed to do.
	rights rights
	// isChange marks an API by which the cluster is managed. Its requests are logged with who sent them.
	isChange bool
	// start takes a request over: see small, later, startProduce and startFetch.
	start starter
}

// apis lists every API served, by key.
var apis []api

// register adds an API. It is called from init functions only.
func register(a api) {
	apis = append(apis, a)
	slices.SortFunc(apis, func(x, y api) int { return int(x.key) - int(y.key) })
}

// apiOf finds an API by its key, or nil.
func apiOf(key int16) *api {
	for i := range apis {
		if apis[i].key.Int16() == key {
			return &apis[i]
		}
	}
	return nil
}

func (a *api) has(version int16) bool        { return a.min <= version && version <= a.max }
func (a *api) isFlexible(version int16) bool { return version >= a.flexible }

// takes reports whether a request of this many bytes is within the API's bound.
func (a *api) takes(bytes int) bool { return a.bytesMax == 0 || bytes <= a.bytesMax }
