package verb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/testkit/s3test"
	"github.com/ister-mq/ister/scenarios/internal/children"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
	proxies "github.com/ister-mq/ister/setups/fault"
)

type storeStartInputs struct {
	Kind string `json:"kind" enum:"directory|s3" doc:"default: directory, or s3 in a run with store.slow; s3 needs rclone 1.65 or newer"`
}

type storeStartOutputs struct {
	Location string  `json:"location" doc:"what the brokers get as --remote-store"`
	AwayMS   float64 `json:"away_ms" doc:"how long it was away; 0 at its first start"`
}

type storeSlowInputs struct {
	Delay *time.Duration `json:"delay" doc:"added to every request and every answer; 500ms if nothing else is given"`
	linkInputs
}

type storeFaultOutputs struct {
	Fault int64 `json:"fault" doc:"an id with which a later step can undo just this fault"`
}

type storeUnslowInputs struct {
	Fault int64 `json:"fault" min:"0" doc:"the output fault of an earlier step, to undo only that fault; default: all"`
}

type storeUnslowOutputs struct {
	LastedMS float64 `json:"lasted_ms" doc:"how long the longest lasted"`
}

func init() {
	needs := []setups.Ability{setups.AbilityStore}
	define(meta{
		name: "store.start", needs: needs, risk: spec.Additive,
		doc: "Before cluster.start, give the brokers a remote store for tiered topics. After store.stop, bring it " +
			"back. An S3 server ends with the run, also with one that keeps its brokers.",
		command: "<start the store, which each broker gets as --remote-store>", note: "{location}",
		main: "kind",
	}, storeStart, nil)
	define(meta{
		name: "store.stop", needs: needs, risk: spec.Disruptive,
		doc: "Take the remote store away until store.start: an S3 server is killed, and every use of a directory " +
			"fails. Its objects stay.",
		command: "<end the S3 server, or make the directory unreachable>",
		core:    true, undo: "store.start",
	}, storeStop, nil)
	define(meta{
		name: "store.slow", main: "delay", undo: "store.unslow", core: true, needs: needs, risk: spec.Disruptive,
		doc: "Delay, throttle or drop traffic between the brokers and the remote store, which is then an S3 server " +
			"and needs rclone. Of several such faults the latest counts.",
		command: "<delay what brokers and the S3 server send each other[ by {delay}]>",
	}, storeSlow, nil)
	define(meta{
		name: "store.unslow", risk: spec.Additive, doc: "End store.slow.", command: "<let it through again>",
		note: "lasted ms {lasted_ms}",
	}, storeUnslow, nil)
}

// storeBackend is one kind of remote store. It is available when it has been made.
type storeBackend interface {
	access() setups.RemoteStore
	stop() error
	start(ctx context.Context) error
	close()
}

// remoteStore is the store of a run.
type remoteStore struct {
	mu        sync.Mutex
	kind      string       // guarded by mu
	backend   storeBackend // guarded by mu; nil before store.start
	awaySince time.Time    // guarded by mu; zero while it is available
	outage    int          // guarded by mu: the recorder's handle, while it is away
}

func (s *remoteStore) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.backend != nil {
		s.backend.close()
	}
}

func storeStart(ctx context.Context, env *ProcessEnv, in storeStartInputs) (out storeStartOutputs, err error) {
	s := owned[remoteStore](env.ClusterEnv)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.backend == nil && env.SlowsStore && in.Kind == "directory":
		err = errors.New("a directory cannot be slowed, and this run has store.slow: leave kind out")
	case s.backend == nil && env.SlowsStore:
		err = s.create(ctx, env.ClusterEnv, "s3")
	case s.backend == nil:
		err = s.create(ctx, env.ClusterEnv, cmp.Or(in.Kind, "directory"))
	case in.Kind != "" && in.Kind != s.kind:
		err = fmt.Errorf("got the kind %s, and this run's store is of the kind %s: leave kind out", in.Kind, s.kind)
	case s.awaySince.IsZero():
		err = errors.New("the store is available already: only store.stop takes it away")
	default:
		out.AwayMS = since(s.awaySince)
		if err := env.inTurn(ctx, func() error { return s.backend.start(ctx) }); err != nil {
			return out, &EnvironmentError{fmt.Errorf("bring the store back: %w", err)}
		}
		s.awaySince = time.Time{}
		env.Recorder.EndDisturbance(s.outage)
	}
	if err == nil {
		out.Location = s.backend.access().Location
	}
	return out, err
}

