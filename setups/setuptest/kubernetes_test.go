//go:build kubernetes

package setuptest_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/kubernetes"
	"github.com/ister-mq/ister/setups/setuptest"
)

// This needs kubectl with a cluster, and an image that the cluster can pull: make setup-kubernetes IMAGE=NAME.
func TestKubernetes(t *testing.T) {
	setup, dir := kubernetes.Setup{Image: os.Getenv("IMAGE")}, t.TempDir()
	if setup.Image == "" {
		t.Fatal("IMAGE is empty, expected the name of an image that `make dist` has made")
	}
	setuptest.Run(t, setuptest.Config{Setup: setup, Options: setups.Options{Dir: dir}, Left: func() []string {
		owner, err := setups.Owner(dir)
		if err != nil {
			return []string{err.Error()}
		}
		out, err := exec.Command("kubectl", "get", "namespaces", "-o", "name", "-l", "ister.owner="+owner).Output()
		if err != nil {
			return []string{err.Error()}
		}
		return strings.Fields(string(out))
	}})
}
