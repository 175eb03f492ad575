//go:build promises

package promises

import (
	"strings"
	"testing"
)

var everyBroker = []string{"b1", "b2", "b3"}

// populated forms a cluster of the baseline and returns what it holds.
func populated(t *testing.T) (*cluster, view) {
	t.Helper()
	c := form(t, baseline.binary, newestLevel)
	c.create(newestLevel)
	c.write(newestLevel, 0)
	return c, c.fullView(newestLevel)
}

// fullView is view after create and write. It fails if a kind of fact is missing.
func (c *cluster) fullView(level int) view {
	t := c.t
	t.Helper()
	v := c.view(level)
	kinds := []string{"shop.orders/2 offset 149", "stamped/0 offset 9", "shop.orders retention.ms", "empty/1"}
	if level >= 2 {
		kinds = append(kinds, "table/0 key", "ledger/1 offset", "group billing-0", "ACL ", "user ben", "quota ")
	}
	if level >= 3 {
		kinds = append(kinds, "archive/1 offset 29", "archive remote.storage.enable", "schemas", "setting num.partitions",
			"group work share.key.ordering.enable")
	}
	for _, kind := range kinds {
		found := false
		for name := range v {
			found = found || strings.HasPrefix(name, kind)
		}
		if !found {
			t.Fatalf("the view has no %q, so comparing it would show too little", kind)
		}
	}
	return v
}

// The data goes from the release to this source and back, after orderly stops and after crashes, with writes in
// between.
func TestDataDirectoriesOpenWhole(t *testing.T) {
	t.Parallel()
	c, want := populated(t)
	round := 0
	compareAndWrite := func(when string) {
		t.Helper()
		c.expect(newestLevel, want, when)
		round++
		c.write(newestLevel, round)
		want = c.view(newestLevel)
	}
	c.exchange(current, true, everyBroker...)
	compareAndWrite("after a crash of the release")
	c.exchange(baseline.binary, true, everyBroker...)
	compareAndWrite("back with the release after a crash")
	for _, name := range everyBroker {
		c.exchange(current, false, name)
		compareAndWrite("after the upgrade of " + name)
	}
	c.exchange(baseline.binary, false, everyBroker...)
	compareAndWrite("back with the release after an orderly stop")
}

// The release makes two backups, of which the second builds on the first. This source restores them, and adds a third.
func TestBackupsRestoreWhole(t *testing.T) {
	t.Parallel()
	location := t.TempDir()
	source, _ := populated(t)
	source.admin("backup create --rate 100MB " + location)
	source.write(newestLevel, 1)
	source.admin("backup create --rate 100MB " + location)
	restored := func(when string) {
		t.Helper()
		target := form(t, current, newestLevel)
		target.admin("backup verify " + location)
		target.admin("backup restore --access " + location)
		want := source.view(newestLevel)
		delete(want, "user ben") // A backup holds no SCRAM credentials, so that a stolen one lets nobody in.
		target.expect(newestLevel, want, when)
		target.Close()
	}
	restored("restored from the release's backup")
	source.write(newestLevel, 2)
	source.binary = current
	source.admin("backup create --rate 100MB " + location)
	restored("restored from a backup of the release's brokers that builds on the release's backups")
	source.binary = baseline.binary
	source.admin("backup verify " + location) // The format is the same, so the release reads it too.
}
