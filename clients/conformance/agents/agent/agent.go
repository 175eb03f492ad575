// Package agent lets the conformance program drive a Kafka client. A client's program
// reads requests from its standard input, one JSON object a line, carries out each with the
// client's public API, and writes one answer a line. Requests run side by side. Everything
// that is judged is judged by the program that asks, so that a check is written once for all
// clients.
package agent

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"time"
)

// Header of a record. A nil value is none; an empty one is there.
type Header struct {
	Key   string `json:"key"`
	Value []byte `json:"value"`
}

// Record as it is written or was read. Nil keys and values are none; empty ones are there.
type Record struct {
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	Key       []byte   `json:"key"`
	Value     []byte   `json:"value"`
	Headers   []Header `json:"headers"`
	TimeMS    int64    `json:"time_ms"` // 0 when written: now
}

// Request is one thing to do. Which fields count depends on Do; see the operations in Client.
type Request struct {
	ID          int64    `json:"id"`
	Do          string   `json:"do"`
	Topic       string   `json:"topic"`
	Into        string   `json:"into"` // topic that a transaction writes to
	Partition   int32    `json:"partition"`
	Partitions  int32    `json:"partitions"`
	From        int64    `json:"from"`
	To          int64    `json:"to"`
	Count       int      `json:"count"`
	TimeMS      int64    `json:"time_ms"`
	Records     []Record `json:"records"`
	Codec       string   `json:"codec"`
	Idempotent  bool     `json:"idempotent"`
	Committed   bool     `json:"committed"` // read what is committed, alone
	Transaction string   `json:"transaction"`
	Abort       bool     `json:"abort"`
	Group       string   `json:"group"`
	Kind        string   `json:"kind"`     // of the group: eager, cooperative, consumer or share
	Member      string   `json:"member"`   // name of a member in this program
	Instance    string   `json:"instance"` // of a static member
	Name        string   `json:"name"`
	Value       string   `json:"value"`
	Args        []string `json:"args"` // of a command-line tool
}

// Answer to the request with the same ID.
type Answer struct {
	ID         int64    `json:"id"`
	Error      string   `json:"error,omitempty"`
	Lacks      string   `json:"lacks,omitempty"` // what the client has no way to do
	Version    string   `json:"version,omitempty"`
	Offset     int64    `json:"offset"`
	Partitions []int32  `json:"partitions,omitempty"` // that a member reads
	Given      int      `json:"given"`                // how often it was given some
	Records    []Record `json:"records,omitempty"`
	Names      []string `json:"names,omitempty"`
	Count      int      `json:"count,omitempty"` // how far a client that goes on working has come
	Exit       int      `json:"exit,omitempty"`  // of a command-line tool; -1 while it runs
	Stdout     string   `json:"stdout,omitempty"`
	Stderr     string   `json:"stderr,omitempty"`
}

// Lacks is the error of something that the client cannot do.
type Lacks string

// Error implements error.
func (l Lacks) Error() string { return string(l) }

// Operation carries out a request.
type Operation func(context.Context, Request) (Answer, error)

// timeLimit bounds one request. The program that asks gives up earlier, by the check.
const timeLimit = time.Minute

// requestBytesMax bounds one line.
const requestBytesMax = 16 << 20

// version of a module that this program was built with.
func version(module string) string {
	info, _ := debug.ReadBuildInfo()
	for _, d := range info.Deps {
		if d.Path == module {
			return d.Version
		}
	}
	return "of an unknown version"
}

// Serve answers requests until there are no more. What is not in operations is lacking.
// module is the client's.
func Serve(module string, operations map[string]Operation) {
	var writing sync.Mutex
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(make([]byte, 64<<10), requestBytesMax)
	encoder := json.NewEncoder(os.Stdout)
	answer := func(a Answer) {
		writing.Lock()
		defer writing.Unlock()
		if err := encoder.Encode(a); err != nil {
			fmt.Fprintln(os.Stderr, "nobody reads the answers:", err)
			os.Exit(1)
		}
	}
	for lines.Scan() {
		var r Request
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			fmt.Fprintln(os.Stderr, "a request that is no JSON:", err)
			os.Exit(2)
		}
		if r.Do == "hello" {
			answer(Answer{ID: r.ID, Version: version(module)})
			continue
		}
		go func() { answer(carryOut(r, operations)) }()
	}
	// Whoever asked is gone, and with it the need to end in order.
	os.Exit(0)
}

func carryOut(r Request, operations map[string]Operation) (a Answer) {
	ctx, cancel := context.WithTimeout(context.Background(), timeLimit)
	defer cancel()
	do, known := operations[r.Do]
	err := error(Lacks("no " + strings.ReplaceAll(r.Do, "_", " ")))
	if known {
		a, err = do(ctx, r)
	}
	a.ID = r.ID
	var lacks Lacks
	switch {
	case errors.As(err, &lacks):
		a.Lacks = string(lacks)
	case err != nil:
		a.Error = err.Error()
	}
	return a
}

// Members keeps the members of groups that run in this program.
type Members[M interface{ Look() (Answer, error) }] struct {
	mu  sync.Mutex
	all map[string]M // guarded by mu
}

// Add keeps a member.
func (m *Members[M]) Add(name string, member M) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.all == nil {
		m.all = map[string]M{}
	}
	m.all[name] = member
}

// of finds a member.
func (m *Members[M]) of(name string) (M, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	member, ok := m.all[name]
	if !ok {
		return member, fmt.Errorf("no member is called %q", name)
	}
	return member, nil
}

// Look is the operation "look".
func (m *Members[M]) Look(_ context.Context, r Request) (Answer, error) {
	member, err := m.of(r.Member)
	if err != nil {
		return Answer{}, err
	}
	return member.Look()
}

// With makes an operation of a method, which is called on the member that the request names.
func (m *Members[M]) With(do func(M, context.Context) error) Operation {
	return func(ctx context.Context, r Request) (Answer, error) {
		member, err := m.of(r.Member)
		if err != nil {
			return Answer{}, err
		}
		return Answer{}, do(member, ctx)
	}
}

// Inbox is what a member was given: partitions to read, and records. The client's
// goroutines fill it; a look takes the records out.
type Inbox struct {
	mu       sync.Mutex
	assigned map[int32]bool // guarded by mu
	given    int            // guarded by mu: how often partitions were added
	records  []Record       // guarded by mu
	err      error          // guarded by mu: the first one
}

// Assign notes partitions that the member reads from now on, or no longer.
func (i *Inbox) Assign(partitions []int32, isGiven bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.assigned == nil {
		i.assigned = map[int32]bool{}
	}
	for _, p := range partitions {
		if isGiven {
			i.assigned[p] = true
			i.given++
		} else {
			delete(i.assigned, p)
		}
	}
}

// Put adds a record that was delivered.
func (i *Inbox) Put(r Record) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.records = append(i.records, r)
}

// Fail notes that the client gave up.
func (i *Inbox) Fail(err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.err == nil {
		i.err = err
	}
}

// Look takes out what was delivered since the last look.
func (i *Inbox) Look() (Answer, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	a := Answer{Records: i.records, Given: i.given}
	i.records = nil
	for p := range i.assigned {
		a.Partitions = append(a.Partitions, p)
	}
	return a, i.err
}
