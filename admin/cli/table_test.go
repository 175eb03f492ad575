package cli

import (
	"strings"
	"testing"
)

// The id of a backup is typed again, so a long note must not make the table cut it.
func TestNoteCutsNoOtherColumn(t *testing.T) {
	id, note := "20260131T120000.000Z", strings.Repeat("a long note ", 10)+"ends here"
	table := newTable("BACKUP", "CLUSTER", "")
	table.row(id, strings.Repeat("c", 36), note)
	var out strings.Builder
	table.print(&out)
	if !strings.Contains(out.String(), id) || !strings.Contains(out.String(), note) {
		t.Errorf("something is cut:\n%s", &out)
	}
}
