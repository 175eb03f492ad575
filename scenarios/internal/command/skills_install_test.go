package command

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/scenarios/internal/skills"
)

func installSkills(t *testing.T, wantCode int, want string, flags ...string) {
	t.Helper()
	code, out, errOut := scenario(t, fakecluster.Setup{}, append([]string{"skills", "install"}, flags...)...)
	if code != wantCode || !strings.Contains(out+errOut, want) {
		t.Fatalf("install %v: exit %d, want %d and %q\n%s%s", flags, code, wantCode, want, out, errOut)
	}
}

func writeSkillFiles(t *testing.T, root string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

var (
	pageLink   = regexp.MustCompile(`\]\(([^)#:\s]+)(?:#[^)\s]*)?\)`)
	skillFront = regexp.MustCompile(`(?m)^name: (.+)\ndescription: (.+)$`)
)

// checkAsAnAgent reads a directory of skills as Codex does: at any depth, and without links to files. Each folder is
// taken alone.
func checkAsAnAgent(t *testing.T, dir string) {
	t.Helper()
	folders, err := os.ReadDir(dir)
	if err != nil || len(folders) != 7 {
		t.Fatalf("%s has %d skills, want 7: %v", dir, len(folders), err)
	}
	characters := 0
	for _, folder := range folders {
		own := os.DirFS(filepath.Join(dir, folder.Name()))
		err := fs.WalkDir(own, ".", func(name string, entry fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(name) != ".md" || entry.Type() == fs.ModeSymlink {
				return err
			}
			text, err := fs.ReadFile(own, name)
			for _, link := range pageLink.FindAllStringSubmatch(string(text), -1) {
				if _, err := fs.Stat(own, filepath.Join(filepath.Dir(name), link[1])); err != nil {
					t.Errorf("%s/%s/%s: the link %s is dead", dir, folder.Name(), name, link[1])
				}
			}
			if front := skillFront.FindStringSubmatch(string(text)); filepath.Base(name) == skills.File {
				characters += len(front[0])
				if name != skills.File || front[1] != folder.Name() || !strings.HasPrefix(front[1], "ister") {
					t.Errorf("%s/%s/%s is loaded as %s", dir, folder.Name(), name, front[1])
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if characters == 0 || characters > 8000 {
		t.Errorf("%s: an agent loads %d characters, want at most 8000", dir, characters)
	}
}

func TestSkillsHoldAllTheyLinkToHoweverTheyAreInstalled(t *testing.T) {
	for _, dir := range []string{"skills", skills.AgentsDir, skills.ClaudeDir} {
		checkAsAnAgent(t, filepath.Join("../../..", dir))
	}
	t.Chdir(t.TempDir())
	installSkills(t, 0, " 0 as they were, 7 skills")
	checkAsAnAgent(t, skills.AgentsDir)
	checkAsAnAgent(t, skills.ClaudeDir)

	index, err := os.ReadFile(skills.AgentsDir + "/ister/references/skills.md")
	if err != nil || strings.Count(string(index), "/RUNBOOK.md)") < 50 || strings.Contains(string(index), "https:") {
		t.Errorf("the index does not lead to the installed runbooks: %v\n%s", err, index)
	}
}

func TestSkillsInstall(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	installSkills(t, 0, " 0 as they were, ", "--to", to)
	for _, script := range []string{
		"ister-broker-scaling/scripts/scale_up.sh",
		"ister/scenarios/broker-scaling/scripts/scale_up.sh", "ister/clients/kcat/roundtrip.sh",
	} {
		if info, err := os.Stat(filepath.Join(to, script)); err != nil || info.Mode()&0o100 == 0 {
			t.Errorf("%s cannot be run: %v", script, err)
		}
	}
	for _, released := range []string{
		"SKILL.md", "scenarios/broker-scaling/SKILL.md", "skills/operate/SKILL.md", "skills/test-application/references/app.py",
	} {
		if _, err := os.Stat(filepath.Join(to, "ister", released)); err != nil {
			t.Errorf("a released path is gone: %v", err)
		}
	}
	installSkills(t, 0, ": 0 files written, ", "--to", to)

	writeSkillFiles(t, to, map[string]string{"ister-operate/SKILL.md": "mine", "file": ""})
	installSkills(t, 2, "different from this binary's: ister-operate/SKILL.md", "--to", to)
	installSkills(t, 0, ": 1 files written, ", "--to", to, "--force")
	installSkills(t, 4, "not a directory", "--to", filepath.Join(to, "file"))
}

func TestSkillsInstallReplacesAnEarlierInstall(t *testing.T) {
	t.Chdir(t.TempDir())
	writeSkillFiles(t, skills.ClaudeDir, map[string]string{"ister/clients/go/SKILL.md": "old", "ister/notes.txt": "mine"})
	installSkills(t, 2, "ister/clients/go/SKILL.md")
	if _, err := os.Stat(skills.AgentsDir); err == nil {
		t.Error("a refused install wrote to its other directory")
	}
	installSkills(t, 0, "7 skills", "--force")
	checkAsAnAgent(t, skills.ClaudeDir)
	if _, err := os.Stat(skills.ClaudeDir + "/ister/notes.txt"); err != nil {
		t.Errorf("the user's own file is gone: %v", err)
	}
}

func TestSkillsInstallCompletesWhatAnotherInstallerCopied(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS("../../../skills")); err != nil {
		t.Fatal(err)
	}
	installSkills(t, 0, "7 skills", "--to", to)
	checkAsAnAgent(t, to)
}

func TestSkillsAreFoundByTheirDirectoryOrFile(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	installSkills(t, 0, "", "--to", to)
	for given, want := range map[string]string{
		"../../..":                         "ister",
		"../../../SKILL.md":                "ister",
		"../../../skills/ister-operate":    "ister-operate",
		to + "/ister/clients/go":           "go",
		to + "/ister/setups/pods/SKILL.md": "pods",
	} {
		if page, err := skills.ReadPage(given); err != nil || page.Name != want || !page.IsSkill() {
			t.Errorf("%s: got %s, want the skill %s: %v", given, page.File, want, err)
		}
	}
}

// istersTree is a small tree that counts as Ister's own, with its generated files.
func istersTree(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	writeSkillFiles(t, root, map[string]string{
		"go.mod":                                 "module example.com/ister\n",
		"skills/ister/SKILL.md":                  skillText("ister", "[all](references/skills.md)"),
		"scenarios/broker-scaling/SKILL.md":      skillText("broker-scaling", "[up](scripts/up.sh)"),
		"scenarios/broker-scaling/scripts/up.sh": "#!/bin/sh\n",
	})
	for _, command := range []string{"gen", "check"} {
		if code, out, errOut := scenario(t, fakecluster.Setup{}, "skills", command, "--root", root); code != 0 {
			t.Fatalf("%s: exit %d, %s%s", command, code, out, errOut)
		}
	}
	return root
}

func skillText(name, body string) string {
	return "---\nname: " + name + "\ndescription: " + strings.Repeat("x", 1000) + "\n---\n" + body + "\n"
}

func TestSkillsCheckFindsWhatWouldNotInstall(t *testing.T) {
	t.Parallel()
	many := map[string]string{}
	for _, letter := range "abcdef" {
		name := "ister-" + string(letter)
		many["skills/"+name+"/SKILL.md"] = skillText(name, "")
	}
	const gone = "[a](https://github.com/ister-mq/ister/blob/main/gone.md)"
	for want, files := range map[string]map[string]string{
		"the name go does not say whose":            {"skills/go/SKILL.md": skillText("go", "")},
		"needs a description, and no name":          {"SKILL.md": skillText("ister", "")},
		"want at most 8000":                         many,
		"the link ../go.mod leaves the skill's":     {"mcp/SKILL.md": skillText("mcp", "[a](../go.mod)")},
		"gone.md leads nowhere":                     {"mcp/SKILL.md": skillText("mcp", gone)},
		"scripts/up.sh:1:1: it differs from":        {"scenarios/broker-scaling/scripts/up.sh": "changed"},
		"ister-broker-scaling/more:1:1: it differs": {"skills/ister-broker-scaling/more": "text"},
	} {
		root := istersTree(t)
		writeSkillFiles(t, root, files)
		code, out, _ := scenario(t, fakecluster.Setup{}, "skills", "check", "--root", root)
		if code != 2 || !strings.Contains(out, want) {
			t.Errorf("exit %d, want %s\n%s", code, want, out)
		}
	}
}

func TestSkillsInstallLeavesACheckoutAlone(t *testing.T) {
	t.Chdir(istersTree(t))
	installSkills(t, 2, "belongs to a checkout", "--force")
}
