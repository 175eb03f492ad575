package practice

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// BrokersMax is how many brokers a practice has addresses for.
	BrokersMax = portsPerKind - 1

	dialTimeout = time.Second
)

// ErrNone says that there is no practice, or that it has ended.
var ErrNone = errors.New("there is no practice cluster")

// link points to the directory of the user's started practice. Each start has a new directory, since the brokers of
// the one before watch theirs.
func link(parent string) string {
	return filepath.Join(parent, fmt.Sprintf("%sof-%d", DirPrefix, os.Getuid()))
}

// open reads the ports of a practice from the name of its directory.
func open(dir string) (Practice, error) {
	p := Practice{Dir: dir}
	if _, err := fmt.Sscanf(filepath.Base(dir), DirPrefix+"%d-", &p.firstPort); err != nil {
		return Practice{}, ErrNone
	}
	return p, nil
}

// Bound is the practice of this shell, unless it has ended.
func Bound() (Practice, bool) {
	p, err := open(os.Getenv(Variable))
	return p, err == nil && !hasEnded(p.Dir)
}

// Publish makes this the practice that Started finds.
func (p Practice) Publish() error { return os.Symlink(filepath.Base(p.Dir), link(filepath.Dir(p.Dir))) }

// Started is the practice that this user has published below a directory, unless it has ended.
func Started(parent string) (Practice, error) {
	p, err := published(parent)
	if err == nil && hasEnded(p.Dir) {
		return Practice{}, ErrNone
	}
	return p, err
}

func published(parent string) (Practice, error) {
	parent, err := filepath.Abs(parent)
	if err != nil {
		return Practice{}, err
	}
	name, err := os.Readlink(link(parent))
	if errors.Is(err, fs.ErrNotExist) {
		return Practice{}, ErrNone
	}
	if err != nil {
		return Practice{}, err
	}
	dir := filepath.Join(parent, filepath.Base(name))
	// All users can write to /tmp, and the link's name is no secret.
	for _, path := range []string{link(parent), dir} {
		if info, err := os.Lstat(path); err == nil && !isOwn(info) {
			return Practice{}, errNotOwn(path)
		}
	}
	return open(dir)
}

func errNotOwn(path string) error {
	return fmt.Errorf("%s belongs to another user; set TMPDIR to a directory of your own", path)
}

func isOfIster(variable string) bool { return strings.HasPrefix(variable, "ISTER_") }

// Discard stops the practice that is published below a directory, and deletes its files. kill gets its directory, and
// ends the brokers that may not notice the end by themselves.
func Discard(ctx context.Context, parent string, kill func(dir string) error) error {
	p, err := published(parent)
	if err != nil {
		return err
	}
	End(p.Dir)
	if err := kill(p.Dir); err != nil {
		return err
	}
	if err := p.Stop(ctx); err != nil {
		return err
	}
	// The link goes last, so that a call which is interrupted can be repeated.
	if err := os.RemoveAll(p.Dir); err != nil {
		return err
	}
	return os.Remove(link(parent))
}

// runningAdmins are the admin addresses at which something listens, or else the first.
func (p Practice) runningAdmins() (addresses []string) {
	for number := 1; number <= BrokersMax; number++ {
		if conn, err := net.DialTimeout("tcp", p.Admin(number), dialTimeout); err == nil {
			_ = conn.Close()
			addresses = append(addresses, p.Admin(number))
		}
	}
	if len(addresses) == 0 {
		return []string{p.Admin(1)}
	}
	return addresses
}
