//go:build unix

package objectstore

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const processKeys = `{"Version": 1, "AccessKeyId": "process", "SecretAccessKey": "topsecret"`

// keysProgram prints the variable OUTPUT, and adds a line with its arguments to the file CALLS.
func keysProgram(t *testing.T, name string) string {
	const script = `#!/bin/sh
{ for word; do printf '<%s>' "$word"; done; echo; } >>"$CALLS"
[ "$1" != fail ] || { echo log in first >&2; exit 1; }
echo "$OUTPUT"
`
	path := filepath.Join(t.TempDir(), name)
	mustWork(t, os.WriteFile(path, []byte(script), 0o700))
	return path
}

// putByProcess uploads with a profile that has this command, which takes two requests. It returns the command's calls.
func (b *lockedBucket) putByProcess(t *testing.T, command, output string) (string, error) {
	t.Helper()
	config := tempFile(t, "[profile 'my lab']\ncredential_process = "+command+"\n")
	log := tempFile(t, "")
	setAWS(t, variables{"AWS_CONFIG_FILE": config, "AWS_PROFILE": "my lab", "OUTPUT": output, "CALLS": log})
	signed, putErr := b.put(t, "s3://backups?endpoint=http://HOST", 1)
	if putErr == nil && !strings.Contains(signed[len(signed)-1], "=process/") {
		t.Errorf("%s: signed with %q", command, signed)
	}
	calls, err := os.ReadFile(log)
	mustWork(t, err)
	return string(calls), putErr
}

func TestCredentialProcessTakesEverySpellingOfACommand(t *testing.T) {
	service := newLockedBucket(t, (*httptest.Server).Start)
	plain, spaced := keysProgram(t, "keys"), keysProgram(t, "my keys")
	escaped := strings.ReplaceAll(spaced, " ", `\ `)
	commands := map[string]string{`"` + plain + ` a b"`: "<a><b>"}
	for _, program := range []string{plain, `"` + spaced + `"`, "'" + spaced + "'", escaped} {
		for arguments, want := range map[string]string{
			"":                          "",
			"a \t b # comment":          "<a><b>",
			`"a b" --c='d "e"' ""`:      `<a b><--c=d "e"><>`,
			`"a; b #c" d#e`:             "<a; b #c><d#e>",
			`"a\\b\"" $HOME ?a&b %(c)s`: `<a\b"><$HOME><?a&b><%(c)s>`,
		} {
			commands[program+" "+arguments] = want
		}
	}
	for command, want := range commands {
		if calls, err := service.putByProcess(t, command, processKeys+"}"); err != nil || calls != want+"\n" {
			t.Errorf("%s: got the calls %q, %v, expected one with %s", command, calls, err, want)
		}
	}
}

func TestCredentialProcessRunsAgainOnlyAtExpiry(t *testing.T) {
	service, program := newLockedBucket(t, (*httptest.Server).Start), keysProgram(t, "keys")
	for year, runsAgain := range map[string]bool{"2001": true, "2200": false} {
		calls, err := service.putByProcess(t, program, processKeys+`, "Expiration": "`+year+`-01-01T00:00:00+00:00"}`)
		if n := strings.Count(calls, "\n"); err != nil || (n > 1) != runsAgain {
			t.Errorf("expiry in %s: %d calls, %v", year, n, err)
		}
	}
}

func TestCredentialProcessThatFailsSaysWhy(t *testing.T) {
	service, program := newLockedBucket(t, (*httptest.Server).Start), keysProgram(t, "keys")
	for _, c := range []struct{ arguments, output, says string }{
		{"fail topsecret", "", "log in first"},
		{"'topsecret", "", "open quote"},
		{"", processKeys, "expected JSON"},
		{"", "{}", "AccessKeyId"},
		{"", processKeys + `, "Version": 2}`, "Version 1"},
	} {
		_, err := service.putByProcess(t, program+" "+c.arguments, c.output)
		expectFailure(t, err, Denied, c.says)
		if err != nil && strings.Contains(err.Error(), "topsecret") {
			t.Errorf("the error has the secret: %v", err)
		}
	}
}
