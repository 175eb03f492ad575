package dependency

import (
	"regexp"
	"slices"
	"strings"
)

// points is a set of the moments at which a fault can strike.
type points uint

const (
	beforeRead points = 1 << iota
	beforeWrite
	// beforeCommit is before a COMMIT, or the end of a statement under autocommit, in a transaction that has written.
	beforeCommit
	beforeSerializableCommit
	// afterCommit is when such a transaction has committed, and the program does not know it yet.
	afterCommit
	// beforeLookup is before a call by a safe method, such as GET.
	beforeLookup
	beforeCall
	// afterCall is when a call has taken effect, and the program does not know it yet.
	afterCall

	// reads are the points at which nothing is about to change.
	reads = beforeRead | beforeLookup
)

const (
	// boundariesMax bounds what a program with a table or a route for each record leaves here.
	boundariesMax = 64
	// earlyMax is how often a process may cross a boundary before that counts as its work, whatever it does on Kafka.
	earlyMax = 50
)

// boundary is a kind of statement or call that the program uses in its work.
type boundary struct {
	name      string
	points    points
	crossings int
}

// crossed notes that a boundary has these points. What a process does as it starts, such as a migration, is left out:
// it does not happen again while a fault waits for it.
func (e *Endpoint) crossed(name string, at points) {
	if e.process == nil {
		return
	}
	p := e.proxy
	var isWorking bool
	if p.update(func() { isWorking = e.isWorking }); !isWorking {
		status := e.kafka.Status()
		isWorking = status.Delivered > 0 || len(status.Writing) > 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if e.isWorking = e.isWorking || isWorking; !e.isWorking && e.early[name] < earlyMax {
		if len(e.early) < boundariesMax || e.early[name] > 0 {
			e.early[name]++
		}
		return
	}
	if i := slices.IndexFunc(p.boundaries, func(b *boundary) bool { return b.name == name }); i >= 0 {
		p.boundaries[i].points |= at
		p.boundaries[i].crossings++
	} else if len(p.boundaries) < boundariesMax {
		p.boundaries = append(p.boundaries, &boundary{name, at, 1})
	}
}

var notInSlug = regexp.MustCompile(`[^a-z0-9]+`)

// slug is a boundary's part in the name of a fault.
func slug(boundary string) string {
	return strings.Trim(notInSlug.ReplaceAllString(strings.ToLower(boundary), "-"), "-")
}

// decision is what becomes of a crossing. The zero value lets it pass.
type decision struct {
	drop   bool   // the connection breaks
	code   string // the SQLSTATE that a statement gets in place of running
	status int    // the HTTP status that a call gets in place of being served
}

// trap stops one crossing.
type trap struct {
	points points
	copy   string      // "": any
	slug   string      // of the boundary; "": any
	caught chan *catch // has room for the one
}

// catch is a stopped crossing. It holds up all behind it on its connection, as a stalled network would.
type catch struct {
	endpoint *Endpoint
	boundary string
	// gone is closed when the client has hung up; nil where that is not watched.
	gone    <-chan struct{}
	decided chan decision // has room for the one
}

// catch offers a crossing to the traps, and returns nil if none wants it. A transaction has several boundaries.
func (e *Endpoint) catch(at points, gone <-chan struct{}, boundaries ...string) *catch {
	p := e.proxy
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, t := range p.traps {
		if e.process == nil || e.alive.Err() != nil || t.points&at == 0 || t.copy != "" && t.copy != e.name {
			continue
		}
		for _, name := range boundaries {
			if t.slug == "" || t.slug == slug(name) {
				c := &catch{endpoint: e, boundary: name, gone: gone, decided: make(chan decision, 1)}
				p.traps = slices.Delete(p.traps, i, i+1)
				t.caught <- c
				return c
			}
		}
	}
	return nil
}

// await returns the fault's decision. A nil catch passes; one whose process ends first is dropped.
func (c *catch) await() decision {
	if c == nil {
		return decision{}
	}
	select {
	case d := <-c.decided:
		return d
	case <-c.endpoint.alive.Done():
		return decision{drop: true}
	}
}

// decide does nothing if the crossing has its decision.
func (c *catch) decide(d decision) {
	select {
	case c.decided <- d:
	default:
	}
}
