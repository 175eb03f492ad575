//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/parallel"
)

// user carries out the rows of wide.txt: it types commands, calls MCP tools and loads pages of the console.
type user struct {
	*cluster
	server   *exec.Cmd // ister mcp
	requests io.WriteCloser
	answers  *json.Decoder
	calls    int
	outputs  [][]byte // of the rows so far
}

// browserConnections is how many requests a browser sends to one host at once.
const browserConnections = 6

var browser = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: browserConnections}}

func newUser(ctx context.Context, c *cluster) (*user, error) {
	u := &user{cluster: c}
	u.server = u.ister(ctx, "mcp", "--no-elicitation")
	requests, err1 := u.server.StdinPipe()
	answers, err2 := u.server.StdoutPipe()
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	if err := u.server.Start(); err != nil {
		return nil, err
	}
	u.requests, u.answers = requests, json.NewDecoder(answers)
	const hello = `{"protocolVersion":"2025-06-18","capabilities":{},"clientInfo":{"name":"bench","version":"1"}}`
	if _, err := u.call("initialize", json.RawMessage(hello)); err != nil {
		u.close()
		return nil, fmt.Errorf("start the MCP server: %w", err)
	}
	return u, nil
}

func (u *user) close() {
	_ = u.requests.Close() // The server ends with its input, and all its answers have been judged.
	_ = u.server.Wait()
}

// ister is a command that knows this cluster, and no stored context.
func (u *user) ister(ctx context.Context, args ...string) *exec.Cmd {
	binary, _ := filepath.Abs(u.Binary) // Without a working directory, the start of the command fails.
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Dir = u.dir
	cmd.Env = []string{
		"HOME=" + u.dir, "PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH"),
		"ISTER_ADMIN_ENDPOINT=" + strings.Join(u.AdminAddresses()[:3], ","),
	}
	return cmd
}

// time carries out one row.
func (u *user) time(ctx context.Context, line string) (cost, error) {
	filled, err := u.fillIn(ctx, line)
	if err != nil {
		return cost{}, fmt.Errorf("%s: %w", line, err)
	}
	kind, rest, _ := strings.Cut(filled, " ")
	do := map[string]func(context.Context, string) ([]byte, error){"ister": u.command, "tool": u.tool, "page": u.page}
	used := func() time.Duration { return u.cpu() + processCPU(u.server.Process.Pid) }
	began, before := time.Now(), used()
	output, err := do[kind](ctx, rest)
	took := cost{time.Since(began), used() - before}
	if err != nil {
		return took, fmt.Errorf("%s: %w", line, err)
	}
	u.outputs = append(u.outputs, output)
	return took, nil
}

// fillIn replaces the variables that wide.txt explains.
func (u *user) fillIn(ctx context.Context, line string) (_ string, failed error) {
	line = os.Expand(line, func(name string) string {
		switch name {
		case "BINARY":
			return u.server.Path
		case "NEW":
			added, err := u.Setup.Add(ctx)
			failed = errors.Join(failed, err)
			return added.Admin
		}
		for _, output := range slices.Backward(u.outputs) {
			if found := valuesOf(name, output); len(found) > 0 {
				return found[0]
			}
		}
		failed = errors.Join(failed, fmt.Errorf("no earlier row has printed %s", name))
		return ""
	})
	return line, failed
}

// valuesOf finds the strings and numbers that a key has in JSON, at any depth.
func valuesOf(key string, output []byte) (values []string) {
	for _, match := range regexp.MustCompile(`"`+key+`":\s*"?([^",\s{}]+)`).FindAllSubmatch(output, -1) {
		values = append(values, string(match[1]))
	}
	return values
}

func (u *user) command(ctx context.Context, line string) ([]byte, error) {
	line, input, hasInput := strings.Cut(line, " < ")
	line, status, _ := strings.Cut(line, " # exit ")
	cmd := u.ister(ctx, strings.Fields(line)...)
	if hasInput {
		content, err := os.ReadFile(filepath.Join(u.dir, input))
		if err != nil {
			return nil, err
		}
		cmd.Stdin = bytes.NewReader(content)
	}
	output, err := cmd.Output()
	if exit, isExit := errors.AsType[*exec.ExitError](err); isExit {
		if fmt.Sprint(exit.ExitCode()) == status {
			return output, nil
		}
		return nil, fmt.Errorf("%w: %.500s %.500s", err, exit.Stderr, output)
	}
	return output, err
}

// tool calls an MCP tool, and again with the plan_id if it answers with a plan.
func (u *user) tool(_ context.Context, line string) ([]byte, error) {
	name, given, hasArguments := strings.Cut(line, " ")
	arguments := map[string]any{}
	if hasArguments {
		if err := json.Unmarshal([]byte(given), &arguments); err != nil {
			return nil, err
		}
	}
	request := map[string]any{"name": name, "arguments": arguments}
	result, err := u.call("tools/call", request)
	if plans := valuesOf("plan_id", result); err == nil && len(plans) > 0 {
		arguments["plan_id"] = plans[0]
		return u.call("tools/call", request)
	}
	return result, err
}

// call sends a request to the MCP server, and returns the structured content of its result.
func (u *user) call(method string, params any) ([]byte, error) {
	u.calls++
	request := map[string]any{"jsonrpc": "2.0", "id": u.calls, "method": method, "params": params}
	if err := json.NewEncoder(u.requests).Encode(request); err != nil {
		return nil, err
	}
	for {
		var answer struct {
			ID     int
			Error  json.RawMessage
			Result struct {
				IsError           bool
				StructuredContent json.RawMessage
			}
		}
		switch err := u.answers.Decode(&answer); {
		case err != nil:
			return nil, err
		case answer.ID != u.calls: // A notification.
		case answer.Error != nil || answer.Result.IsError:
			return nil, fmt.Errorf("%s%.800s", answer.Error, answer.Result.StructuredContent)
		default:
			return answer.Result.StructuredContent, nil
		}
	}
}

// groupsDescribed is describedMax of the console's groups.js.
const groupsDescribed = 100

// page makes the requests of a page of the console, one after the other.
func (u *user) page(ctx context.Context, line string) (output []byte, err error) {
	for _, request := range strings.Fields(line)[1:] {
		if !strings.Contains(request, "EACH") {
			output, err = u.request(ctx, request)
		} else {
			groups := valuesOf("group_id", output)
			failures := make([]error, min(len(groups), groupsDescribed))
			parallel.Each(browserConnections, len(failures), func(i int) {
				_, failures[i] = u.request(ctx, strings.ReplaceAll(request, "EACH", groups[i]))
			})
			err = errors.Join(failures...)
		}
		if err != nil {
			return nil, err
		}
	}
	return output, nil
}

// request gets a path below /ui/, or calls a method of the admin API that is written as Service/Method{JSON}.
func (u *user) request(ctx context.Context, path string) ([]byte, error) {
	method, body := http.MethodGet, ""
	if at := strings.Index(path, "{"); at >= 0 {
		method, body = http.MethodPost, path[at:]
		path = "/ister.admin.v1." + strings.Replace(path[:at], "/", "Service/", 1)
	}
	url := "http://" + u.AdminAddresses()[0] + path
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := browser.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // It has been read to its end.
	output, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %.500s", path, response.Status, output)
	}
	return output, err
}
