package node

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/ister-mq/ister/internal/objectstore"
)

const remoteStoreSetting = "remote-store"

// remoteStore makes a directory absolute, since other brokers learn it from the metadata.
func remoteStore(c *Config, v string) (err error) {
	if c.RemoteStore = v; v == "" {
		return nil
	}
	if _, err := objectstore.OpenRemote(v); err != nil {
		return err
	}
	dir := v
	if scheme, rest, hasScheme := strings.Cut(v, "://"); strings.EqualFold(scheme, "file") && hasScheme {
		dir = rest
	} else if hasScheme {
		return nil
	}
	if strings.HasPrefix(dir, "~") || dir != strings.TrimSpace(dir) {
		return fmt.Errorf("got the directory %q, expected one without ~ at its start or spaces around it; "+
			"give its whole path", dir)
	}
	c.RemoteStore, err = filepath.Abs(dir)
	return err
}

// checkRemoteStore refuses a store that would be lost with this broker's data directory.
func (c *Config) checkRemoteStore() error {
	if !filepath.IsAbs(c.RemoteStore) {
		return nil
	}
	data, err := filepath.Abs(c.DataDir)
	if err != nil {
		return fmt.Errorf("find the data directory: %w", err)
	}
	if within, err := filepath.Rel(data, c.RemoteStore); err == nil && filepath.IsLocal(within) {
		return usage("--remote-store %s is in --data-dir %s, and wiping this broker would delete the only copy of "+
			"older records; give a directory outside it", c.RemoteStore, data)
	}
	return nil
}
