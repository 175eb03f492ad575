package setups

import (
	"os"
	"path/filepath"
	"runtime/debug"
)

// isterMain is the main package of the binary that holds the broker.
const isterMain = "github.com/ister-mq/ister/cmd/ister"

// InstalledIster returns the ister binary that belongs to this program, or "" if there is none. That is the program
// itself, whatever its file is called, or else the file named ister in the directory of the smaller binary.
func InstalledIster() string {
	self, err := os.Executable()
	if err != nil {
		return ""
	}
	info, ok := debug.ReadBuildInfo()
	return isterFor(self, ok && info.Path == isterMain)
}

func isterFor(self string, isIster bool) string {
	if isIster {
		return self
	}
	beside := filepath.Join(filepath.Dir(self), "ister")
	if info, err := os.Stat(beside); err != nil || !info.Mode().IsRegular() || info.Mode()&0o111 == 0 {
		return ""
	}
	return beside
}
