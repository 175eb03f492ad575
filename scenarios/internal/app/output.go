package app

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/platform"
	"github.com/ister-mq/ister/internal/records"
	"github.com/ister-mq/ister/internal/sleep"
	"github.com/ister-mq/ister/internal/userinput"
	"github.com/ister-mq/ister/scenarios/internal/children"
	"github.com/ister-mq/ister/scenarios/internal/effect"
)

// sink brings outputs into the ledger.
type sink interface {
	// run reads until ctx ends.
	run(ctx context.Context)
	// sync returns when the ledger has every output that was written before the call.
	sync(ctx context.Context) error
	// refresh is one attempt at that.
	refresh(ctx context.Context)
	// failure is why the last attempt to read failed, or nil.
	failure() error
	fmt.Stringer
}

// topicSink reads a topic as read_committed: a record of an aborted transaction is no effect.
type topicSink struct {
	topic     string
	client    *kgo.Client
	ledger    *ledger
	extractor extractor
	codec     *records.Codec // nil: there is no registry

	mu   sync.Mutex
	next map[int32]int64 // guarded by mu: the offset after the last record or transaction marker
	err  error           // guarded by mu
}

// newTopicSink reads from the given offsets on.
func newTopicSink(topic string, from map[int32]int64, options []kgo.Opt, l *ledger, x extractor) (*topicSink, error) {
	offsets := map[int32]kgo.Offset{}
	for partition, offset := range from {
		offsets[partition] = kgo.NewOffset().At(offset)
	}
	client, err := kgo.NewClient(append(options,
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: offsets}), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())...)
	return &topicSink{topic: topic, client: client, ledger: l, extractor: x, next: from}, err
}

func (s *topicSink) String() string { return "topic " + s.topic }

func (s *topicSink) run(ctx context.Context) {
	defer s.client.Close()
	for {
		fetches := s.client.PollFetches(ctx)
		if ctx.Err() != nil {
			return
		}
		var outputs []effect.Output
		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				out := s.output(ctx, r)
				out.Position, out.At = effect.Position{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset}, time.Now()
				outputs = append(outputs, out)
			}
		}
		s.ledger.add(outputs)
		s.mu.Lock()
		for r := range fetches.RecordsAll() {
			s.next[r.Partition] = r.Offset + 1
		}
		s.err = fetches.Err()
		s.mu.Unlock()
	}
}

func (s *topicSink) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// sync reads to the high watermarks, and so waits for the transactions that are open now.
func (s *topicSink) sync(ctx context.Context) error {
	ends, err := endOffsets(ctx, s.client, s.topic)
	if err != nil {
		return err
	}
	for partition, end := range ends {
		for at := s.position(partition); at < end; at = s.position(partition) {
			if err := sleep.For(ctx, lookEvery); err != nil {
				return fmt.Errorf("%s/%d is read to offset %d of %d; is a transaction open? %w", s.topic, partition, at, end, err)
			}
		}
	}
	return nil
}

func (s *topicSink) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, suspicionMax)
	defer cancel()
	_ = s.sync(ctx) // What was read by then has to do.
}

func (s *topicSink) position(partition int32) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.next[partition]
}

// endOffsets asks for the high watermarks of a topic until every partition has answered.
func endOffsets(ctx context.Context, client *kgo.Client, topic string) (map[int32]int64, error) {
	for {
		listed, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
		if err == nil {
			err = listed.Error()
		}
		if err == nil && len(listed[topic]) > 0 {
			ends := map[int32]int64{}
			listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
			return ends, nil
		}
		if waitErr := sleep.For(ctx, retryAfter); waitErr != nil {
			return nil, fmt.Errorf("list the offsets of topic %s: %w", topic, errors.Join(err, waitErr))
		}
	}
}

