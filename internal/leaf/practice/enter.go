package practice

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Flag is the flag by which a command names the practice as its cluster.
const Flag = "practice"

const (
	endpointVariable = "ISTER_ADMIN_ENDPOINT"
	contextsVariable = "ISTER_CONTEXT_FILE"
)

// Enter binds this process and its children to the practice of the shell, or else to the started one. It unsets
// Ister's variables, except those to keep.
func Enter(keep ...string) (Practice, error) {
	p, isBound := Bound()
	if !isBound {
		var err error
		if p, err = Started(os.TempDir()); err != nil {
			return p, err
		}
	}
	contexts := filepath.Join(p.Dir, contextsFile)
	// A page may have set variables since the binding, such as the CA of its brokers. They stay unless they lead away.
	if isBound && os.Getenv(contextsVariable) == contexts && p.Has(os.Getenv(endpointVariable)) {
		return p, nil
	}
	var err error
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); isOfIster(name) && !slices.Contains(keep, name) {
			err = errors.Join(err, os.Unsetenv(name))
		}
	}
	return p, errors.Join(err,
		os.Setenv(Variable, p.Dir),
		os.Setenv(contextsVariable, contexts),
		os.Setenv(endpointVariable, strings.Join(p.runningAdmins(), ",")),
	)
}

// Has reports whether each address or URL of a comma-separated list is one of the practice.
func (p Practice) Has(addresses string) bool {
	for address := range strings.FieldsSeq(strings.ReplaceAll(addresses, ",", " ")) {
		if _, rest, isURL := strings.Cut(address, "://"); isURL {
			address = strings.TrimSuffix(rest, "/")
		}
		port, err := strconv.Atoi(strings.TrimPrefix(strings.TrimPrefix(address, host), "localhost:"))
		if err != nil || port < p.firstPort || port >= p.firstPort+portsPerPractice {
			return false
		}
	}
	return true
}
