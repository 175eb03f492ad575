package runfile

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// Compared chooses the topics that a proof compares before and after: names, in which * stands for any text. The
// offsets that groups have committed in them are compared too, but for groups that an entry after ExceptGroup names.
type Compared []string

const (
	// ExceptGroup begins an entry of Compared that is a pattern for group ids. No topic has a colon in its name.
	ExceptGroup = "except-group:"
	// SinceFlag gives `ister prove` the directory of an earlier proof, from whose last look it goes on.
	SinceFlag = "since"
)

// HasGroup reports whether the offsets of a group are compared.
func (c Compared) HasGroup(id string) bool {
	withoutSlash := strings.NewReplacer("/", ",").Replace // For path.Match, * does not stand for a slash.
	return !slices.ContainsFunc(c, func(entry string) bool {
		pattern, isOfGroup := strings.CutPrefix(entry, ExceptGroup)
		isMatch, _ := path.Match(withoutSlash(pattern), withoutSlash(id))
		return isOfGroup && isMatch
	})
}

// WithoutGroup is the entry that leaves out the group with this id. A character that would need quoting becomes a ?.
func WithoutGroup(id string) string {
	return ExceptGroup + strings.Map(func(r rune) rune {
		if r <= ' ' || r > '~' || strings.ContainsRune(`,*[\$`, r) {
			return '?'
		}
		return r
	}, id)
}

// ParseCompared reads the value of --compare.
func ParseCompared(list string) Compared {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}

// Has reports whether a topic is compared. An internal one, as the cluster or a leading __ marks it, has to be named in
// full. A malformed pattern matches nothing.
func (c Compared) Has(topic string, isInternal bool) bool {
	if isInternal || strings.HasPrefix(topic, "__") {
		return slices.Contains(c, topic)
	}
	return slices.ContainsFunc(c, func(pattern string) bool {
		isMatch, _ := path.Match(pattern, topic)
		return isMatch
	})
}

// Check fails for a pattern that matches none of a cluster's topics. Only * may.
func (c Compared) Check(topics []string) error {
	patterns := slices.DeleteFunc(slices.Clone(c), func(entry string) bool { return strings.HasPrefix(entry, ExceptGroup) })
	if len(patterns) == 0 && len(c) > 0 {
		return fmt.Errorf("got only %q to compare, expected topics too, as in *,%s", c[0], c[0])
	}
	for _, pattern := range patterns {
		isMatch := func(topic string) bool { return Compared{pattern}.Has(topic, false) }
		if pattern != "*" && !slices.ContainsFunc(topics, isMatch) {
			return fmt.Errorf("the cluster shows this login no topic %q to compare", pattern)
		}
	}
	return nil
}
