package metadata

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// A type that is not registered works on the controller, and fails only when it is sent or written.
func TestEveryCommandAndRecordIsRegistered(t *testing.T) {
	registered := map[string]bool{}
	for typ := range commands.byType {
		registered[typ.Name()+".decide"] = true
	}
	for typ := range records.byType {
		registered[typ.Name()+".apply"] = true
	}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	method := regexp.MustCompile(`(?m)^func \(\w* ?\*(\w+)\) (decide|apply)\(\w* ?\*(?:Image|draft)`)
	found := 0
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range method.FindAllStringSubmatch(string(source), -1) {
			found++
			if !registered[m[1]+"."+m[2]] {
				t.Errorf("%s: %s is not registered in the file's init", file, m[1])
			}
		}
	}
	if found != len(registered) {
		t.Errorf("%d types are registered, and %d were found in the source", len(registered), found)
	}
}