// create makes the store and hands it to the setup; s.mu is held.
func (s *remoteStore) create(ctx context.Context, env *ClusterEnv, kind string) error {
	user, ok := setups.As[setups.StoreUser](env.Cluster)
	if !ok {
		return &EnvironmentError{errors.New("brokers of this setup cannot have a remote store: use the setup process")}
	}
	if len(env.Cluster.Brokers()) > 0 {
		return errors.New("the brokers have started: put store.start before cluster.start")
	}
	// Beside the brokers, its log is evidence and its data is removed with theirs.
	home, err := filepath.Abs(filepath.Join(env.Dir, "brokers", "store"))
	if err == nil {
		err = os.MkdirAll(filepath.Join(home, "data"), 0o700)
	}
	var backend storeBackend
	if err == nil && kind == "s3" {
		backend, err = newS3Store(ctx, env.Dir, home, env.SlowsStore)
	} else if err == nil {
		backend, err = newDirectoryStore(ctx, filepath.Join(home, "data"))
	}
	if err != nil {
		return &EnvironmentError{fmt.Errorf("start the store: %w", err)}
	}
	s.kind, s.backend = kind, backend
	user.UseStore(backend.access())
	return nil
}

var errNoStore = errors.New("this run has no store: put store.start before cluster.start")

func storeStop(ctx context.Context, env *FaultEnv, _ none) (none, error) {
	s := owned[remoteStore](env.ClusterEnv)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.backend == nil:
		return none{}, errNoStore
	case !s.awaySince.IsZero():
		return none{}, errors.New("the store is away already: store.start brings it back")
	}
	handle, err := env.Traffic.BeginDisturbance(ctx, "store.stop", s.kind)
	if err == nil {
		err = env.Processes.hitInTurn(ctx, s.backend.stop)
	}
	if err != nil {
		env.Recorder.EndDisturbance(handle)
		return none{}, fmt.Errorf("take the store away: %w", err)
	}
	s.awaySince, s.outage = time.Now(), handle
	return none{}, nil
}

// storeEnd is the store's name as the end of a link, and in the list of faults.
const storeEnd = "store"

const storeDelayDefault = 500 * time.Millisecond

func storeUnslow(ctx context.Context, env *ProcessEnv, in storeUnslowInputs) (storeUnslowOutputs, error) {
	s := owned[remoteStore](env.ClusterEnv)
	s.mu.Lock()
	hasStore := s.backend != nil
	s.mu.Unlock()
	if !hasStore {
		return storeUnslowOutputs{}, errNoStore
	}
	out, err := undo(faultSlowStore)(ctx, env, undoInputs{Fault: in.Fault})
	return storeUnslowOutputs{LastedMS: out.LastedMS}, err
}

func storeSlow(ctx context.Context, env *FaultEnv, in storeSlowInputs) (storeFaultOutputs, error) {
	s := owned[remoteStore](env.ClusterEnv)
	s.mu.Lock()
	s3, _ := s.backend.(*s3Store)
	s.mu.Unlock()
	if s3 == nil || s3.proxy == nil {
		return storeFaultOutputs{}, errors.New("this run has no store that can be slowed: put store.start before cluster.start")
	}
	link, err := in.link(in.Delay, storeDelayDefault)
	if err != nil {
		return storeFaultOutputs{}, err
	}
	f := fault{kind: faultSlowStore, broker: storeEnd, number: env.faults.nextNumber(), link: link}
	f.stop = func() {
		others := xslices.Filter(env.faults.of("", faultSlowStore), func(x fault) bool { return x.number != f.number })
		s3.links.Set(nil, latestLinks(others))
	}
	return storeFaultOutputs{Fault: f.number}, env.inflict(ctx, f, describeLink(link), func() error {
		s3.links.Slow(storeEnd, link)
		return nil
	})
}

