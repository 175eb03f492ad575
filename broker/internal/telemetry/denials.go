package telemetry

import (
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// Clients can cause any number of denials, so the log takes a bounded number in each window.
const (
	denialWindow = 10 * time.Second
	// denialsMax bounds the lines of a window, and with them the memory.
	denialsMax = 100
	// principalDenialsMax bounds those of one principal, so that one busy client does not hide the others.
	principalDenialsMax = 20
	// deniedNameMax bounds each name in a line, in bytes.
	deniedNameMax = 300
)

// deniedResources are the values of the label that says what was denied.
var deniedResources = []string{
	access.Topic.String(), access.Group.String(), access.Cluster.String(), access.TransactionalID.String(),
}

// Denials logs and counts what ACLs refuse, on all ports of a node. Its methods may be called concurrently.
type Denials struct {
	logger *slog.Logger
	total  *prometheus.CounterVec

	mu          sync.Mutex // guards what follows, which is about the present window
	began       time.Time
	logged      map[access.Denial]bool
	byPrincipal map[access.Principal]int
	suppressed  int
}

// NewDenials returns the log of a node's denials.
func NewDenials(m *Metrics, logger *slog.Logger) *Denials {
	return &Denials{
		logger: logger, total: m.denied,
		logged: map[access.Denial]bool{}, byPrincipal: map[access.Principal]int{},
	}
}

// Report implements access.Reporter. A denial is logged once in a window, however often it is repeated.
func (l *Denials) Report(d access.Denial) (isLogged bool) {
	l.total.WithLabelValues(d.Resource.Type.String()).Inc()
	l.Flush()
	if !l.admit(d) {
		return false
	}
	acl := "none allows it"
	if d.Rule != nil {
		acl = d.Rule.String()
	}
	l.logger.Warn("request was denied",
		"principal", shownName(d.Principal.String()), "host", d.Host, "action", d.Action.String(),
		"resource", shownName(d.Resource.String()), "request", shownName(d.Request), "acl", acl)
	return true
}

func cutName(name string) string   { return name[:min(len(name), deniedNameMax)] }
func shownName(name string) string { return text.Show(cutName(name)) }

// admit decides whether the window has room for a denial, and counts it either way.
func (l *Denials) admit(d access.Denial) bool {
	names := []*string{&d.Request, &d.Principal.Name, &d.Resource.Name}
	for _, name := range names {
		*name = cutName(*name)
	}
	d.Rule = nil
	l.mu.Lock()
	defer l.mu.Unlock()
	isFull := len(l.logged) >= denialsMax || l.byPrincipal[d.Principal] >= principalDenialsMax
	if isFull || l.logged[d] {
		l.suppressed++
		return false
	}
	if len(l.logged) == 0 {
		l.began = time.Now()
	}
	// The names may be parts of a request's buffer, which is large and is used again.
	for _, name := range names {
		*name = strings.Clone(*name)
	}
	l.logged[d] = true
	l.byPrincipal[d.Principal]++
	return true
}

// Flush ends the window if its time is over, and logs how many denials it has left out. The node calls it every
// second, so that the number is told also when no further denial follows.
func (l *Denials) Flush() {
	if suppressed := l.endWindow(); suppressed > 0 {
		l.logger.Warn("further requests were denied", "not_logged", suppressed)
	}
}

func (l *Denials) endWindow() (suppressed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.began) < denialWindow {
		return 0
	}
	clear(l.logged)
	clear(l.byPrincipal)
	suppressed, l.suppressed = l.suppressed, 0
	return suppressed
}
