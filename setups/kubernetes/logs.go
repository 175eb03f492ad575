package kubernetes

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// eventsFile has the events of the namespace, in the run's directory.
	eventsFile = "kubernetes/events.log"
	// logTriesMax bounds the failed requests for the log of a container that has ended.
	logTriesMax = 3
)

// logs copies the logs of containers into the run's directory while they are written, since they go with their pods.
type logs struct {
	*namespace
	workers *sync.WaitGroup
	warn    func(string)

	mu     sync.Mutex
	copies map[string]*logCopy // By POD/CONTAINER. The mutex guards their fields, too.
}

// logCopy is how far a log has been copied.
type logCopy struct {
	active   bool
	until    time.Time // The time of the latest line.
	failures int
	// complete reports that the container with the id has ended, and that no more of its log will come.
	complete bool
	id       string
}

// follow starts to copy the logs of a pod that are not being copied. So a stream that broke is taken up again.
func (l *logs) follow(ctx context.Context, p pod, dir string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range p.containers() {
		key, ended := p.Metadata.Name+"/"+c.Name, c.State.Terminated != nil
		if l.copies[key] == nil {
			l.copies[key] = &logCopy{}
		}
		state := l.copies[key]
		if state.active || state.complete && state.id == c.ContainerID || !ended && c.State.Running == nil {
			continue
		}
		state.active, state.complete, state.id = true, false, c.ContainerID
		since := state.until
		l.workers.Go(func() {
			until, err := l.copy(ctx, p.Metadata.Name, c, dir, since)
			l.mu.Lock()
			if ended && err != nil {
				state.failures++
			}
			givenUp := ended && err != nil && state.failures%logTriesMax == 0
			state.active, state.until, state.complete = false, until, ended && err == nil || givenUp
			l.mu.Unlock()
			if givenUp && ctx.Err() == nil {
				l.warn(fmt.Sprintf("the log of %s may lack its end: %v", key, err))
			}
		})
	}
}

// complete reports whether a container has ended and its log has been copied.
func (l *logs) complete(pod string, c container) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	state := l.copies[pod+"/"+c.Name]
	return c.State.Terminated != nil && state != nil && state.complete
}

// copy appends what a container has logged after since to its file, and returns the time of the latest line.
func (l *logs) copy(ctx context.Context, pod string, c container, dir string, since time.Time) (time.Time, error) {
	query := url.Values{"container": {c.Name}, "timestamps": {"true"}, "follow": {fmt.Sprint(c.State.Running != nil)}}
	if !since.IsZero() {
		query.Set("sinceTime", since.Format(time.RFC3339))
	}
	stream, err := l.request(http.MethodGet, l.path("v1", "pods", pod, "log?"+query.Encode())).Stream(ctx)
	if err != nil {
		return since, err
	}
	defer stream.Close()
	name := c.Name + ".log"
	if c.Name == brokerContainer {
		name = "log"
	}
	file, err := appendTo(filepath.Join(l.dir, dir, name))
	if err != nil {
		return since, err
	}
	until, err := copyLines(file, stream, since)
	return until, errors.Join(err, file.Close())
}

// copyLines copies the lines that are later than since, without their timestamps. The API takes whole seconds only, so
// a stream begins with lines that were copied before. A line that an error cuts short comes again in the next stream.
func copyLines(to io.Writer, from io.Reader, since time.Time) (time.Time, error) {
	until := since
	for lines := bufio.NewReader(from); ; {
		line, end := lines.ReadString('\n')
		if end != nil && end != io.EOF {
			return until, end
		}
		stamp, text, _ := strings.Cut(line, " ")
		if written, err := time.Parse(time.RFC3339Nano, stamp); err == nil && written.After(since) {
			if _, err := io.WriteString(to, text); err != nil {
				return until, err
			}
			if written.After(until) {
				until = written
			}
		}
		if end != nil {
			return until, nil
		}
	}
}

func appendTo(path string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	return os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
}

// events lists those of the namespace, the oldest first.
func (n *namespace) events(ctx context.Context) ([]event, error) {
	events, err := list[event](ctx, n.api, n.path("v1", "events"))
	slices.SortStableFunc(events, func(a, b event) int {
		return a.Metadata.CreationTimestamp.Compare(b.Metadata.CreationTimestamp.Time)
	})
	return events, err
}

// keepEvents writes eventsFile.
func (n *namespace) keepEvents(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, explainMax)
	defer cancel()
	events, err := n.events(ctx)
	if err != nil {
		return err
	}
	file, err := appendTo(filepath.Join(n.dir, eventsFile))
	if err != nil {
		return err
	}
	out := bufio.NewWriter(file)
	for _, e := range events {
		fmt.Fprintf(out, "%s %s %s/%s %s: %s\n", e.Metadata.CreationTimestamp.UTC().Format(time.RFC3339),
			e.Type, e.InvolvedObject.Kind, e.InvolvedObject.Name, e.Reason, e.Message)
	}
	return errors.Join(out.Flush(), file.Close())
}