// directoryStore is a directory that brokers reach through a symbolic link. During an outage the link points at itself.
// Every file operation then fails, as on a broken mount: also for root, and also one that would create the directory.
type directoryStore struct{ link string }

const objectsDir = "objects"

func newDirectoryStore(ctx context.Context, dir string) (directoryStore, error) {
	d := directoryStore{link: filepath.Join(dir, "mount")}
	if err := os.MkdirAll(filepath.Join(dir, objectsDir), 0o700); err != nil {
		return d, err
	}
	return d, d.start(ctx)
}

func (d directoryStore) access() setups.RemoteStore  { return setups.RemoteStore{Location: d.link} }
func (d directoryStore) stop() error                 { return d.point(filepath.Base(d.link)) }
func (d directoryStore) start(context.Context) error { return d.point(objectsDir) }

// close ends an outage, for brokers that are kept.
func (d directoryStore) close() { _ = d.point(objectsDir) }

// point replaces the link in one step, so that the path is never missing.
func (d directoryStore) point(target string) error {
	next := d.link + ".next"
	if err := os.Symlink(target, next); err != nil {
		return err
	}
	return os.Rename(next, d.link)
}

// s3Store is an S3 server that is a child of the run.
type s3Store struct {
	server *s3test.Server
	ports  setups.Ports // holds the server's port, also while it is stopped
	log    *os.File
	child  *children.Child // nil while it is stopped
	links  proxies.Network
	proxy  *proxies.Proxy // nil: brokers reach the server itself
}

func newS3Store(ctx context.Context, runDir, home string, hasProxy bool) (*s3Store, error) {
	log, err := os.OpenFile(filepath.Join(home, "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	s := &s3Store{log: log}
	addresses, err := s.ports.TakeAddresses(1)
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	s.server, err = s3test.New(ctx, s3test.Options{
		Dir: filepath.Join(home, "data"), Log: log, Address: addresses[0],
		StartProcess: func(cmd *exec.Cmd) (err error) {
			s.endChild() // of a start that has failed
			s.child, err = children.Start(runDir, "the S3 server", cmd)
			return err
		},
	})
	if err != nil {
		s.endChild()
		s.ports.Close()
		return nil, errors.Join(err, log.Close())
	}
	if hasProxy {
		server := func(context.Context) (string, error) { return s.server.Address(), nil }
		anyBroker := func(net.Conn) (string, bool) { return "", true }
		if s.proxy, err = s.links.Listen("127.0.0.1:0", storeEnd, server, anyBroker); err != nil {
			s.close()
			return nil, err
		}
	}
	return s, nil
}

func (s *s3Store) access() setups.RemoteStore {
	location := s.server.Location()
	if s.proxy != nil {
		location = strings.Replace(location, s.server.Address(), s.proxy.Address(), 1)
	}
	return setups.RemoteStore{Location: location, Env: s.server.Env()}
}

func (s *s3Store) start(ctx context.Context) error { return s.server.Start(ctx) }

func (s *s3Store) stop() error {
	s.server.Stop()
	s.endChild()
	return nil
}

func (s *s3Store) close() {
	s.links.Close()
	s.server.Stop()
	s.endChild()
	s.ports.Close()
	_ = s.log.Close() // Only the server wrote to it.
}

// endChild releases the server's process group. The end of the run reports whatever may be left of it.
func (s *s3Store) endChild() {
	if s.child != nil {
		s.child.End(0)
		s.child = nil
	}
}
