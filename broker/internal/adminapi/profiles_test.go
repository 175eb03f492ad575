package adminapi_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/cli"
)

// getProfile asks node 2. The header is pairs of a name and a value.
func (c *cluster) getProfile(path string, header ...string) (int, string) {
	c.t.Helper()
	url := "http://" + c.nodes[2].address + "/debug/pprof/" + path
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, url, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	return response.StatusCode, string(body)
}

func TestProfilesAreForAdmins(t *testing.T) {
	c, tokens := closed(t)
	tokens["wrong"] = "ister-admin-1-2"
	for user, want := range map[string]int{"root": 200, "operator": 403, "reader": 403, "nobody": 403, "wrong": 401} {
		if got, body := c.getProfile("heap", "Authorization", "Bearer "+tokens[user]); got != want {
			t.Errorf("%s got %d, expected %d: %.200q", user, got, want, body)
		}
	}
	if got, _ := c.getProfile("heap"); got != http.StatusUnauthorized {
		t.Errorf("without a login: got %d", got)
	}

	dir := t.TempDir()
	for user, want := range map[string]int{"root": cli.ExitOK, "operator": cli.ExitDenied} {
		tokenFile, file := filepath.Join(dir, user+".token"), filepath.Join(dir, user+".pprof")
		if err := os.WriteFile(tokenFile, []byte(tokens[user]), 0o600); err != nil {
			t.Fatal(err)
		}
		command := cli.NewCommand()
		command.SetOut(io.Discard)
		command.SetArgs([]string{
			"--admin-addr", c.nodes[1].address, "--token-file", tokenFile,
			"brokers", "profile", "goroutine", "--file", file,
		})
		err := command.ExecuteContext(t.Context())
		saved, missing := os.ReadFile(file)
		if cli.ExitStatus(err) != want || (missing == nil) != (want == cli.ExitOK) {
			t.Fatalf("%s: got %v and the file: %v", user, err, missing)
		}
		if missing == nil && !strings.Contains(unzip(t, saved), "adminapi.writeProfile") {
			t.Error("the profile lacks the goroutine that wrote it")
		}
	}
}

func unzip(t *testing.T, zipped []byte) string {
	t.Helper()
	r, err := gzip.NewReader(bytes.NewReader(zipped))
	if err != nil {
		t.Fatal(err)
	}
	plain, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(plain)
}

func TestProfileRequests(t *testing.T) {
	c := newCluster(t, 3)
	for _, try := range []struct {
		path   string
		header []string
		status int
		has    string
	}{
		{"goroutine?debug=2", []string{"Sec-Fetch-Site", "none"}, 200, "adminapi.writeProfile"},
		{"mutex?seconds=1&debug=1", nil, 200, "--- mutex:"},
		{"trace", []string{"Sec-Fetch-Site", "cross-site"}, 403, "another site"},
		{"trace", []string{"Origin", "http://elsewhere.example"}, 403, "another site"},
		{"cmdline", nil, 400, "expected profile (CPU), trace"},
		{"profile?seconds=301", nil, 400, "1 to 300"},
		{"profile?seconds=soon", nil, 400, "1 to 300"},
		{"heap?seconds=1", nil, 400, "-base"},
	} {
		status, body := c.getProfile(try.path, try.header...)
		if status != try.status || !strings.Contains(body, try.has) {
			t.Errorf("%s: got %d %.200q, expected %d with %q", try.path, status, body, try.status, try.has)
		}
	}
	if fraction := runtime.SetMutexProfileFraction(-1); fraction != 0 {
		t.Errorf("contention is still sampled, one in %d", fraction)
	}
	if pprof.StartCPUProfile(io.Discard) == nil {
		defer pprof.StopCPUProfile()
	}
	if status, body := c.getProfile("profile?seconds=1"); status != http.StatusServiceUnavailable {
		t.Errorf("a second CPU profile: got %d %.200q", status, body)
	}
	_, pattern := http.DefaultServeMux.Handler(httptest.NewRequest(http.MethodGet, "/debug/pprof/", nil))
	if pattern != "" {
		t.Error("a program that embeds a broker would serve profiles to everybody")
	}
}
