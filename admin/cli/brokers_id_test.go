package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestEveryCommandForOneBrokerTakesThePlainID(t *testing.T) {
	arguments := map[string]string{
		"config set": "num.partitions=2", "config unset": "num.partitions", "log-level": "debug", "brokers profile": "heap",
	}
	t.Chdir(t.TempDir())
	commands := 0
	walk(NewCommand(), func(c *cobra.Command) {
		if idFlag(c) == nil {
			return
		}
		commands++
		path, flag := strings.TrimPrefix(c.CommandPath(), "admin "), "--"+idFlag(c).Name
		if !strings.Contains(c.Use, "ID") || strings.Contains(c.Use+c.Long+c.Example, flag) {
			t.Errorf("%s: its help does not use the plain id", path)
		}
		// The stub has no address for broker 77, so that no command calls another host.
		give := func(id string) (string, int) {
			address := newStub(t).URL
			stdout, stderr, exit := execute(strings.Fields(path + " " + arguments[path] + " " + id + " --admin-addr " + address)...)
			return strings.ReplaceAll(stdout+stderr, strings.TrimPrefix(address, "http://"), ""), exit
		}
		want, wantExit := give(flag + " 77")
		if got, exit := give("77"); got != want || exit != wantExit {
			t.Errorf("%s 77: exit %d: %s\nwith %s: exit %d: %s", path, exit, got, flag, wantExit, want)
		}
		for _, wrong := range []string{"0", "77 78", "77 " + flag + " 78", "99999999999"} {
			if got, exit := give(wrong); exit != ExitUsage {
				t.Errorf("%s %s: exit %d: %s", path, wrong, exit, got)
			}
		}
	})
	if commands < 24 {
		t.Errorf("found only %d commands", commands)
	}
}
