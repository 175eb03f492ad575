package main

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const (
	wheelFolder  = "python"
	pytestSource = "clients/pytest/src/pytest_ister/"
)

// pytest is not a requirement, so that uvx and pipx install only the command.
const wheelMetadata = `Metadata-Version: 2.4
Name: ister
Version: %s
Summary: ` + summary + `
Project-URL: Homepage, ` + homepage + `
License-Expression: %s
License-File: LICENSE
License-File: ` + noticesName + `
Classifier: Framework :: Pytest
Requires-Python: >=3.11
Provides-Extra: pytest
Requires-Dist: pytest>=7; extra == "pytest"
Description-Content-Type: text/markdown

%s`

const wheelEntryPoints = `[console_scripts]
scenario = ister_scenario:main

[pytest11]
ister = pytest_ister.autoload
`

// writeWheel has the binary as a script: installers put it on the PATH as it is, so no Python runs in front of it.
func (r *release) writeWheel(b binary) error {
	version := pythonVersion(r.version)
	name := "ister-" + version
	info := name + ".dist-info/"
	modules, _ := filepath.Glob(pytestSource + "*.py") // The pattern is valid.
	entries, err := sourceFiles("pytest_ister/", append(modules, pytestSource+"py.typed")...)
	if err != nil {
		return err
	}
	launcher, err := sourceFiles("", "packaging/ister_scenario.py")
	if err != nil {
		return err
	}
	licenses, err := b.legalFiles(info + "licenses/")
	if err != nil {
		return err
	}
	description, err := os.ReadFile(readme)
	if err != nil {
		return err
	}
	wheel := "Wheel-Version: 1.0\nGenerator: ister\nRoot-Is-Purelib: false\n"
	for tag := range strings.SplitSeq(b.wheelTags, ".") {
		wheel += "Tag: py3-none-" + tag + "\n"
	}
	entries = append(entries, launcher[0], entry{name + ".data/scripts/" + b.program(), executable, b.content})
	entries = append(entries, licenses...)
	entries = append(entries,
		entry{info + "METADATA", plain, fmt.Appendf(nil, wheelMetadata, version, b.licenseExpression(), description)},
		entry{info + "WHEEL", plain, []byte(wheel)},
		entry{info + "entry_points.txt", plain, []byte(wheelEntryPoints)},
	)
	entries = append(entries, wheelRecord(info+"RECORD", entries))
	return r.writeZip(fmt.Sprintf("%s/%s-py3-none-%s.whl", wheelFolder, name, b.wheelTags), entries)
}

// wheelRecord lists each entry with its hash and size, and itself without them.
func wheelRecord(name string, entries []entry) entry {
	var lines []byte
	for _, e := range entries {
		sum := sha256.Sum256(e.content)
		lines = fmt.Appendf(lines, "%s,sha256=%s,%d\n", e.name, base64.RawURLEncoding.EncodeToString(sum[:]), len(e.content))
	}
	return entry{name, plain, fmt.Appendf(lines, "%s,,\n", name)}
}
