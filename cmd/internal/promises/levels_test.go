//go:build promises

package promises

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
)

// keepsOffsets lets the groups of a fixture outlive its age.
var keepsOffsets = []string{"--offsets-retention", "876000h"}

// This source opens the directories of each level, first with all brokers, and then with one that comes only later.
func TestDirectoriesOfEveryLevelOpenWhole(t *testing.T) {
	eachLevel(t, func(t *testing.T, level int) {
		for _, brokers := range []int{3, 2} {
			dir, want := unpack(t, level)
			c := startFixture(t, dir, current, level, brokers, keepsOffsets...)
			upgrade := must(c.Admin.Cluster.GetUpgrade(t.Context(), &adminv1.GetUpgradeRequest{}))(t)
			if upgrade.GetLevel() != newestLevel {
				t.Fatalf("%d brokers serve at level %d", brokers, upgrade.GetLevel())
			}
			c.endPending(level)
			c.expect(level, want, fmt.Sprintf("on %d brokers", brokers))
			c.write(level, 2)
			want = c.view(level)
			if brokers == 2 {
				must(c.Setup.Add(t.Context()))(t) // It finds its directory, and so is the member that it was.
				c.eventually("every replica is in sync", c.inSync)
				c.admin("verify")
			} else {
				c.exchange(current, true, everyBroker...)
			}
			c.expect(level, want, "after further writes, and a restart")
			if level >= 3 {
				c.eventually("the remote store describes the tiered topic", func(context.Context) error {
					if found, _ := filepath.Glob(filepath.Join(dir, "store", "catalog", "*", "*")); len(found) == 0 {
						return errors.New("it has no catalog")
					}
					return nil
				})
			}
			c.Close()
		}
	})
}

// endPending takes over from the producer whose transaction is open, and checks that this aborts it. Then it deletes
// the topic, which no view has.
func (c *cluster) endPending(level int) {
	t := c.t
	t.Helper()
	if level < 2 {
		return
	}
	c.transact("committed afterwards", true)
	reader := c.client(kgo.ConsumeTopics("pending"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer reader.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var got []string
	for !slices.Contains(got, "committed afterwards") && ctx.Err() == nil {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if want := []string{"committed before", "committed afterwards"}; !slices.Equal(got, want) {
		t.Fatalf("the transactions have left %q, expected %q", got, want)
	}
	c.admin("topics delete /default/pending")
}

func TestBackupsOfEveryLevelRestoreWhole(t *testing.T) {
	eachLevel(t, func(t *testing.T, level int) {
		if level < 2 {
			t.Skip("its release made no backups")
		}
		dir, want := unpack(t, level)
		c := form(t, current, level)
		c.admin("backup verify " + filepath.Join(dir, "backups"))
		c.admin("backup restore --access " + filepath.Join(dir, "backups"))
		delete(want, "user ben") // A backup holds no SCRAM credentials.
		c.expect(level, want, "after the restore")
	})
}

func TestRunsOfEveryLevelAreReadAndJudged(t *testing.T) {
	eachLevel(t, func(t *testing.T, level int) {
		dir, _ := unpack(t, level)
		says := map[string]string{"runs": "core-messaging", "report old": "log end offset", "verify old": ""}
		for line, want := range says {
			got := must(output(dir, current, strings.Fields("scenario "+line)...))(t)
			if !strings.Contains(got, want) {
				t.Errorf("scenario %s does not say %q:\n%s", line, want, got)
			}
		}
	})
}
