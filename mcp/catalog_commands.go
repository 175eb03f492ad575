package mcp

import (
	"regexp"
	"strings"
)

// commandsWithoutTool are the commands of `ister` that have no tools, with the words that ask for each. A search
// by words nearly always finds some tool, so an agent would go on looking for one.
var commandsWithoutTool = []struct {
	command string
	words   *regexp.Regexp
}{
	{"admin users", regexp.MustCompile(`\b(?:users?|passwords?|scram|accounts?)\b`)},
	{"admin acls", regexp.MustCompile(`\b(?:acls?|permissions?|grant|revoke|authori[sz]\w+)\b`)},
	{"admin quotas", regexp.MustCompile(`\b(?:quotas?|rate.limit\w*|` +
		`(?:throttle|limit) (?:\w+ ){0,2}(?:client|producer|consumer|tenant)s?)\b`)},
	{"admin backup", regexp.MustCompile(`\b(?:back ?ups?|restore)\b`)},
	{"admin transactions", regexp.MustCompile(`\btransactions?\b`)},
	{"admin config", regexp.MustCompile(`\b(?:broker|cluster)s? (?:config|setting)|` +
		`\b(?:config|setting)\w* (?:of|on) (?:a |the |my )?(?:broker|cluster)`)},
	{"admin log-level", regexp.MustCompile(`\blog.levels?\b`)},
	{"admin audit", regexp.MustCompile(`\baudit\b`)},
	{tombstoneCommand, regexp.MustCompile(`\b(?:tombstones?|(?:erase|delete|remove) (?:a |the |one )?key)\b`)},
}

// A tombstone deletes, which records_write does not do.
const (
	tombstoneCommand = "produce TOPIC --key KEY --tombstone"
	tombstoneAdvice  = "no tool writes a tombstone; pipe an empty line into `ister " + tombstoneCommand + "`"
)

// commandsAbout continues the summary of tools_find with the commands for what no tool does.
func commandsAbout(about string) string {
	var commands []string
	for _, c := range commandsWithoutTool {
		if c.words.MatchString(strings.ToLower(about)) {
			commands = append(commands, "`ister "+c.command+"`")
		}
	}
	if len(commands) == 0 {
		return ""
	}
	return ". No tool does the work of " + strings.Join(commands, ", ") + byPerson
}
