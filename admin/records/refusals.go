package records

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Refusals remembers the last error code after which a Kafka client has retried by itself. When a request times out,
// franz-go does not name that code, and no hook sees it. Only its log does, so this is a kgo.Logger. The zero value is
// ready for kgo.WithLogger.
type Refusals struct {
	isMuted atomic.Bool

	mu   sync.Mutex // guards last and at
	last *kerr.Error
	at   time.Time
}

// errorCodeMax is beyond the highest of Kafka's error codes.
const errorCodeMax = 255

// retriable has the errors that a client retries, by their names.
var retriable = sync.OnceValue(func() map[string]*kerr.Error {
	byName := map[string]*kerr.Error{}
	for code := range int16(errorCodeMax) {
		if known := kerr.TypedErrorForCode(code); known != nil && known.Retriable {
			byName[known.Message] = known
		}
	}
	return byName
})

// errorName matches an error as the log has it: "NAME: description", or "NAME{topics}". No topic's name matches.
var errorName = regexp.MustCompile(`([A-Z][A-Z_]+)[:{]`)

// Mute switches the log off or back on. It is for a client whose speed is being measured.
func (r *Refusals) Mute(isMuted bool) { r.isMuted.Store(isMuted) }

// Level implements kgo.Logger. The codes of produce and fetch responses are logged only at the level debug.
func (r *Refusals) Level() kgo.LogLevel {
	if r.isMuted.Load() {
		return kgo.LogLevelNone
	}
	return kgo.LogLevelDebug
}

// Log implements kgo.Logger.
func (r *Refusals) Log(_ kgo.LogLevel, _ string, keysAndValues ...any) {
	for i := 0; i+1 < len(keysAndValues); i += 2 {
		key, value := keysAndValues[i], keysAndValues[i+1]
		mayHaveError := key == "err" || key == "why" || key == "to"
		if !mayHaveError || value == nil {
			continue
		}
		if found := errorName.FindStringSubmatch(fmt.Sprint(value)); found != nil {
			r.note(retriable()[found[1]])
		}
	}
}

func (r *Refusals) note(refusal *kerr.Error) {
	if refusal == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = refusal
	r.at = time.Now()
}

// Explain adds the last refusal, if there was one, to the message of a timeout error.
func (r *Refusals) Explain(err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil || err == nil || errors.Is(err, r.last) {
		return err
	}
	return fmt.Errorf("%w; the last refusal, %s ago, was %s: %s", err, time.Since(r.at).Round(100*time.Millisecond),
		r.last.Message, strings.TrimSuffix(r.last.Description, "."))
}
