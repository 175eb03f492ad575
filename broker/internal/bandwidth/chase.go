package bandwidth

// Chase counts what producers add to a partition while a replica or a reader catches up with it. So many bytes are
// exempt from every bound, or a partition that is written faster than the bound allows would never be caught up with.
type Chase struct{ seen, fresh int64 }

// NewChase begins at a count of appended bytes.
func NewChase(appended int64) Chase { return Chase{seen: appended} }

// Advance is told the count of appended bytes, and returns by how much it has grown.
func (c *Chase) Advance(appended int64) int {
	added := max(0, appended-c.seen) // A replica that was given up and is back counts from 0.
	c.seen = appended
	c.fresh = min(c.fresh+added, freshMax)
	return int(added)
}

// Fresh is how many bytes are exempt now.
func (c *Chase) Fresh() int { return int(max(0, c.fresh)) }

// Spend takes bytes off. They may be more than Fresh, since a batch is never cut.
func (c *Chase) Spend(bytes int) { c.fresh -= int64(bytes) }
