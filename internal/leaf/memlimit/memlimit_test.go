package memlimit

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestMemoryOfAContainerIsFound(t *testing.T) {
	self := filepath.Join(t.TempDir(), "cgroup")
	if err := os.WriteFile(self, []byte("4:memory:/docker/abc\n1:cpu:/x\n0::/system.slice/ister.service\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got := groupFiles(self, "/r")
	for _, want := range []string{"/r/memory.max", "/r/system.slice/ister.service/memory.max", "/r/system.slice/memory.max",
		"/r/memory/memory.limit_in_bytes", "/r/memory/docker/abc/memory.limit_in_bytes"} {
		if !slices.Contains(got, want) {
			t.Errorf("%s is not looked at, only %v", want, got)
		}
	}
	if n := Bytes(); n < 64<<20 {
		t.Errorf("this machine has %d bytes", n)
	}
}
