package coordinator

import (
	"sync"

	"github.com/ister-mq/ister/broker/internal/registry"
	"github.com/ister-mq/ister/internal/schema"
)

const (
	// generationBytesMax bounds the texts of the schemas in each of the two generations of a cache. A parsed schema
	// takes some ten times its text.
	generationBytesMax = 4 << 20
	// overheadBytes is added to the size of a schema's text, once for the schema and once for each reference.
	overheadBytes = 1 << 10
	// likenessesMax is twice the versions that a subject can have. Each takes some 200 bytes.
	likenessesMax = 20_000
)

// cache implements registry.Cache. It has two generations, and drops an entry that was not used while the recent
// generation filled up.
type cache struct {
	mu            sync.Mutex // guards everything below
	recent, older map[*registry.Entry]*schema.Schema
	recentBytes   int
	likenesses    map[string]schema.Likeness // by fingerprint
}

func (c *cache) Get(e *registry.Entry) *schema.Schema {
	c.mu.Lock()
	defer c.mu.Unlock()
	parsed := c.recent[e]
	if parsed == nil {
		if parsed = c.older[e]; parsed != nil {
			c.put(e, parsed)
		}
	}
	return parsed
}

func (c *cache) Put(e *registry.Entry, parsed *schema.Schema) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.put(e, parsed)
}

func (c *cache) put(e *registry.Entry, parsed *schema.Schema) {
	if c.recent == nil || c.recentBytes > generationBytesMax {
		c.recent, c.older, c.recentBytes = map[*registry.Entry]*schema.Schema{}, c.recent, 0
	}
	c.recent[e] = parsed
	c.recentBytes += len(e.Text) + overheadBytes*(1+len(e.References))
}

func (c *cache) Likeness(e *registry.Entry, compute func() schema.Likeness) schema.Likeness {
	c.mu.Lock()
	likeness, isKnown := c.likenesses[e.Fingerprint]
	c.mu.Unlock()
	if isKnown {
		return likeness
	}
	likeness = compute() // It uses the cache too.
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.likenesses == nil || len(c.likenesses) >= likenessesMax {
		c.likenesses = map[string]schema.Likeness{}
	}
	c.likenesses[e.Fingerprint] = likeness
	return likeness
}
