package apptest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// saved writes a recording and reads it back, also as text.
func saved(t *testing.T, r Recording, environ ...string) (*Recording, string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), RecordingFile)
	r.Violations, r.Faults = []string{"lost"}, []string{}
	if err := r.Save(file, environ); err != nil {
		t.Fatal(err)
	}
	content, _ := os.ReadFile(file) // LoadRecording tells if it cannot be read.
	back, err := LoadRecording(file)
	if err != nil {
		t.Fatalf("%v:\n%s", err, content)
	}
	return back, string(content)
}

var oddTexts = []string{
	"", " a ", "010", "true", "null", "~", "a: b # c", "- a", "${HOME}", "{{copy}}", `it's "so"`, "\n a\n\n", "a\r\nb\r\n",
	"\ta\n", "x\x1b\u2028\uFEFF😀\\", "\uFEFFa,b\n1,2\n", "<<", "*a", "a \nb", "{{env:HOME}}",
}

func TestARecordingKeepsTheUsersText(t *testing.T) {
	back, content := saved(t, Recording{Command: oddTexts})
	if !slices.Equal(back.Command, oddTexts) || back.Secrets != nil {
		t.Errorf("got %q:\n%s", back.Command, content)
	}
}

func TestARecordedFileComesBackOrIsChecked(t *testing.T) {
	large, plain := strings.Repeat("x", embeddedBytesMax+1), "{\"id\":1}\n{\"id\":2}\n"
	for _, content := range append([]string{plain, large, "\xff\xfea\x00"}, oddTexts...) {
		for flag, prefix := range map[string]string{"sample": "", "sample-for": "payments="} {
			file := filepath.Join(t.TempDir(), "orders.csv")
			write := func(content string) {
				if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write(content)
			r, _ := saved(t, Recording{Flags: []string{"--" + flag + "=" + prefix + file}})
			for _, isChanged := range []bool{false, true} {
				if isChanged {
					write("other")
				}
				value, err := r.Restore(flag, prefix+file, t.TempDir())
				got, _ := os.ReadFile(strings.TrimPrefix(value, prefix)) // It is compared below.
				isRestored := err == nil && string(got) == content && strings.HasSuffix(value, ".csv")
				isRefused := isChanged && content != plain && err != nil && strings.Contains(err.Error(), "has changed")
				if !isRestored && !isRefused {
					t.Errorf("%.20q, changed %t: got %.20q, %v", content, isChanged, got, err)
				}
			}
		}
	}
}

func TestARecordingHasNoSecret(t *testing.T) {
	const secret = "s3cr3t-Zq9"
	inherited := []string{"PATH=/bin", "DB_PASSWORD=" + secret, "API_TOKEN=go"}
	for _, form := range []string{
		"--password|@", "-token|@", "--sasl-password=@", "--env=API_KEY=@", "--env=DB_PASS=@", "-Dssl.key.password=@",
		"postgres://app:@@db/shop", "--schema-registry=https://key:@@registry", "host=db password=@ user=app",
		"jdbc:postgresql://db/shop?password=@&ssl=true", `{"client_secret": "@"}`, "PGPASSWORD=@ psql -c x",
		`--env=X=Module required password="@";`, "app --token @ -v", "curl -H 'Authorization: Bearer @'",
	} {
		for _, environ := range [][]string{nil, inherited} {
			given := strings.Split(strings.Replace(form, "@", secret, 1), "|")
			if environ != nil {
				given = append(given, "-x"+secret, "go")
			}
			if _, content := saved(t, Recording{Flags: given}, environ...); strings.Contains(content, secret) {
				t.Errorf("%s among the flags alone:\n%s", form, content)
			}
			r, content := saved(t, Recording{Command: given, Flags: given}, environ...)
			if strings.Contains(content, secret) || len(r.Secrets) != 1 {
				t.Errorf("%s:\n%s", form, content)
				continue
			}
			var back []string
			for _, word := range r.Command {
				word, _ = r.Resolve(word, func(string) (string, bool) { return secret, true }) // It is compared below.
				back = append(back, word)
			}
			_, err := r.Resolve(strings.Join(r.Command, " "), func(string) (string, bool) { return "", false })
			if !slices.Equal(back, given) || err == nil || !strings.Contains(err.Error(), r.Secrets[0]) {
				t.Errorf("%s comes back as %q, and without its variable gives %v", form, back, err)
			}
		}
	}
	harmless := []string{
		"--token-file", "t", "--env=PASSWORD={{sasl_password}}", "app --password=$PW", "--key=id",
		"http://host:8081/a@b", "--password", "{{sasl_password}}", "--bypass=1",
	}
	if r, content := saved(t, Recording{Command: harmless}, inherited...); !slices.Equal(r.Command, harmless) {
		t.Errorf("what is no secret is hidden:\n%s", content)
	}
}