const (
	// commandEvery is the least pause between two runs of an output command. A slow one gets a longer pause.
	commandEvery    = 250 * time.Millisecond
	commandBytesMax = 256 << 20
	complaintMax    = 4 << 10
	// exitNotFound is the shell's exit code for a command that it cannot find.
	exitNotFound = 127
)

var errCommandNotFound = errors.New("the output command is not found")

// commandSink runs a command again and again. Each run prints all effects so far.
type commandSink struct {
	line      string
	env       []string
	runDir    string
	timeout   time.Duration
	ledger    *ledger
	extractor extractor

	turn       chan struct{} // holds a value while the command runs
	unfinished string        // guarded by turn: the last line of the last run, if it had no line end

	mu  sync.Mutex
	err error // guarded by mu
}

func (s *commandSink) String() string { return "what the output command prints" }

func (s *commandSink) run(ctx context.Context) {
	for {
		began := time.Now()
		_ = s.read(ctx, false) // It is kept for failure: until the first output there may be no file or table.
		if sleep.For(ctx, max(commandEvery, 3*time.Since(began))) != nil {
			return
		}
	}
}

// sync tries again after a failure, since a database may be locked for a moment.
func (s *commandSink) sync(ctx context.Context) error {
	for {
		err := s.read(ctx, true)
		if err == nil || sleep.For(ctx, commandEvery) != nil {
			return errors.Join(s.failure(), ctx.Err())
		}
	}
}

func (s *commandSink) refresh(ctx context.Context) { _ = s.read(ctx, true) } // failure has the error.

func (s *commandSink) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

func (s *commandSink) read(ctx context.Context, whole bool) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	printed, err := s.execute(ctx)
	if err == nil {
		// The program may be in the middle of a line, of which the first digits would be another input's id.
		end := bytes.LastIndexByte(printed, '\n') + 1
		before := s.unfinished
		if s.unfinished = string(printed[end:]); !whole && end > 0 && s.unfinished != before {
			printed = printed[:end]
		}
		var outputs []effect.Output
		if outputs, err = s.extractor.rows(printed); err == nil {
			s.ledger.replace(outputs)
		} else {
			err = fmt.Errorf("read what the output command printed: %w", err)
		}
	}
	if ctx.Err() == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.err = err
	}
	return err
}

// execute runs the command once, and returns what it printed as UTF-8.
func (s *commandSink) execute(ctx context.Context) ([]byte, error) {
	bounded, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	out, complaint := &capped{limit: commandBytesMax, full: cancel}, &capped{limit: complaintMax, full: func() {}}
	cmd := platform.Shell(bounded, s.line)
	cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = s.env, out, complaint, time.Second
	child, err := children.Start(s.runDir, "the output command", cmd)
	if err != nil {
		return nil, fmt.Errorf("start the output command: %w", err)
	}
	err = cmd.Wait()
	child.End(0)
	said := excerpt(strings.Join(strings.Fields(string(complaint.data)), " "))
	var exit *exec.ExitError
	switch {
	case len(out.data) == commandBytesMax:
		return nil, fmt.Errorf("the output command printed more than %d MiB", commandBytesMax>>20)
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		return io.ReadAll(userinput.NewReader(bytes.NewReader(out.data)))
	case bounded.Err() != nil:
		return nil, fmt.Errorf("the output command did not end within %s: it must print all effects so far, and exit",
			s.timeout)
	case errors.As(err, &exit) && exit.ExitCode() == exitNotFound:
		return nil, fmt.Errorf("%w: %s", errCommandNotFound, said)
	}
	return nil, fmt.Errorf("the output command failed (%w): %s", err, said)
}

// capped keeps the first bytes that are written to it, and calls full for more.
type capped struct {
	data  []byte
	limit int
	full  func()
}

// Write implements io.Writer.
func (c *capped) Write(p []byte) (int, error) {
	room := c.limit - len(c.data)
	if c.data = append(c.data, p[:min(room, len(p))]...); len(p) > room {
		c.full()
	}
	return len(p), nil
}
