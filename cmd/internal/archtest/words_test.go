package archtest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/testkit/sourcetree"
)

// banned maps words that would give a thing a second name to the one it has.
// They are matched as whole words and as parts of identifiers.
var banned = map[string]string{
	"master": "controller or leader", "slave": "follower", "nonvoter": "learner",
	"shard": "partition", "whitelist": "allow list", "blacklist": "deny list",
}

// foreign are names that belong to a library or a protocol and are quoted as
// they are.
var foreign = regexp.MustCompile(`AddNonvoter|raft\.Nonvoter|NonVoter|Nonvoter|RegisterObserver|NewObserver|raft\.Observer|DeregisterObserver|prometheus\.Observer|attrs\.MasterIndex|kadm\.ShardErrors|(?i)sharded lock`)

// A shard is one part of a suite or of the faults of `ister test`, as in other test runners, and never a part of a
// topic. The word may stand in the files of those commands, and elsewhere as their flag or input.
var (
	shardFiles = regexp.MustCompile(
		`^scenarios/internal/(app/|apptest/|command/(apptest|running|suite_plan)|verb/app)|^docs/operate/test`)
	shardFlag = regexp.MustCompile("--shard\\b|`shard`")
)

func TestVocabulary(t *testing.T) {
	for name, text := range sourcetree.Read(t, "*.go", "*.md", "*.yaml", "*.proto") {
		if strings.HasPrefix(name, "cmd/internal/archtest/") || strings.HasSuffix(name, ".pb.go") {
			continue
		}
		for i, line := range strings.Split(text, "\n") {
			if !hasBannedWord(line) { // The expressions below are slow.
				continue
			}
			low := strings.ToLower(foreign.ReplaceAllString(line, ""))
			low = shardFlag.ReplaceAllString(low, "")
			for word, use := range banned {
				if strings.Contains(low, word) && (word != "shard" || !shardFiles.MatchString(name)) {
					t.Errorf("%s:%d: %q: the word is %s", name, i+1, word, use)
				}
			}
		}
	}
}

func hasBannedWord(line string) bool {
	line = strings.ToLower(line)
	for word := range banned {
		if strings.Contains(line, word) {
			return true
		}
	}
	return false
}
