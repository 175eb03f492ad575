package archtest

import "slices"

// The layers of the two packages that change a cluster's members.
func init() {
	above := func(lower, name string) {
		at := slices.IndexFunc(layers, func(layer []string) bool { return slices.Contains(layer, lower) })
		layers = slices.Insert(layers, at+1, []string{name})
	}
	above("broker/internal/placement", "broker/internal/membership")
	above("admin/client", "internal/ops")
	decisions = append(decisions, "broker/internal/membership")
}
