//go:build linux && containers

// These tests need a Docker engine, Compose and a static test binary:
//
//	CGO_ENABLED=0 .ci/with-docker go test -tags containers -run Container ./scenarios/internal/command

package command

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/runfile"
)

// asRunner, as the first argument, makes the test binary `ister test`.
const asRunner = "as-runner"

func init() {
	if len(os.Args) > 1 && os.Args[1] == asRunner {
		command := NewTestCommand()
		command.SetArgs(os.Args[2:])
		fmt.Println(command.Execute())
		os.Exit(0)
	}
}

func docker(t *testing.T, arguments ...string) string {
	t.Helper()
	out, err := exec.Command("docker", arguments...).CombinedOutput()
	if err != nil {
		t.Fatalf("docker %s: %v\n%s", arguments, err, out)
	}
	return string(out)
}

// serviceImage builds an image whose entrypoint is the service, under a user who is not the runner's.
func serviceImage(t *testing.T) string {
	file := fileOf(t, "Dockerfile", fmt.Sprintf("FROM scratch\nCOPY service /\nUSER 4321\nENTRYPOINT [%q, %q]\n",
		"/service", asService))
	name, dir := "service-"+strings.ToLower(rand.Text()), filepath.Dir(file)
	if out, err := exec.Command("install", os.Args[0], filepath.Join(dir, "service")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	docker(t, "build", "--tag", name, dir)
	t.Cleanup(func() { docker(t, "rmi", name) })
	return name
}

// inEngine lists all that the engine has.
func inEngine(t *testing.T) string {
	return docker(t, "ps", "--all", "--quiet") + docker(t, "network", "ls", "--quiet") +
		docker(t, "volume", "ls", "--quiet") +
		docker(t, "images", "--filter", "dangling=false", "--format", "{{.Repository}}")
}

// awaitContainers waits until the store and the three copies of the Compose file run.
func awaitContainers(t *testing.T) {
	for until := time.Now().Add(2 * time.Minute); len(strings.Fields(docker(t, "ps", "--quiet"))) < 4; {
		if time.Now().After(until) || sleep.For(t.Context(), 200*time.Millisecond) != nil {
			t.Error("the containers have not started")
			return
		}
	}
}

func TestContainers(t *testing.T) {
	image := serviceImage(t)
	before := inEngine(t)
	run := func(name string, test func(*testing.T, *programRig)) {
		t.Run(name, func(t *testing.T) {
			test(t, newProgramRig(t))
			if inEngine(t) != before {
				t.Errorf("the engine has\n%s\nand had\n%s", inEngine(t), before)
			}
		})
	}
	run("signals reach an image's copies", func(t *testing.T, r *programRig) {
		code, out := r.deployed("--faults kill,freeze-before-commit,restart --tls-client-cert --sasl scram-sha-512 " +
			"--listen kafka:9092 --image " + image + " -- -port 8080 -seed kafka:9092")
		r.expect(code, out, runfile.ExitPass, "with SIGTERM")
		if strings.Contains(out, "did not leave") {
			t.Errorf("SIGTERM has not reached the program:\n%s", out)
		}
	})
	run("localhost is the runner's for one copy", func(t *testing.T, r *programRig) {
		address := "localhost:" + closedPort(t)
		code, out := r.deployed("--copies 1 --faults kill --listen " + address + " --image " + image +
			" -- -seed " + address)
		r.expect(code, out, runfile.ExitPass)
	})
	run("the log of a container that fails is shown", func(_ *testing.T, r *programRig) {
		code, out := r.deployed("--image " + image + " -- -no-such-flag")
		r.expect(code, out, runfile.ExitStep, "exited 3 times", "exit status 2", "to serve HTTP at")
	})
	compose := fileOf(t, "compose.yaml", strings.ReplaceAll(`
version: "3.8"
x-ister: {topics: [charges]}
services:
  kafka: {image: apache/kafka, ports: ["9092:9092"]}
  ui: {image: not-there, depends_on: [kafka]}
  store: {image: IMAGE, command: -from none -port 5432, volumes: ["data:/data"]}
  billing:
    build: .
    image: IMAGE
    container_name: billing
    command: -to charges -seed kafka:9092 -needs http://store:5432
    depends_on: [kafka, store]
    ports: ["127.0.0.1:18080:8080"]
    restart: always
  invoicing: {image: IMAGE, command: -from charges, x-ister: {copies: 1}}
volumes: {data: {}}
`, "IMAGE", image))
	dockerfile := filepath.Join(filepath.Dir(compose), "Dockerfile")
	if err := os.WriteFile(dockerfile, []byte("FROM "+image+"\nENV BUILT=1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run("a Compose file keeps all but its Kafka", func(_ *testing.T, r *programRig) {
		code, out := r.deployed("--faults kill --compose " + compose)
		r.expect(code, out, runfile.ExitPass, "killed billing", "killed invoicing 1", "the place of kafka")
	})
	run("an interrupt leaves nothing", func(t *testing.T, r *programRig) {
		ctx, interrupt := context.WithCancel(r.ctx)
		r.ctx = ctx
		var code int
		var out string
		var running sync.WaitGroup
		running.Go(func() { code, out = r.deployed("--compose " + compose) })
		awaitContainers(t)
		interrupt()
		running.Wait()
		r.expect(code, out, runfile.ExitInterrupted)
	})
	run("clean removes what a killed runner has left", func(t *testing.T, r *programRig) {
		runner := exec.Command(os.Args[0], asRunner, "--input", "orders", "--output", "invoices",
			"--broker-addr", r.address, "--runs-dir", r.runs, "--compose", compose)
		if err := runner.Start(); err != nil {
			t.Fatal(err)
		}
		awaitContainers(t)
		_, _ = runner.Process.Kill(), runner.Wait() // It ends by the signal.
		var printed strings.Builder
		clean := []string{"clean", "--all", "--runs-dir", r.runs}
		if code := execute(r.ctx, NewCommand(), clean, &printed, &printed); code != 0 {
			t.Errorf("exit code %d:\n%s", code, &printed)
		}
	})
}
