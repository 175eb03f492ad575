package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/admin/cli"
)

// writerFunc acts when a command prints.
type writerFunc func([]byte)

func (f writerFunc) Write(b []byte) (int, error) {
	f(b)
	return len(b), nil
}

// The Kafka client tries a refused login again for ever, and tells no poll of it.
func TestAConsumerEndsWithItsLogin(t *testing.T) {
	t.Setenv("ISTER_ADMIN_ENDPOINT", startBroker(t))
	t.Setenv("ISTER_CONTEXT_FILE", filepath.Join(t.TempDir(), "contexts.yaml"))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	run := func(command string, out io.Writer) (int, string) {
		var errOut bytes.Buffer
		root := newCommand()
		root.SetIn(strings.NewReader("one\n"))
		return cli.Execute(ctx, root, strings.Fields(command), out, &errOut), errOut.String()
	}
	must := func(command string) []byte {
		var out bytes.Buffer
		if status, said := run(command, &out); status != 0 {
			t.Fatalf("%s: %s", command, said)
		}
		return out.Bytes()
	}
	must("admin topics create orders")
	must("produce orders")
	as := map[string]string{}
	for user, role := range map[string]string{"root": "admin", "anna": "reader"} {
		must("admin users create " + user + " --role " + role)
		file := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(file, must("admin tokens create --user "+user), 0o600); err != nil {
			t.Fatal(err)
		}
		as[user] = " --token-file " + file
	}
	must("admin access enable" + as["root"])
	status, said := run("consume orders"+as["anna"], writerFunc(func([]byte) {
		must("admin users delete anna" + as["root"])
	}))
	if status != cli.ExitDenied || ctx.Err() != nil {
		t.Errorf("got status %d and %q; the wait: %v", status, said, ctx.Err())
	}
}
