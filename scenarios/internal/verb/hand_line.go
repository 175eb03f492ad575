package verb

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// shellLine is the command of hand.run, split into its simple commands. This is no shell: what it does not understand
// counts as a program that may do anything.
type shellLine []string

var (
	shellName      = regexp.MustCompile(`(^|/)(ba|da|z)?sh$`)
	shellSeparator = regexp.MustCompile("[;&|\n`(]")
	discardsOutput = regexp.MustCompile(`[12&]?> *(&[12]|/dev/null)`)
	// Neither `ister admin` nor `ister mcp` ends a broker, except by removing it.
	isterCall = regexp.MustCompile(`^['"]?([^\s$]*[/\\])?ister(\.exe)?['"]? +(admin|mcp|health) `)
	idleCall  = regexp.MustCompile(`^(:|true|false|exit|set|echo|printf|date|sleep|grep|jq|head|wc)( [^>]*)?$`)
)

func readShellLine(command string) (line shellLine) {
	words, err := shellword.Split(command)
	if err == nil && len(words) == 3 && shellName.MatchString(words[0]) && strings.HasPrefix(words[1], "-") {
		return readShellLine(words[2])
	}
	for _, call := range shellSeparator.Split(discardsOutput.ReplaceAllString(command, ""), -1) {
		if call = strings.TrimSpace(call); call != "" {
			line = append(line, call)
		}
	}
	return line
}

// isTransparent reports that the line does nothing to the cluster but what its calls of ister say. One that is empty or
// only sleeps is not transparent, since it gives a person the time to act.
func (l shellLine) isTransparent() bool {
	isterCalls := xslices.Count(l, isterCall.MatchString)
	isForPerson := len(l) == 0 || isterCalls == 0 && l.mentions("sleep")
	return !isForPerson && isterCalls+xslices.Count(l, idleCall.MatchString) == len(l)
}

func (l shellLine) mentions(text string) bool { return strings.Contains(strings.Join(l, "\n"), text) }

// onlyLooks are the words that make a question of a request.
var onlyLooks = []string{"--dry-run", "preflight", "plan", "status"}

// asksFor reports that one of its commands has a word that requests a change, and names the change's subject.
func (l shellLine) asksFor(c change) bool {
	return slices.ContainsFunc(l, func(call string) bool {
		words := strings.FieldsFunc(call, func(r rune) bool { return strings.ContainsRune(" \t=,'\"", r) })
		hasAny := func(wanted []string) bool {
			return slices.ContainsFunc(wanted, func(word string) bool { return slices.Contains(words, word) })
		}
		return hasAny(c.requests) && (c.subjects == nil || hasAny(c.subjects)) && !hasAny(onlyLooks)
	})
}
