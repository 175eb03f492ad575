//go:build unix

package docker

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheEngineOfTheDockerContextIsTaken(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir) // The whole path may be too long for a socket.
	t.Setenv("PATH", dir)
	if err := os.WriteFile(filepath.Join(dir, "docker"), []byte("#!/bin/sh\necho \"$SAYS\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	engine, err := net.Listen("unix", "up.sock")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = engine.Close() }()
	go func() { _ = http.Serve(engine, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})) }()

	for says, want := range map[string]string{
		"colima unix://up.sock": "unix://up.sock", "default unix://up.sock": "", "far ssh://127.0.0.1:1": "", "": "",
	} {
		t.Setenv("DOCKER_HOST", "")
		t.Setenv("SAYS", says)
		if err := adoptContext(t.Context()); err != nil || os.Getenv("DOCKER_HOST") != want || namedHost() != "" {
			t.Errorf("%q: got %q, %v, expected %q", says, os.Getenv("DOCKER_HOST"), err, want)
		}
	}
	t.Setenv("SAYS", "colima unix://down.sock")
	if err := adoptContext(t.Context()); err == nil || !strings.Contains(err.Error(), "context colima") {
		t.Errorf("an engine that is stopped: %v", err)
	}
}
