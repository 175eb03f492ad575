package cli

import (
	"slices"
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

// However crowded a table is, its addresses keep what tells one broker from another.
func TestAddressKeepsItsPodAndItsPort(t *testing.T) {
	for address, keeps := range map[string]string{
		"ister-0.ister-peers.shop.svc.cluster.local:6650":              "ister-0.",
		strings.Repeat("r", 40) + "-12.peers.shop.svc.k8s.local:50051": strings.Repeat("r", 40) + "-12.",
		"192.168.100.200:6650":                        "192.168.100.200:",
		"[fd00:1111:2222:3333:4444:5555:6666:7]:6650": "[fd00:1111:2222:3333:4444:5555:6666:7]:",
		"broker-without-a-domain-7:6650":              "broker-without-a-domain-7:",
	} {
		for crowd := range 120 {
			table := newTable("KAFKA", "ADMIN", "RAFT", "OTHER")
			table.row(address, address, address, strings.Repeat("x", crowd))
			var out strings.Builder
			table.print(&out)
			port := address[strings.LastIndex(address, ":"):]
			if strings.Count(out.String(), keeps) != 3 || strings.Count(out.String(), port) < 3 {
				t.Fatalf("expected %s and %s in each column of\n%s", keeps, port, &out)
			}
		}
	}
}

func TestNoFigureIsCut(t *testing.T) {
	for _, cell := range []string{
		"1023.9 KiB/s -> 1023.9 MiB/s", "inactive -> 12 B/s", "9007199254740993", "100% -> inactive", "-1234567890",
		"1h23m45.5s", "2026-07-01T12:00:00Z", "101,102,103,104", "123456789/s", "12.5 GiB of 100.0 GiB", "1023.9MiB/s",
	} {
		for columns := 1; columns <= 20; columns++ {
			table := newTable(append(slices.Repeat([]string{"TRAFFIC OUT"}, columns), "NAME")...)
			table.row(append(slices.Repeat([]string{cell}, columns), strings.Repeat("x", 80))...)
			var out strings.Builder
			table.print(&out)
			if strings.Count(out.String(), cell) != columns || strings.Count(out.String(), "TRAFFIC OUT") != columns {
				t.Fatalf("%s, or its heading, is cut in\n%s", cell, &out)
			}
		}
	}
}
