package practice

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/platform"
)

const (
	// BrokersMax is how many brokers a practice has addresses for.
	BrokersMax = portsPerKind - 1

	dialTimeout = time.Second
	// stopTimeout is longer than a broker waits for its own shutdown.
	stopTimeout = 30 * time.Second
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
			return Practice{}, fmt.Errorf("%s belongs to another user; set TMPDIR to a directory of your own", path)
		}
	}
	return open(dir)
}

// Log is the file with the output of a broker that Launch has started. Brokers are numbered from 1.
func (p Practice) Log(number int) string { return filepath.Join(p.Dir, fmt.Sprintf("b%d.log", number)) }

// Launched is how many brokers Launch has started.
func (p Practice) Launched() int {
	logs, _ := fs.Glob(os.DirFS(p.Dir), "b[1-9].log") // The pattern is constant.
	return len(logs)
}

// Launch starts a broker that outlives this process and its terminal. It stops when the practice ends.
func (p Practice) Launch(binary string, number int, flags ...string) (*exec.Cmd, error) {
	log, err := os.OpenFile(p.Log(number), os.O_WRONLY|os.O_APPEND|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	// The broker inherits the lock, and so holds it until it exits. Unlike a process id, that cannot go stale.
	if err := platform.Lock(log); err != nil {
		return nil, fmt.Errorf("lock %s: %w", log.Name(), err)
	}
	cmd := exec.Command(binary, append([]string{
		"broker", "--data-dir", fmt.Sprint("b", number),
		"--broker-addr", p.Kafka(number), "--admin-addr", p.Admin(number), "--raft-addr", p.Raft(number),
	}, flags...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = p.Dir, log, log
	cmd.Env = append(slices.DeleteFunc(os.Environ(), isOfIster), Variable+"="+p.Dir)
	platform.NewSession(cmd)
	return cmd, cmd.Start()
}

func isOfIster(variable string) bool { return strings.HasPrefix(variable, "ISTER_") }

// Stop ends the practice, and waits until the brokers that Launch has started have exited.
func (p Practice) Stop(ctx context.Context) error {
	End(p.Dir)
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	for number := 1; number <= p.Launched(); number++ {
		if err := awaitUnlocked(ctx, p.Log(number)); err != nil {
			return fmt.Errorf("wait for the broker that writes %s: %w", p.Log(number), err)
		}
	}
	return nil
}

func awaitUnlocked(ctx context.Context, name string) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	unlocked := make(chan error, 1)
	// Nobody waits for this goroutine after a timeout, since the wait for a lock cannot be interrupted.
	go func() { unlocked <- errors.Join(platform.Lock(file), file.Close()) }()
	select {
	case err := <-unlocked:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Discard stops the practice that is published below a directory, and deletes its files.
func Discard(ctx context.Context, parent string) error {
	p, err := published(parent)
	if err != nil {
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
	for number := 1; number <= p.Launched(); number++ {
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
