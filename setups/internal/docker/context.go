package docker

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
)

// adoptedHost is the string that adoptContext has put into DOCKER_HOST.
var adoptedHost atomic.Value

// namedHost is DOCKER_HOST, if the user has set it.
func namedHost() string {
	if host := os.Getenv("DOCKER_HOST"); adoptedHost.Load() != host {
		return host
	}
	return ""
}

// adoptContext sets DOCKER_HOST to the socket of the docker command's context, such as Colima's. testcontainers reads
// no contexts, and takes an engine only from the environment. Remote contexts need SSH or their own certificates, and
// are passed over.
func adoptContext(ctx context.Context) error {
	const format = "{{.Name}} {{.Endpoints.docker.Host}}"
	out, err := exec.CommandContext(ctx, "docker", "context", "inspect", "--format", format).Output()
	name, host, _ := strings.Cut(strings.TrimSpace(string(out)), " ")
	if err != nil || name == "default" || !strings.HasPrefix(host, "unix://") {
		return nil // An engine can be used without the docker command.
	}
	if err := answers(ctx, host); err != nil { // testcontainers would take another engine.
		u := noEngine(fmt.Errorf("the engine of the Docker context %s: %w", name, err))
		u.remedy = "start that engine, or choose another with `docker context use` or DOCKER_HOST"
		return u
	}
	adoptedHost.Store(host) // It comes first, so that a concurrent namedHost does not take the variable for the user's.
	return os.Setenv("DOCKER_HOST", host)
}
