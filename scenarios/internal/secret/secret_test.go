package secret

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"html"
	"math/rand/v2"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// draw returns a secret whose three words are parted by characters that formats escape. Each word begins with Zq.
func draw(random *rand.Rand) string {
	marks := []rune(` "'\&<>%+/@:=#$é😀` + "`\t")
	secret := ""
	for range 3 {
		secret += fmt.Sprintf("Zq%d%c", random.IntN(1000), marks[random.IntN(len(marks))])
	}
	return secret + "x"
}

func shellQuoted(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }

func escapings(t *testing.T) []func(string) string {
	return []func(string) string{
		func(text string) string { return text },
		html.EscapeString, url.QueryEscape, url.PathEscape, strconv.Quote, strconv.QuoteToASCII, shellQuoted,
		func(text string) string { return strings.ReplaceAll(text, "'", "''") }, // YAML
		func(text string) string {
			encoded, err := json.Marshal(text)
			if err != nil {
				t.Fatal(err)
			}
			return string(encoded)
		},
		func(text string) string {
			var encoded strings.Builder
			if err := xml.EscapeText(&encoded, []byte(text)); err != nil {
				t.Fatal(err)
			}
			return encoded.String()
		},
	}
}

func TestEverySpellingIsHidden(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		secret := draw(random)
		s := New([]string{"DB_PASSWORD=" + secret})
		for _, inner := range escapings(t) {
			for _, outer := range escapings(t) {
				text := outer("said " + inner(secret) + " end")
				if clean := s.Text(text); strings.Contains(clean, "Zq") || !strings.Contains(clean, "end") {
					t.Fatalf("%q in %s becomes %s", secret, text, clean)
				}
			}
		}
	}
}

func TestSecretsAreFoundWhereverTheyAreGiven(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	file := filepath.Join(t.TempDir(), "client")
	for range 100 {
		secret := draw(random)
		if err := os.WriteFile(file, []byte("sasl.password = "+secret+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		address := "postgres://" + url.UserPassword("app", secret).String() + "@db/shop"
		for _, given := range []any{
			[]string{"--env", "DB_PASSWORD=" + secret}, []string{"--env=API_KEY=" + secret}, []any{"A_TOKEN=" + secret},
			[]string{"sh", "-c", "app --token " + shellQuoted(secret) + " -v"}, []string{"--command-config", file},
			"PGPASSWORD=" + shellQuoted(secret) + " psql", "curl -u " + shellQuoted("app:"+secret),
			"ister scenario run --param " + shellQuoted("during=tool --password "+shellQuoted(secret)),
			map[string]any{"env": map[string]any{"CLIENT_SECRET": secret}}, map[string]string{"url": address},
			map[string][]string{"env": {"DB_PASS=" + secret}},
		} {
			s := New(nil)
			s.Learn(given)
			if clean := s.Text("said " + secret); clean != "said "+Hidden {
				t.Fatalf("after %q, got %s", given, clean)
			}
		}
	}
}

func TestOrdinarySecretsGarbleNothing(t *testing.T) {
	s := New([]string{
		"A_PASSWORD=pass", "B_PASSWORD=postgres", "C_TOKEN=12345678", "D_SECRET=scenario", "E_TOKEN=failures",
	})
	s.Spare("runs/scenario")
	const given = `{"verdict":"pass","failures":12345678,"dir":"runs/scenario","url":"postgres://app:postgres@db",` +
		`"command":["x","--password","pass","passed"],"env":{"PASSWORD":"pass"},"said":"my_password=pass, passes"}`
	const want = `{"verdict":"pass","failures":12345678,"dir":"runs/scenario","url":"postgres://app:*****@db",` +
		`"command":["x","--password","*****","passed"],"env":{"PASSWORD":"*****"},"said":"my_password=*****, passes"}`
	if got := string(s.JSON([]byte(given))); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestShellLineGetsItsSecretBack(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("this needs sh")
	}
	random := rand.New(rand.NewPCG(5, 6))
	for range 30 {
		secret := draw(random)
		line := "printf %s " + shellQuoted("DB_PASSWORD="+secret)
		s := New(nil)
		s.Learn(line)
		clean := s.Shell(line)
		sh := exec.Command("sh", "-c", clean)
		sh.Env = []string{"ISTER_SECRET_1=" + secret}
		out, err := sh.CombinedOutput()
		if err != nil || string(out) != "DB_PASSWORD="+secret || strings.Contains(clean, "Zq") {
			t.Fatalf("%s becomes %s, which gives %s, %v", line, clean, out, err)
		}
	}
}
