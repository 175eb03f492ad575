package devcluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ister-mq/ister/setups/process"
)

// BrokersIn counts the brokers that have data in a kept directory; 0 for a new one.
func BrokersIn(dir string) int {
	for n := 0; ; n++ {
		if _, err := os.Stat(filepath.Join(dir, "brokers", nameOf(n+1), "data")); err != nil {
			return n
		}
	}
}

// nameOf is the setup's name of a broker.
func nameOf(id int) string { return fmt.Sprintf("b%d", id) }

// openDataDir returns the absolute path of a directory that is new, or that a stopped cluster of this size has left.
func openDataDir(dir string, brokers int) (string, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", usagef("the data directory cannot be created: %w", err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", usagef("the data directory cannot be read: %w", err)
	}
	if _, err := os.Stat(filepath.Join(dir, process.LedgerFile)); errors.Is(err, fs.ErrNotExist) && len(entries) > 0 {
		return "", usagef("the data directory %q holds other files, such as %q: expected an empty directory, "+
			"or one that `ister dev` made", dir, entries[0].Name())
	}
	ledger, err := process.LoadLedger(dir)
	if err != nil {
		return "", err
	}
	if alive := ledger.Alive(); len(alive) > 0 {
		return "", fmt.Errorf("the data directory %q is in use by a broker (process %d): "+
			"stop that cluster, or give another directory", dir, alive[0].PID)
	}
	if have := BrokersIn(dir); have != 0 && have != brokers {
		return "", usagef("the data directory %q holds a cluster of %d, not of %d: ask for %[2]d, or give another directory",
			dir, have, brokers)
	}
	return filepath.Abs(dir)
}
