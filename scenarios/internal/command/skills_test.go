package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/scenarios/internal/skills"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// Every skill of the repository is well formed, generated blocks and commands
// included.
func TestSkillsOfTheRepository(t *testing.T) {
	t.Parallel()
	tree, err := skills.Read("../../..", NewCommand)
	if err != nil {
		t.Fatal(err)
	}
	problems, err := tree.Check(nil)
	if err != nil || tree.Len() < 5 || tree.CheckWords([]string{"make", "no-such-target"}, false) == "" {
		t.Fatalf("%v; %d skills, or no make targets", err, tree.Len())
	}
	for _, p := range problems {
		t.Error(p)
	}
}

// skillsIn is a source tree with one scenario and its generated skill.
func skillsIn(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	source := strings.NewReplacer("      STEPS\n", "", "GUARD", "1").Replace(small)
	text := "---\nname: small\ndescription: Something small. Use in tests.\n---\n# Small\n\n```bash\nscenario lint small\nister admin topics create /default/$i | wc -l > OUT\n```\n\n"
	for _, name := range []string{"criteria", "steps"} {
		text += skills.BlockBegin(name) + "\n" + skills.BlockEnd(name) + "\n"
	}
	for name, data := range map[string]string{"small/" + spec.File: source, "small/" + skills.File: text, "Makefile": "check: fmt\nfmt:\n"} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, name), []byte(data), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if code, out, errOut := scenario(t, fakecluster.Setup{}, "skills", "gen", "--root", root); code != 0 || out != "small/SKILL.md\n" {
		t.Fatalf("gen: exit %d, %s%s", code, out, errOut)
	}
	if code, out, errOut := scenario(t, fakecluster.Setup{}, "skills", "check", "--root", root); code != 0 || out != "1 skill is fine\n" {
		t.Fatalf("check: exit %d, %s%s", code, out, errOut)
	}
	return root
}

func TestSkillsGenIsStable(t *testing.T) {
	t.Parallel()
	root := skillsIn(t)
	if code, out, _ := scenario(t, fakecluster.Setup{}, "skills", "gen", "--root", root); code != 0 || out != "" {
		t.Errorf("exit %d, wrote %s", code, out)
	}
	text, err := os.ReadFile(filepath.Join(root, "small", skills.File))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"| lost | `== 0` | only |",
		"records were acknowledged (`>= 1`)",
		"| `ister admin topics create /default/small --dispatch-strategy reliable --partitions 1` | `small_topic` |",
		"`small_sent`, `small_stop`, `small_verify` | `acked >= 1`, `acked_missing == 0` |",
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}

func TestSkillsCheckFindsMistakes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, file, old, new, want string }{
		{"another name", skills.File, "name: small", "name: large", `small/SKILL.md:2:1: front matter: name is "large", the directory "small"`},
		{"no description", skills.File, "description: Something small. Use in tests.\n", "", `key "description" is missing`},
		{"long description", skills.File, "Use in tests.", strings.Repeat("x", 1024), "must be text of 1 to 1024 characters"},
		{"another key", skills.File, "name: small", "name: small\nlicence: MIT", `unknown key "licence" (did you mean license?)`},
		{"no front matter", skills.File, "---\nname", "name", "there is no front matter"},
		{"too long", skills.File, "# Small\n", "# Small\n" + strings.Repeat("\n", 150), "want at most 150"},
		{"too many tokens", skills.File, "# Small\n", strings.Repeat("word ", 5000) + "\n", "want fewer than 5000"},
		{"edited by hand", skills.File, "| lost |", "| found |", "want | lost | `== 0` | only | (run: ister scenario skills gen)"},
		{"changed scenario", spec.File, "title: lost", "title: gone", "want | gone |"},
		{"no block", skills.File, "<!-- END steps -->", "", "there is no generated block steps"},
		{"unknown command", skills.File, "scenario lint", "scenario lynt", "there is no command `scenario lynt small`"},
		{"unknown flag", skills.File, "scenario lint", "scenario lint --fromat json", "`scenario lint` has no flag --fromat"},
		{"bad value", skills.File, "scenario lint small", "scenario verify --legal many last", "flag --legal: "},
		{"no value", skills.File, "scenario lint small", "scenario lint --format", "flag --format needs a value"},
		{"too few arguments", skills.File, "scenario lint small", "scenario show", "scenario show takes SCENARIO, got 0"},
		{"no such scenario", skills.File, "scenario lint small", "go run ./cmd/scenario run smal", "there is no scenario smal"},
		{"admin command in a loop", skills.File, "scenario lint small", "for i in 1; do ister admin topics mvoe x; done", "there is no command `admin topics mvoe x`"},
		{"admin command in running text", skills.File, "# Small\n", "# Small\nSee `ister admin brokers lisst`.\n", "there is no command `admin brokers lisst`"},
		{"unknown subcommand of ister", skills.File, "scenario lint small", "ister brokr", "ister has no command brokr"},
		{"unknown target", skills.File, "scenario lint small", "make chek", "the Makefile has no target chek"},
		{"dead link", skills.File, "# Small\n", "# Small\nSee [this](gone.md#a).\n", "small/SKILL.md:6:1: the link gone.md#a leads nowhere"},
		{"no such file", skills.File, "# Small\n", "# Small\nSee `docs/gone.md`.\n", "there is no file docs/gone.md"},
		{"no such step tool", skills.File, "# Small\n", "# Small\nCall `small_topik`.\n", "there is no MCP tool small_topik (did you mean small_topic?)"},
		{"wait for time", skills.File, "# Small\n", "# Small\n## By hand\n```bash\nsleep 5\n```\n", "small/SKILL.md:8:1: it waits for time to pass"},
		{"bad statement", skills.File, "# Small\n", "# Small\n## By hand\n```bash\ntrue # expect: exit x\n```\n", "small/SKILL.md:8:1: expect: exit x is not a status"},
		{"bad need", skills.File, "# Small\n", "# Small\n## By hand\n```bash wants=docker\ntrue\n```\n", `small/SKILL.md:7:1: the block's word "wants=docker" is not known`},
		{"broken scenario", spec.File, "risk: additive", "risk: aditive", "did you mean additive?"},
	} {
		t.Run(c.name, func(t *testing.T) {
			root := skillsIn(t)
			file := filepath.Join(root, "small", c.file)
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(string(text), c.old) {
				t.Fatalf("no %q in %s", c.old, text)
			}
			if err := os.WriteFile(file, []byte(strings.Replace(string(text), c.old, c.new, 1)), 0o644); err != nil {
				t.Fatal(err)
			}
			if code, out, _ := scenario(t, fakecluster.Setup{}, "skills", "check", "--root", root); code != 2 || !strings.Contains(out, c.want) {
				t.Errorf("exit %d, want %s\n%s", code, c.want, out)
			}
		})
	}
}

