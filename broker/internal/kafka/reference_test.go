package kafka

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const referencePage = "../../../docs/reference/kafka-apis.md"

// The reference of APIs has what is registered. Its last column is written by hand, and this keeps it:
// go test ./broker/internal/kafka -run Reference -rewrite
func TestGeneratedAPIReference(t *testing.T) {
	page, err := os.ReadFile(referencePage)
	if err != nil {
		t.Fatal(err)
	}
	const rule = "|---|---|---|---|---|\n"
	head, rows, _ := strings.Cut(string(page), rule)
	reasons, want := reasonsByKey(rows), head+rule
	for key := range int16(kmsg.MaxKey + 1) {
		req := kmsg.RequestForKey(key)
		if req == nil {
			continue
		}
		name, served, missing := kmsg.NameForKey(key), "none", []string{"all"}
		if a := apiOf(key); a != nil {
			name, served, missing = a.name, fmt.Sprintf("%d to %d", a.min, a.max), nil
			for version := range req.MaxVersion() + 1 {
				if !a.has(version) {
					missing = append(missing, fmt.Sprint(version))
				}
			}
		}
		if missing == nil {
			delete(reasons, key)
		} else if reasons[key] == "" {
			t.Errorf("%s gives no reason for what %s lacks", referencePage, name)
		}
		want += fmt.Sprintf("| %d | %s | %s | %s | %s |\n",
			key, name, served, strings.Join(missing, ", "), reasons[key])
	}
	if *rewrite {
		if err := os.WriteFile(referencePage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Errorf("%s is not what the table says; after a change that is meant, run this test with -rewrite",
			referencePage)
	}
}

// reasonsByKey reads the last column of the rows.
func reasonsByKey(rows string) map[int16]string {
	reasons := map[int16]string{}
	for line := range strings.Lines(rows) {
		cells := strings.Split(strings.Trim(strings.TrimSpace(line), "|"), "|")
		if key, err := strconv.ParseInt(strings.TrimSpace(cells[0]), 10, 16); err == nil {
			reasons[int16(key)] = strings.TrimSpace(cells[len(cells)-1])
		}
	}
	return reasons
}
