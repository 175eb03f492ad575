// Package chromium drives a headless browser in tests, by the DevTools protocol over a pipe.
package chromium

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"
)

// answerMax bounds one answer of the browser, on a busy machine.
const answerMax = 60 * time.Second

// Browser is a headless browser with one page at a time. Messages to it are JSON, each ended by a zero
// byte. Only one goroutine of the test may use it. What goes wrong ends the test.
type Browser struct {
	t        *testing.T
	in       *os.File
	messages chan Message
	last     int
	session  string
	seen     []Message // events, since the last look
	errors   []string  // of the log of any page, since the last call of Errors
}

// Message is an answer or an event of the browser.
type Message struct {
	ID     int             `json:"id,omitempty"`
	Method string          `json:"method,omitempty"`
	Params json.RawMessage `json:"params,omitempty"`
	Result json.RawMessage `json:"result,omitempty"`
	Error  *struct {
		Message string `json:"message"`
	} `json:"error,omitempty"`
}

// Start starts the browser with one blank page.
func Start(t *testing.T) *Browser {
	t.Helper()
	path := os.Getenv("CHROMIUM")
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if found, err := exec.LookPath(name); path == "" && err == nil {
			path = found
		}
	}
	if path == "" {
		t.Fatal("no chromium on PATH: apt-get install chromium, or name one in CHROMIUM")
	}
	theirIn, ourOut, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	ourIn, theirOut, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	// Without a sandbox: it does not start as root, and the page is our own.
	cmd := exec.Command(path, "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", "--hide-scrollbars",
		"--disable-background-networking", "--disable-component-update", "--disable-extensions", "--remote-debugging-pipe", "--user-data-dir="+t.TempDir(), "about:blank")
	cmd.ExtraFiles = []*os.File{theirIn, theirOut} // 3 and 4
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	theirIn.Close()
	theirOut.Close()
	c := &Browser{t: t, in: ourOut, messages: make(chan Message, 1000)}
	go c.read(ourIn)
	t.Cleanup(func() {
		c.session = ""
		c.Call("Browser.close", nil, nil)
		ourOut.Close()
		if err := cmd.Wait(); err != nil {
			t.Logf("chromium ended: %v", err)
		}
	})
	c.NewTab()
	return c
}

// NewTab opens a blank page, which further calls are for. It returns the function that goes back to the page before.
func (c *Browser) NewTab() (goBack func()) {
	c.t.Helper()
	before := c.session
	c.session = ""
	var target struct{ TargetID string }
	c.Call("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	var attached struct{ SessionID string }
	c.Call("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &attached)
	c.session = attached.SessionID
	for _, domain := range []string{"Page", "Network", "Log", "Runtime"} {
		c.Call(domain+".enable", nil, nil)
	}
	return func() { c.session = before }
}

// Errors returns what pages have logged as errors since the last call. A request that failed is "URL: why".
func (c *Browser) Errors() []string {
	c.t.Helper()
	c.Call("Runtime.evaluate", map[string]any{"expression": "0"}, nil) // Earlier events come before its answer.
	found := c.errors
	c.errors = nil
	return found
}

func (c *Browser) noteError(m Message) {
	var event struct {
		Type  string
		Entry struct{ Level, URL, Text string }
	}
	_ = json.Unmarshal(m.Params, &event) // Other events have other fields.
	switch {
	case m.Method == "Log.entryAdded" && event.Entry.Level == "error":
		c.errors = append(c.errors, event.Entry.URL+": "+event.Entry.Text)
	case m.Method == "Runtime.exceptionThrown", m.Method == "Runtime.consoleAPICalled" && event.Type == "error":
		c.errors = append(c.errors, string(m.Params))
	}
}

func (c *Browser) read(in *os.File) {
	defer close(c.messages)
	reader := bufio.NewReader(in)
	for {
		data, err := reader.ReadBytes(0)
		if err != nil {
			return // it ended
		}
		var m Message
		if err := json.Unmarshal(data[:len(data)-1], &m); err != nil {
			m.Method = "unreadable: " + err.Error()
		}
		c.messages <- m
	}
}

// next is the next message.
func (c *Browser) next() (Message, error) {
	deadline := time.NewTimer(answerMax)
	defer deadline.Stop()
	select {
	case m, ok := <-c.messages:
		if !ok {
			return m, errors.New("chromium has ended")
		}
		c.noteError(m)
		return m, nil
	case <-deadline.C:
		return Message{}, fmt.Errorf("chromium said nothing for %s", answerMax)
	}
}

// Call does a command and waits for its answer; events go to seen.
func (c *Browser) Call(method string, params, result any) {
	c.t.Helper()
	c.last++
	command := map[string]any{"id": c.last, "method": method}
	if params != nil {
		command["params"] = params
	}
	if c.session != "" {
		command["sessionId"] = c.session
	}
	data, err := json.Marshal(command)
	if err == nil {
		_, err = c.in.Write(append(data, 0))
	}
	if err != nil {
		c.t.Fatalf("%s: %v", method, err)
	}
	for {
		m, err := c.next()
		switch {
		case err != nil && method == "Browser.close":
			return
		case err != nil:
			c.t.Fatalf("%s: %v", method, err)
		case m.ID != c.last:
			c.seen = append(c.seen, m)
			continue
		case m.Error != nil && m.Error.Message == pageLeft && method == "Runtime.evaluate":
			c.Call(method, params, result)
		case m.Error != nil:
			c.t.Fatalf("%s: %s", method, m.Error.Message)
		case result != nil:
			if err := json.Unmarshal(m.Result, result); err != nil {
				c.t.Fatalf("%s: %v", method, err)
			}
		}
		return
	}
}

// Open goes to a page, waits until it has loaded, and returns the events.
func (c *Browser) Open(url string) []Message {
	c.t.Helper()
	c.seen = nil
	c.Call("Page.navigate", map[string]any{"url": url}, nil)
	for {
		for _, m := range c.seen {
			if m.Method == "Page.loadEventFired" {
				return c.seen
			}
		}
		m, err := c.next()
		if err != nil {
			c.t.Fatalf("open %s: %v", url, err)
		}
		c.seen = append(c.seen, m)
	}
}

// pageLeft is the browser's error for an expression whose page went away before its value was there.
const pageLeft = "Inspected target navigated or closed"

// Evaluate runs an expression in the page, waits for its promise if it is one, and decodes the value. When
// the page goes to another one meanwhile, the expression runs again there.
func (c *Browser) Evaluate(expression string, value any) {
	c.t.Helper()
	var answer struct {
		Result           struct{ Value json.RawMessage }
		ExceptionDetails json.RawMessage
	}
	c.Call("Runtime.evaluate", map[string]any{"expression": expression, "returnByValue": true, "awaitPromise": true}, &answer)
	if answer.ExceptionDetails != nil {
		c.t.Fatalf("evaluate: %s", answer.ExceptionDetails)
	}
	if err := json.Unmarshal(answer.Result.Value, value); err != nil {
		c.t.Fatalf("evaluate: %v", err)
	}
}