func TestShellCommands(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"a b # c":         "a b",
		`a "b # c" 'd;e'`: "a b # c d;e",
		"for i in $(seq 12); do x $i > f; done | y": "seq 12/x $OPEN/y",
		"x --id <node id> 2>&1 && y || z &":         "x --id OPEN/y/z",
		`echo "k$((i % 8)):$i"; A=1 b`:              "echo k$OPEN:$OPEN/b",
		"":                                          "",
	} {
		var got []string
		commands, err := skills.ShellCommands(line)
		for _, command := range commands {
			got = append(got, strings.Join(command.Words, " "))
		}
		if err != nil || strings.Join(got, "/") != want {
			t.Errorf("%q: %q (%v), want %q", line, strings.Join(got, "/"), err, want)
		}
	}
}

// Every setup and client has a skill, and the top one's table leads to all.
func TestSkillsCheckWantsOneForEachSetupAndClient(t *testing.T) {
	t.Parallel()
	root := skillsIn(t)
	for name, text := range map[string]string{
		"setups/one/one.go":          "package one\n\nfunc (Setup) Name() string { return \"one\" }\n",
		"setups/none/none.go":        "package none\n",
		"clients/kcat/run.sh":        "",
		"go.mod":                     "module example.com/small-ister\n",
		skills.File:                  "---\nname: small-ister\ndescription: All. Use it.\n---\n" + skills.BlockBegin("skills") + "\n" + skills.BlockEnd("skills") + "\n",
		"scenarios/a/" + skills.File: "---\nname: a\ndescription: Do a thing. Use it.\n---\n",
	} {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	code, out, _ := scenario(t, fakecluster.Setup{}, "skills", "check", "--root", root)
	for _, want := range []string{"setups/one:1:1: there is no SKILL.md in it", "clients/kcat:1:1: there is no SKILL.md in it", ".agents/skills/small:1:1: it should be a link to ../../small (run: ister scenario skills gen)", "SKILL.md:6:1: a generated block is not what it is made from now: want | What | Skill |"} {
		if code != 2 || !strings.Contains(out, want) {
			t.Errorf("exit %d, want %s\n%s", code, want, out)
		}
	}
	if strings.Contains(out, "setups/none") {
		t.Errorf("no setup is wanted to have a skill:\n%s", out)
	}
	if code, out, _ = scenario(t, fakecluster.Setup{}, "skills", "gen", "--root", root); code != 0 || out != "SKILL.md\n.agents/skills/a\n.agents/skills/small\n.agents/skills/small-ister/SKILL.md\n.claude/skills\n" {
		t.Errorf("gen: exit %d, %s", code, out)
	}
	text, err := os.ReadFile(filepath.Join(root, skills.File))
	if want := "| Do a thing | `scenarios/a/SKILL.md` |\n| Something small | `small/SKILL.md` |\n"; err != nil || !strings.Contains(string(text), want) {
		t.Errorf("%v, want %s in\n%s", err, want, text)
	}
}

func TestSkillsLinksThatLeadNowhereAreFound(t *testing.T) {
	t.Parallel()
	root := skillsIn(t)
	top := "---\nname: ister\ndescription: All. Use it.\n---\n" + skills.BlockBegin("skills") + "\n" + skills.BlockEnd("skills") + "\n"
	if err := os.WriteFile(filepath.Join(root, skills.File), []byte(top), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(root, "go.mod"), []byte("module example.com/ister\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if code, _, errOut := scenario(t, fakecluster.Setup{}, "skills", "gen", "--root", root); code != 0 {
		t.Fatalf("gen: exit %d, %s", code, errOut)
	}
	if code, out, _ := scenario(t, fakecluster.Setup{}, "skills", "check", "--root", root); code != 0 {
		t.Fatalf("check: exit %d, %s", code, out)
	}
	for _, link := range []string{skills.AgentsDir + "/small", skills.ClaudeDir} {
		if text, err := os.ReadFile(filepath.Join(root, link, map[bool]string{true: "small", false: ""}[link == skills.ClaudeDir], skills.File)); err != nil || !strings.HasPrefix(string(text), "---\nname: small\n") {
			t.Errorf("%s: %v, %s", link, err, text)
		}
	}
	if err := os.Symlink("../../gone", filepath.Join(root, skills.AgentsDir, "gone")); err != nil {
		t.Fatal(err)
	}
	if code, out, _ := scenario(t, fakecluster.Setup{}, "skills", "check", "--root", root); code != 2 || !strings.Contains(out, ".agents/skills/gone:1:1: there is no such skill (remove it)") {
		t.Errorf("check: exit %d, %s", code, out)
	}
}
