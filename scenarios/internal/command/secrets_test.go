//go:build unix

package command

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

// plantedWord begins each word of a planted secret. No escaping changes it, so it finds a secret in every spelling.
const plantedWord = "Planted"

const leakingScenario = `apiVersion: scenario/v1
id: leaking
title: A command prints its secrets
params:
  during: {type: string, default: "true", doc: the command}
steps:
  - hand.run: {command: %q, watch: 0s}
  - hand.run: {command: "${params.during}", watch: 0s}
`

// readPacked reads a file, and unpacks it if it is gzipped.
func readPacked(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if err != nil || !strings.HasSuffix(path, ".gz") {
		return content, err
	}
	packed, err := gzip.NewReader(bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(packed)
}

func TestNoFileOfARunHasASecret(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	draw := func() string {
		const marks = ` "'\&<>%+/@=#`
		secret := plantedWord
		for range 4 {
			secret += fmt.Sprintf("%c%s%d", marks[random.IntN(len(marks))], plantedWord, random.IntN(1000))
		}
		return secret
	}
	found := regexp.MustCompile(".{0,60}" + plantedWord + ".{0,60}")
	// One run passes and one fails, and --count makes a suite.
	for ending, flags := range map[string][]string{"true": nil, "false": {"--count", "2"}} {
		dir := t.TempDir()
		runs, file := filepath.Join(dir, "runs"), filepath.Join(dir, "leaking.yaml")
		client := filepath.Join(dir, "client.properties")
		t.Setenv("SHOP_TOKEN", draw())
		inFile := "echo --api-key " + shellword.Quote(draw())
		for path, content := range map[string]string{
			file: fmt.Sprintf(leakingScenario, inFile), client: "sasl.password=" + draw() + "\n",
		} {
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		address := "postgres://" + url.UserPassword("app", draw()).String() + "@db/shop"
		during := fmt.Sprintf(
			`cat %s; DB_PASSWORD=%s printenv DB_PASSWORD SHOP_TOKEN; printf '%%s\n' %s --password %s; %s`,
			client, shellword.Quote(draw()), shellword.Quote(address), shellword.Quote(draw()), ending)
		args := append([]string{"run", file, "--runs-dir", runs, "-p", "during=" + during}, flags...)
		_, out, errOut := scenario(t, fakecluster.Setup{}, args...)
		if leak := found.FindString(out + errOut); leak != "" {
			t.Errorf("the command prints %s", leak)
		}
		scrubbed := map[string]bool{}
		err := filepath.WalkDir(runs, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() {
				return err
			}
			content, err := readPacked(path)
			if leak := found.Find(content); leak != nil {
				t.Errorf("%s has %s", path, leak)
			}
			scrubbed[filepath.Ext(path)] = scrubbed[filepath.Ext(path)] || bytes.Contains(content, []byte("*****"))
			return err
		})
		if err != nil {
			t.Fatal(err, errOut)
		}
		for _, kind := range []string{".json", ".ndjson", ".gz", ".html", ".log", ".yaml"} {
			if !scrubbed[kind] {
				t.Errorf("no secret has reached a %s file, so the test shows nothing of them\n%s%s", kind, out, errOut)
			}
		}
	}
}
