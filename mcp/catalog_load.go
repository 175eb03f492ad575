package mcp

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/ops"
)

// Operators ask about load and size in many common words, of which no description could hold all. As search words they
// would outweigh the verb of a task such as "drain the busy broker", so they decide a place instead of a score.

const someNodes = `(?:broker|node|server|pod|machine|instance)s?`

// ofLoadOrSize matches a question about how busy the brokers are, or how many there should be.
var ofLoadOrSize = anyWord(
	`hot\w*`, `bus(?:y|ier|iest)`, `(?:over|under|work)?load(?:s|ed)?`, `saturat\w+`, `pressure`, `stress\w*`,
	`strain\w*`, `struggl\w+`, `overwhelm\w*`, `bottlenecks?`, `uneven\w*`, `throttled`, `max\w* out`, `keep\w* up`,
	`cope`, `ceiling`, `\d+x`, `(?:near\w*|at|hit\w*|reach\w*) (?:\w+ )?limits?`, `idl\w+`,

	`\w*utili[sz]\w+`, `usage`, `cpu`, `network`, `bandwidth`, `traffic`, `throughput`, `demand`, `peaks?`, `spikes?`,
	`surges?`, `volume`,
	`disks? (?:\w+ ){0,2}(?:full|fill\w*|space)`, `capacity`, `head.?room`, `spare`, `enough`, `suffic\w+`,

	`(?:auto.?)?scal(?:e[sdr]?|ing)`, `elastic\w*`, `hpa`, `keda`, `grow\w*`, `shrink\w*`, `expand\w*`, `lead time`,
	`\w*provision\w*`, `(?:over|under).?(?:siz|use)\w+`, `(?:right|down|up|re).?siz\w+`, `sizing`,
	`costs?`, `money`, `bill`, `budget`, `wast\w+`,
	`too (?:small|big|large)`, `cluster size`, `(?:size of|big|large|small) (?:\w+ ){0,2}cluster`,
	`(?:many|few|fewer|more|less|another|extra|additional|number of|add\w*|remov\w+) (?:\w+ )?`+someNodes,
	someNodes+` (?:\w+ )?(?:count|needed|wanted|required)`,
)

// ofBrokers matches a question that names the brokers or the cluster.
var ofBrokers = anyWord(someNodes, `cluster`, `hardware`, `stateful.?set`)

// ofAnotherTool matches a task, or a subject other than brokers.
var ofAnotherTool = anyWord(
	`add`, `remove`, `scale`, `decommission`, `drain`, `unload`, `(?:un)?cordon`, `replace`, `rebalance`, `moves?`,
	`topics?`, `partitions?`, `groups?`, `lag`, `records?`, `schemas?`, `scenarios?`, `test`, `prove`,
)

func anyWord(patterns ...string) *regexp.Regexp {
	return regexp.MustCompile(`(?i)\b(?:` + strings.Join(patterns, "|") + `)\b`)
}

// withBalance gives brokers_balance its place among the tools that words have found.
func (s *Server) withBalance(found []*tool, about string) []*tool {
	balance := s.find(ops.Balance.Tool)
	isOfLoad := ofLoadOrSize.MatchString(about)
	meansAnother := ofAnotherTool.MatchString(about) || len(found) > 0 && found[0].isStep()
	var place int
	switch {
	case balance == nil:
		return found
	case isOfLoad && !meansAnother:
		place = 0
	case isOfLoad: // It says whether the other tool's change is needed.
		place = 1
	case ofBrokers.MatchString(about) && !meansAnother: // It may be a question of load in words that no list has.
		place = 2
	default:
		return found
	}
	if at := slices.Index(found, balance); at >= 0 {
		place = min(place, at)
		found = slices.Delete(found, at, at+1)
	}
	return slices.Insert(found, min(place, len(found)), balance)
}
