package mcp

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/scenarios"
)

// aboutMax bounds the scenarios that are found by words.
const aboutMax = 3

// mainScenario is the proof that a cluster scales without loss. Several others prove a part of it, so it comes first
// among those that fit about as well.
const (
	mainScenario = "broker-scaling"
	mainWeight   = 1.25
)

// What a word counts, by where a scenario has it.
const (
	weightID          = 3
	weightAspect      = 2.75
	weightTitle       = 2.5
	weightDescription = 1.5
	weightDetail      = 1 // the title of a step or of a criterion
)

const someBroker = `(?: (?:a|an|the|one|two|more|new|another|extra|fourth|old))* (?:broker|node|server)s?\b`

// phrases make one word of the many ways to say a thing, in questions and in scenarios alike.
var phrases = []struct {
	pattern *regexp.Regexp
	word    string
}{
	// Every scenario proves that nothing is lost, so that says nothing about which one is meant.
	{regexp.MustCompile(`\b(?:nothing (?:is |was |gets )?lost|los(?:e|es|ing) nothing|` +
		`(?:no|without|zero|not)(?: any| losing| lose)*(?: data| records?| messages?)*(?: is| are)? los[st]|` +
		`(?:without losing|not lose|loses? no)(?: any)?(?: data| records?| messages?| anything)?)\b`), ""},
	{regexp.MustCompile(`\b(?:scal(?:e|es|ing) (?:\w+ ){0,3}up and down)\b`), "scale scaleup scaledown"},
	{regexp.MustCompile(`\b(?:scal(?:e|es|ing) (?:up|out)\b|(?:grow|expand)(?:s|ing)?\b|add(?:s|ing)?` + someBroker + `)`),
		"scale scaleup"},
	{regexp.MustCompile(`\b(?:scal(?:e|es|ing) (?:down|in)\b|shrink(?:s|ing)?\b|remov(?:e|es|ing)` + someBroker + `)`),
		"scale scaledown"},
	{regexp.MustCompile(`\bcoefficient of variation\b`), "cv"},
	{regexp.MustCompile(`\b(?:crash(?:es|ed|ing)?|dies?|died|dying)\b`), "kill"},
	{regexp.MustCompile(`\b(?:smoke|sanity)(?: tests?| checks?)?\b`), "core messaging"},
	{regexp.MustCompile(`\bnodes?\b`), "broker"},
	{regexp.MustCompile(`\bmessages?\b`), "record"},
	{regexp.MustCompile(`\b(?:gapless|no gaps?|without gaps?)\b`), "contiguous"},
}

const someProgram = `(?:app|application|program|service|client|consumer|producer|member)s?\b`

// ofAProgram matches a question about the user's own program, or about a client that fails.
var ofAProgram = regexp.MustCompile(`(?i)\b(?:(?:my|our|kill(?:s|ing)?(?: an?| the| one)?) ` + someProgram + `|` +
	someProgram + ` (?:die[sd]?|crash(?:es|ed)?|is killed)\b)`)

var stopWords = strings.Fields(`a an and are as at be by can do does for from give how i if in is it its me my of on or
	our prove proves run scenario show that the then this to want we what when while with`)

var notInWord = regexp.MustCompile(`[^a-z0-9]+`)

func wordsOf(text string) []string {
	return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r < 'a' || r > 'z' })
}

// termsOf are the words of a text that tell scenarios apart, without their endings.
func termsOf(text string) []string {
	text = notInWord.ReplaceAllString(strings.ToLower(text), " ")
	for _, p := range phrases {
		text = p.pattern.ReplaceAllString(text, p.word)
	}
	var terms []string
	for word := range strings.FieldsSeq(text) {
		if slices.Contains(stopWords, word) {
			continue
		}
		for _, ending := range []string{"s", "ing", "ed", "y", "e"} {
			if stem, has := strings.CutSuffix(word, ending); has && len(stem) >= 3 {
				word = stem
			}
		}
		terms = append(terms, word)
	}
	slices.Sort(terms)
	return slices.Compact(terms)
}

// weightsOf is what each term counts for a scenario.
func weightsOf(l scenarios.Listed) map[string]float64 {
	weights := map[string]float64{}
	add := func(weight float64, text string) {
		for _, term := range termsOf(text) {
			weights[term] = max(weights[term], weight)
		}
	}
	add(weightID, l.ID)
	add(weightAspect, strings.Join(l.Aspects, " x "))
	add(weightTitle, l.Title)
	if shown, err := scenarios.Show(l.ID); err == nil && l.Note == "" { // A broken one is found by its id.
		add(weightDescription, shown.Description)
		var details []string
		for _, c := range shown.Criteria {
			details = append(details, c.Title)
		}
		for _, s := range shown.Steps {
			details = append(details, s.Title)
		}
		add(weightDetail, strings.Join(details, " x "))
	}
	return weights
}

// about finds scenarios by words, the best first, each with the aspects that fit best. A word counts the more, the
// fewer scenarios have it.
func (s *Server) about(all []scenarios.Listed, text string) []scenarios.Listed {
	terms, scores := termsOf(text), map[string]float64{}
	if len(terms) == 0 && phrases[0].pattern.MatchString(strings.ToLower(text)) {
		scores[mainScenario] = 1
	}
	weights := make([]map[string]float64, len(all))
	for i, l := range all {
		weights[i] = s.searchWeights(l)
	}
	for _, term := range terms {
		having := 0.0
		for _, w := range weights {
			having += w[term] / weightID
		}
		for i, l := range all {
			scores[l.ID] += weights[i][term] * math.Log(1+float64(len(all))/(1+having))
		}
	}
	scores[mainScenario] *= mainWeight
	for _, l := range all { // Who knows the id or the title means that scenario.
		if asked := strings.TrimSpace(text); asked == l.ID || strings.EqualFold(asked, l.Title) {
			scores[l.ID] = math.Inf(1)
		}
	}
	found := slices.DeleteFunc(slices.Clone(all), func(l scenarios.Listed) bool { return scores[l.ID] == 0 })
	slices.SortStableFunc(found, func(a, b scenarios.Listed) int { // A shorter id says less that was not asked for.
		return cmp.Or(cmp.Compare(scores[b.ID], scores[a.ID]), cmp.Compare(len(a.ID), len(b.ID)))
	})
	found = found[:min(len(found), aboutMax)]
	for i, l := range found {
		if !math.IsInf(scores[l.ID], 1) {
			found[i].Aspects = bestAspects(l.Aspects, terms)
		}
	}
	return found
}

// searchWeights is weightsOf, remembered for the shipped scenarios, which never change.
func (s *Server) searchWeights(l scenarios.Listed) map[string]float64 {
	if l.File != "" {
		return weightsOf(l)
	}
	weights, isKnown := s.searchIndex.Load(l.ID)
	if !isKnown {
		weights = weightsOf(l)
		s.searchIndex.Store(l.ID, weights)
	}
	return weights.(map[string]float64)
}

// bestAspects are those whose ids have most of the terms, since they are all that has to run. Where none fits, all do.
func bestAspects(aspects, terms []string) []string {
	fit := func(aspect string) int {
		return len(slices.DeleteFunc(termsOf(aspect), func(term string) bool { return !slices.Contains(terms, term) }))
	}
	best := 0
	for _, aspect := range aspects {
		best = max(best, fit(aspect))
	}
	return slices.DeleteFunc(slices.Clone(aspects), func(aspect string) bool { return fit(aspect) < best })
}
