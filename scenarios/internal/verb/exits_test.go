package verb

import "testing"

func TestOnlyAnAdminCommandAloneIsKnownToEndNoBroker(t *testing.T) {
	for command, want := range map[string]bool{
		"ister admin brokers rebalance --wait":        true,
		"/opt/bin/ister mcp --carry-out runs/a.call":  true,
		"ister admin brokers unload 2 --wait; kill 7": false,
		"ister admin topics list\n./restart.sh":       false,
		"ister admin topics list $(./restart.sh)":     false,
		"systemctl restart ister admin x":             false,
		"":                                            false,
	} {
		if got := adminCommand.MatchString(command); got != want {
			t.Errorf("%q: got %v", command, got)
		}
	}
}
