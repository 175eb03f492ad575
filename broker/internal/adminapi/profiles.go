package adminapi

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"sync"
	"time"

	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// The paths and parameters are those of net/http/pprof. That package is not imported, because it registers itself
// with http.DefaultServeMux, unguarded, in every program that embeds a broker. Its /cmdline is left out: flags may
// hold secrets.
const (
	profilesPath = "/debug/pprof/"
	profileNames = "profile (CPU), trace, heap, allocs, goroutine, mutex, block or threadcreate"

	profileSecondsMax = 300
	// profileSendTimeout bounds how long a caller that has stopped reading keeps a recording open.
	profileSendTimeout = 30 * time.Second
	// One in mutexFraction contentions is sampled, and one wait for each blockRate spent waiting.
	mutexFraction = 5
	blockRate     = 10 * time.Microsecond
)

// recorder is a profile that costs something, and is therefore collected only while a request waits for it.
type recorder struct {
	seconds int // unless the request says
	start   func(io.Writer) (stop func(), err error)
	running sync.Mutex // held from start to stop: the runtime has one of each for the process
}

var recorders = map[string]*recorder{
	"profile": {seconds: 30, start: func(w io.Writer) (func(), error) {
		return pprof.StopCPUProfile, pprof.StartCPUProfile(w)
	}},
	"trace": {seconds: 1, start: func(w io.Writer) (func(), error) { return trace.Stop, trace.Start(w) }},
	"mutex": {seconds: 30, start: func(io.Writer) (func(), error) {
		before := runtime.SetMutexProfileFraction(mutexFraction)
		return func() { runtime.SetMutexProfileFraction(before) }, nil
	}},
	"block": {seconds: 30, start: func(io.Writer) (func(), error) {
		runtime.SetBlockProfileRate(int(blockRate))
		return func() { runtime.SetBlockProfileRate(0) }, nil
	}},
}

// profile answers GET /debug/pprof/NAME.
func (s *service) profile(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	who, err := s.authorizeProfile(r)
	if err == nil {
		err = writeProfile(w, r)
	}
	switch no := refusal.As(err); {
	case err == nil:
		s.logger.InfoContext(r.Context(), "profile was taken",
			"request", r.PathValue("name"), "principal", who.principal.String(), "host", originOf(r.Context()).shown)
	case no != nil:
		// With this header `go tool pprof` shows the text.
		w.Header().Set("X-Go-Pprof", "1")
		w.Header().Set("Ister-Reason", string(no.Reason))
		status := cmp.Or(statuses[no.Kind], http.StatusServiceUnavailable)
		if no.Kind == refusal.Invalid {
			status = http.StatusBadRequest
		}
		http.Error(w, no.Message+"\n"+no.Advice, status)
	default:
		panic(http.ErrAbortHandler) // Part of a profile must not look like all of it.
	}
}

// authorizeProfile admits whoever may change rights, which is an admin.
func (s *service) authorizeProfile(r *http.Request) (caller, error) {
	// CheckHost lets other sites' pages send a GET, as that usually costs nothing. This one slows the node down.
	asChange := &http.Request{Method: http.MethodPost, Host: r.Host, Header: r.Header, URL: r.URL}
	if http.NewCrossOriginProtection().Check(asChange) != nil {
		return caller{}, refusal.New(refusal.HostRefused, "", "the request comes from a page of another site",
			"use `ister admin brokers profile`")
	}
	// As for a salvage, the last known ACLs do: a node without a quorum is worth a profile.
	if err := s.awaitRules(r.Context(), adminv1connect.SalvageServiceDescribeHoldingsProcedure); err != nil {
		return caller{}, err
	}
	who, err := s.who(r.Context(), originOf(r.Context()))
	state := s.backend.Access()
	if !state.Enabled {
		return who, nil
	}
	if err != nil {
		return who, err
	}
	if d := state.Authorize(who.principal, who.host, access.Alter, access.AccessPart); !d.Allowed {
		err := d.Refusal(who.principal, access.Alter, access.AccessPart)
		s.reportDenial(r.Context(), r.URL.Path, err)
		return who, err
	}
	return who, nil
}

// writeProfile has written nothing when it returns a refusal.
func writeProfile(w http.ResponseWriter, r *http.Request) error {
	name := r.PathValue("name")
	recorder, snapshot := recorders[name], pprof.Lookup(name)
	if recorder == nil && snapshot == nil {
		return invalid("profile", fmt.Sprintf("%.40q", name), profileNames)
	}
	seconds, err := queryNumber(r, "seconds", 1, profileSecondsMax)
	if err != nil {
		return err
	}
	debug, err := queryNumber(r, "debug", 0, 2)
	if err != nil {
		return err
	}
	if recorder == nil && seconds != 0 {
		return refusal.New(refusal.InvalidArgument, "seconds", "the "+name+" profile is a snapshot, and takes no time",
			"take two, and compare them with `go tool pprof -base FIRST SECOND`")
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	if debug != 0 && snapshot != nil {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	}
	if recorder != nil {
		length := time.Duration(cmp.Or(seconds, recorder.seconds)) * time.Second
		// Where this is not supported, the server's own timeout holds.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(length + profileSendTimeout))
		if err := recorder.record(r.Context(), w, length); err != nil {
			return err
		}
	}
	if snapshot == nil {
		return nil
	}
	if gc := r.URL.Query().Get("gc"); gc != "" && gc != "0" {
		runtime.GC()
	}
	return snapshot.WriteTo(w, debug)
}

func (p *recorder) record(ctx context.Context, w io.Writer, length time.Duration) error {
	busy := refusal.New(refusal.Overloaded, "profile", "another profile of this kind is being taken",
		"try again when it has ended")
	if !p.running.TryLock() {
		return busy
	}
	defer p.running.Unlock()
	stop, err := p.start(w)
	if err != nil { // The program that embeds this node is taking one.
		return busy
	}
	defer stop()
	return sleep.For(ctx, length)
}

// queryNumber is 0 for a parameter that is not given.
func queryNumber(r *http.Request, name string, least, most int) (int, error) {
	given := r.URL.Query().Get(name)
	if given == "" {
		return 0, nil
	}
	n, err := strconv.Atoi(given)
	if err != nil || n < least || n > most {
		return 0, invalid(name, fmt.Sprintf("%.40q", given), fmt.Sprintf("%d to %d", least, most))
	}
	return n, nil
}
