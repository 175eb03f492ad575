// Package settings keeps what the brokers of a cluster are to be started with.
package settings

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/ister-mq/ister/setups"
)

// Table implements setups.Configurable for the cluster that embeds it. The zero value is empty.
type Table struct {
	mu       sync.Mutex
	racks    []string                     // guarded by mu
	byBroker map[string]map[string]string // guarded by mu; "" has those of every broker
}

// SetRacks implements setups.Configurable.
func (t *Table) SetRacks(racks []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.racks = racks
}

// Configure implements setups.Configurable.
func (t *Table) Configure(name string, settings map[string]string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byBroker == nil {
		t.byBroker = map[string]map[string]string{}
	}
	if t.byBroker[name] == nil {
		t.byBroker[name] = map[string]string{}
	}
	maps.Copy(t.byBroker[name], settings)
	maps.DeleteFunc(t.byBroker[name], func(_, value string) bool { return value == "" })
	return nil
}

// SettingsOf are the settings of one broker, with its rack.
func (t *Table) SettingsOf(name string) map[string]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := map[string]string{}
	var number int
	if _, err := fmt.Sscanf(name, "b%d", &number); err == nil && number > 0 && len(t.racks) > 0 {
		all[setups.RackSetting] = t.racks[(number-1)%len(t.racks)]
	}
	maps.Copy(all, t.byBroker[""])
	maps.Copy(all, t.byBroker[name])
	return all
}

// FlagsOf are the settings of one broker as arguments of `ister broker`.
func (t *Table) FlagsOf(name string) (flags []string) {
	all := t.SettingsOf(name)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		flags = append(flags, "--"+key+"="+all[key])
	}
	return flags
}
