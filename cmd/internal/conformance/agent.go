package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"sync"
)

// The requests and answers are those of clients/conformance/agents/agent, which is another module.

type header struct {
	Key   string `json:"key"`
	Value []byte `json:"value"`
}

type record struct {
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	Key       []byte   `json:"key"`
	Value     []byte   `json:"value"`
	Headers   []header `json:"headers"`
	TimeMS    int64    `json:"time_ms"`
}

type request struct {
	ID          int64    `json:"id"`
	Do          string   `json:"do"`
	Topic       string   `json:"topic"`
	Into        string   `json:"into"`
	Partition   int32    `json:"partition"`
	Partitions  int32    `json:"partitions"`
	From        int64    `json:"from"`
	To          int64    `json:"to"`
	Count       int      `json:"count"`
	TimeMS      int64    `json:"time_ms"`
	Records     []record `json:"records"`
	Codec       string   `json:"codec"`
	Idempotent  bool     `json:"idempotent"`
	Committed   bool     `json:"committed"`
	Transaction string   `json:"transaction"`
	Abort       bool     `json:"abort"`
	Group       string   `json:"group"`
	Kind        string   `json:"kind"`
	Member      string   `json:"member"`
	Instance    string   `json:"instance"`
	Name        string   `json:"name"`
	Value       string   `json:"value"`
	Args        []string `json:"args"`
}

type answer struct {
	ID         int64    `json:"id"`
	Error      string   `json:"error"`
	Lacks      string   `json:"lacks"`
	Version    string   `json:"version"`
	Offset     int64    `json:"offset"`
	Partitions []int32  `json:"partitions"`
	Given      int      `json:"given"`
	Records    []record `json:"records"`
	Names      []string `json:"names"`
	Count      int      `json:"count"`
	Exit       int      `json:"exit"`
	Stdout     string   `json:"stdout"`
	Stderr     string   `json:"stderr"`
}

// lacksError says what a client has no way to do.
type lacksError string

// Error implements error.
func (e lacksError) Error() string { return string(e) }

// agent is a client's program that runs.
type agent struct {
	version string
	cmd     *exec.Cmd
	in      io.WriteCloser
	ended   chan struct{} // closed when it answers nothing any more

	mu      sync.Mutex
	last    int64                 // guarded by mu: id of a request
	waiting map[int64]chan answer // guarded by mu, by id
}

func newAgent(cmd *exec.Cmd) (*agent, error) {
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	a := &agent{cmd: cmd, in: in, ended: make(chan struct{}), waiting: map[int64]chan answer{}}
	go a.listen(out)
	return a, nil
}

func (a *agent) listen(out io.Reader) {
	defer close(a.ended)
	lines := bufio.NewReader(out)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		var got answer
		if json.Unmarshal(line, &got) != nil {
			continue // a library that prints
		}
		a.mu.Lock()
		waits := a.waiting[got.ID]
		delete(a.waiting, got.ID)
		a.mu.Unlock()
		if waits != nil {
			waits <- got
		}
	}
}

// ask sends a request and waits for its answer.
func (a *agent) ask(ctx context.Context, r request) (answer, error) {
	waits := make(chan answer, 1)
	a.mu.Lock()
	a.last++
	r.ID = a.last
	a.waiting[r.ID] = waits
	line, err := json.Marshal(r)
	if err == nil {
		_, err = a.in.Write(append(line, '\n'))
	}
	a.mu.Unlock()
	if err != nil {
		return answer{}, fmt.Errorf("ask for %s: %w", r.Do, err)
	}
	select {
	case got := <-waits:
		switch {
		case got.Lacks != "":
			return got, lacksError(got.Lacks)
		case got.Error != "":
			return got, fmt.Errorf("%s: %s", r.Do, got.Error)
		}
		return got, nil
	case <-a.ended:
		return answer{}, errors.New("the client's program ended")
	case <-ctx.Done():
		return answer{}, fmt.Errorf("%s: no answer: %w", r.Do, ctx.Err())
	}
}

// close ends the program. What its client still had to tell the cluster is left untold, as
// after a crash.
func (a *agent) close() {
	_ = a.in.Close()
	if a.cmd.Cancel != nil {
		_ = a.cmd.Cancel() // It has a process group.
	}
	_ = a.cmd.Process.Kill()
	<-a.ended
	_ = a.cmd.Wait()
}
