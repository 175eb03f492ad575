package process

import (
	"os/exec"
	"slices"
	"strings"

	"github.com/ister-mq/ister/setups"
)

// UseStore implements setups.StoreUser.
func (c *cluster) UseStore(store setups.RemoteStore) { c.store = store }

// giveStore hands the credentials of the cluster's store to a broker. The user's own AWS settings are taken away,
// since a session token or a profile would be mixed with those keys.
func (c *cluster) giveStore(cmd *exec.Cmd) {
	if c.store.Location == "" {
		return
	}
	cmd.Env = slices.DeleteFunc(cmd.Env, func(entry string) bool { return strings.HasPrefix(entry, "AWS_") })
	cmd.Env = append(cmd.Env, c.store.Env...)
}
