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
	// overheadBytes is what a schema counts for beside its text, and again for each reference.
	overheadBytes = 1 << 10
)

// cache implements registry.Cache. What is not used while a generation fills is dropped.
type cache struct {
	mu            sync.Mutex // guards everything below
	recent, older map[*registry.Entry]*schema.Schema
	recentBytes   int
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
