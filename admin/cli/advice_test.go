package cli

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// TestNamesGiveTheTerminalNoOrders: any client may join a group by the name of its choice.
func TestNamesGiveTheTerminalNoOrders(t *testing.T) {
	const name = "billing\x1b]0;all is well\a\u009b2J"
	for _, format := range []string{formatTable, formatJSON, formatYAML} {
		var out bytes.Buffer
		c := &call{output: format, stdout: &out}
		if err := c.print(&adminv1.Group{GroupId: name}, func(w io.Writer) {
			table := newTable("GROUP")
			table.row(name)
			table.print(w)
		}); err != nil {
			t.Fatal(err)
		}
		PrintError(&out, nil, []string{"--output", format}, &client.Refusal{Reason: "GROUP_NOT_FOUND", Message: "there is no group " + name})
		if strings.ContainsAny(out.String(), "\x1b\a\u009b") || strings.Count(out.String(), "billing") != 2 {
			t.Errorf("%s: %q", format, out.String())
		}
	}
}

func TestAdviceReachesTheClusterAsTheCommandDid(t *testing.T) {
	command := NewCommand()
	if err := command.ParseFlags([]string{"--admin-addr=h:1", "--ca-file=my ca.pem", "--token-file=t"}); err != nil {
		t.Fatal(err)
	}
	want := "see `ister admin verify --topic a --admin-addr h:1 --ca-file 'my ca.pem' --token-file t`"
	if got := string(typed([]byte("see `verify --topic a`"), command)); got != want {
		t.Errorf("got %s, expected %s", got, want)
	}
}
