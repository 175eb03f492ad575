package practice

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/shellword"
)

const (
	// Line binds a shell. Its first half matters when `ister practice` fails, or an older ister lacks it: later
	// commands then ask for a context that does not exist, and refuse.
	Line = `export ISTER_CONTEXT=unbound; eval "$(ister practice)"`
	// Variable has the directory of the shell's practice.
	Variable = "ISTER_PRACTICE"
	// DirPrefix begins the name of that directory.
	DirPrefix = "ister-practice-"

	// scriptFile has the shell code. The practice lasts as long as that file exists.
	scriptFile   = "practice.sh"
	contextsFile = "contexts.yaml"
	watchEvery   = 500 * time.Millisecond

	// The ports lie below those of scenario runs and of outgoing connections.
	portLow, portHigh = 15000, 20000
	portsPerKind      = 10
	portsPerPractice  = portsPerKind * len(kinds)
	host              = "127.0.0.1:"
)

// kinds are the variables, each numbered from 1 to 9. PORT is for any other listener, and has no host.
var kinds = [...]struct{ name, prefix string }{{"KAFKA", host}, {"ADMIN", host}, {"RAFT", host}, {"PORT", ""}}

// Practice is a directory and a block of ports.
type Practice struct {
	Dir       string
	firstPort int
}

// New makes a practice below a directory, with ports on which nothing listens.
func New(parent string) (Practice, error) {
	parent, err := filepath.Abs(parent)
	if err != nil {
		return Practice{}, fmt.Errorf("find the temporary directory: %w", err)
	}
	var p Practice
	if p.firstPort, err = choosePorts(parent); err != nil {
		return p, err
	}
	if p.Dir, err = os.MkdirTemp(parent, dirPattern(p.firstPort)); err != nil {
		return p, fmt.Errorf("make a directory: %w", err)
	}
	// A reader who unsets ISTER_ADMIN_ENDPOINT gets this context, and not the default port.
	contexts := fmt.Sprintf("current: practice\ncontexts: [{name: practice, endpoints: [%q]}]\n", p.Admin(1))
	return p, errors.Join(
		os.WriteFile(filepath.Join(p.Dir, contextsFile), []byte(contexts), 0o600),
		os.WriteFile(filepath.Join(p.Dir, presenceFile), nil, 0o600),
		os.WriteFile(filepath.Join(p.Dir, scriptFile), []byte(p.script()), 0o600),
	)
}

func dirPattern(firstPort int) string { return fmt.Sprintf("%s%d-*", DirPrefix, firstPort) }

// choosePorts prefers a block that no other practice has, since that one's brokers may be down only for a moment.
// Practices are often abandoned, so their blocks are reused when no other is left.
func choosePorts(parent string) (int, error) {
	var unclaimed, claimed []int
	for _, block := range rand.Perm((portHigh - portLow) / portsPerPractice) {
		first := portLow + block*portsPerPractice
		if others, _ := fs.Glob(os.DirFS(parent), dirPattern(first)+"/"+scriptFile); len(others) > 0 {
			claimed = append(claimed, first)
		} else {
			unclaimed = append(unclaimed, first)
		}
	}
	var err error
	for _, first := range append(unclaimed, claimed...) {
		if err = checkFree(first); err == nil {
			return first, nil
		}
	}
	return 0, fmt.Errorf("found no %d free ports in a row from %d to %d: %w", portsPerPractice, portLow, portHigh, err)
}

func checkFree(first int) error {
	for port := first; port < first+portsPerPractice; port++ {
		listener, err := net.Listen("tcp", fmt.Sprint(host, port))
		if err != nil {
			return err
		}
		_ = listener.Close()
	}
	return nil
}

func (p Practice) address(kind, number int) string {
	return fmt.Sprint(kinds[kind].prefix, p.firstPort+kind*portsPerKind+number)
}

// Kafka is a broker's address for Kafka clients.
func (p Practice) Kafka(number int) string { return p.address(0, number) }

// Admin is a broker's admin address.
func (p Practice) Admin(number int) string { return p.address(1, number) }

// Raft is a broker's address for other brokers.
func (p Practice) Raft(number int) string { return p.address(2, number) }

// Join is the command that binds a bash or a zsh to the practice.
func (p Practice) Join() string { return ". " + shellword.Quote(filepath.Join(p.Dir, scriptFile)) }

func (p Practice) script() string {
	lines := []string{`unset ISTER_CONTEXT $(env | sed -n 's/^\(ISTER_[A-Za-z0-9_]*\)=.*/\1/p')`}
	for k, kind := range kinds {
		lines = append(lines, "unset "+kind.name)
		for n := 1; n < portsPerKind; n++ {
			lines = append(lines, fmt.Sprintf("%[1]s%[2]d=%[3]s; %[1]s[%[2]d]=%[3]s", kind.name, n, p.address(k, n)))
		}
	}
	return strings.Join(append(lines,
		"export "+Variable+"="+shellword.Quote(p.Dir),
		"export "+contextsVariable+"="+shellword.Quote(filepath.Join(p.Dir, contextsFile)),
		"export "+endpointVariable+"=$ADMIN1",
		"export ISTER_BROKER_ADDR=$KAFKA1 ISTER_ADMIN_ADDR=$ADMIN1 ISTER_RAFT_ADDR=$RAFT1",
		"cd "+shellword.Quote(p.Dir)+"\n",
	), "\n")
}

// Logs lists the brokers' logs in the directory of a practice, by their paths from there. A runbook sends a broker's
// output to NAME.log, and the setup process has a directory for each.
func Logs(dir string) []string {
	byHand, _ := fs.Glob(os.DirFS(dir), "*.log") // The patterns are constant.
	started, _ := fs.Glob(os.DirFS(dir), "brokers/*/log")
	return append(byHand, started...)
}

// End ends the practice in a directory, whose brokers then stop. It reports whether there was one.
func End(dir string) bool {
	return strings.HasPrefix(filepath.Base(dir), DirPrefix) && os.Remove(filepath.Join(dir, scriptFile)) == nil
}

func hasEnded(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, scriptFile))
	return errors.Is(err, fs.ErrNotExist)
}

// AwaitEnd returns true when the practice in a directory has ended, and false if the context ends first.
func AwaitEnd(ctx context.Context, dir string) bool {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for !hasEnded(dir) {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
	return true
}
