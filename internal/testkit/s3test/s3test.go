// Package s3test runs a real S3 server on loopback for tests, scenarios and benchmarks: `rclone serve s3`, which checks
// signatures and checksums and serves ranges. Each object is a file below the server's directory.
package s3test

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// Bucket is the bucket that every server has.
	Bucket = "ister"

	startTimeout = 30 * time.Second
	pollInterval = 20 * time.Millisecond
	// startsMax allows for a port that an outgoing connection holds for a moment.
	startsMax = 3
)

// ErrNotInstalled is wrapped by the error of New where there is no rclone that serves S3.
var ErrNotInstalled = errors.New("an S3 server needs rclone 1.65 or newer on the PATH: " +
	"install it from rclone.org, or with `micromamba install -c conda-forge rclone`")

// Options configure a server.
type Options struct {
	// Dir holds the objects, as Dir/Bucket/NAME. It is created, and never removed.
	Dir string
	// StagingDir, if set, gets each upload before Dir does, which doubles the writes. Without it, rclone serves an object
	// as empty for up to a second if it has listed the object's folder just as the upload ended.
	StagingDir string
	// Address is where the server listens. The default is a free port that nothing reserves: another program may take
	// it before the server has started, or while it is stopped.
	Address string
	// Log gets the server's output. Nil discards it.
	Log io.Writer
	// StartProcess replaces cmd.Start, for a caller that keeps track of its children. The server calls cmd.Wait.
	StartProcess func(cmd *exec.Cmd) error
}

// Server is an S3 server that keeps its address, keys and objects when it is stopped and started. Start and Stop must
// not be called at the same time.
type Server struct {
	options         Options
	program         string
	address         string
	key, secret     string
	process         *os.Process   // nil while it is stopped
	processHasEnded chan struct{} // closed when process has been waited for
}

// New starts a server and returns when it answers. The context bounds only the start: call Stop.
func New(ctx context.Context, options Options) (*Server, error) {
	program, err := exec.LookPath("rclone")
	if err != nil {
		return nil, ErrNotInstalled
	}
	// An older rclone prints the help of `serve`, and succeeds.
	help, err := exec.CommandContext(ctx, program, "serve", "s3", "--help").Output()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil || !strings.Contains(string(help), "--auth-key") {
		return nil, fmt.Errorf("%s has no `serve s3`: %w", program, ErrNotInstalled)
	}
	if options.Dir == "" {
		return nil, errors.New("start an S3 server: got no directory, expected one for its objects")
	}
	if options.Dir, err = filepath.Abs(options.Dir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Join(options.Dir, Bucket), 0o700); err != nil {
		return nil, fmt.Errorf("start an S3 server: %w", err)
	}
	if options.StartProcess == nil {
		options.StartProcess = (*exec.Cmd).Start
	}
	listener, err := net.Listen("tcp", cmp.Or(options.Address, "127.0.0.1:0"))
	if err != nil {
		return nil, fmt.Errorf("start an S3 server: %w", err)
	}
	s := &Server{options: options, program: program, address: listener.Addr().String()}
	s.key, s.secret = rand.Text(), rand.Text()
	if err := listener.Close(); err != nil {
		return nil, err
	}
	if err := s.Start(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// Address is the server's HOST:PORT. It speaks no TLS.
func (s *Server) Address() string { return s.address }

// Location names the bucket for --remote-store or a backup.
func (s *Server) Location() string {
	return "s3://" + Bucket + "?endpoint=http://" + s.address + "&region=us-east-1"
}

// Env has the NAME=VALUE pairs that give a client the server's keys, and keep it from looking for others.
func (s *Server) Env() []string {
	return []string{
		"AWS_ACCESS_KEY_ID=" + s.key, "AWS_SECRET_ACCESS_KEY=" + s.secret, "AWS_SESSION_TOKEN=",
		"AWS_EC2_METADATA_DISABLED=true",
	}
}

// Start starts a stopped server again and returns when it answers. It does nothing to one that runs.
func (s *Server) Start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for starts := 1; s.process == nil; starts++ {
		err := s.spawn()
		if err == nil {
			if err = s.awaitAnswer(ctx); err != nil {
				s.Stop()
			}
		}
		if err != nil && (starts == startsMax || ctx.Err() != nil) {
			return fmt.Errorf("start an S3 server at %s: %w", s.address, err)
		}
	}
	return nil
}

func (s *Server) spawn() error {
	// The server checks the MD5 of an upload, and is spared its further hashes: for ETags it would hash a whole object
	// for each range that it serves. Its removal of empty folders would race with uploads into them.
	cmd := exec.Command(s.program, "serve", "s3", s.options.Dir, "--addr", s.address,
		"--auth-key", s.key+","+s.secret, "--etag-hash", "", "--no-cleanup", "--config", "",
		"--no-checksum", "--ignore-checksum", "--buffer-size", "0", "--dir-cache-time", "1s")
	if dir := s.options.StagingDir; dir != "" {
		// Without --inplace an upload has a temporary name in Dir, which the server can list as an object for a second.
		cmd.Args = append(cmd.Args, "--vfs-cache-mode", "writes", "--vfs-write-back", "0", "--cache-dir", dir, "--inplace")
	}
	cmd.Env = slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "RCLONE_") })
	cmd.Stdout, cmd.Stderr = s.options.Log, s.options.Log
	if err := s.options.StartProcess(cmd); err != nil {
		return err
	}
	hasEnded := make(chan struct{})
	s.process, s.processHasEnded = cmd.Process, hasEnded
	go func() {
		defer close(hasEnded)
		_ = cmd.Wait() // It ends by being killed, or has said why in its log.
	}()
	return nil
}

func (s *Server) awaitAnswer(ctx context.Context) error {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for range sleep.Every(ctx, pollInterval) {
		request, err := http.NewRequestWithContext(ctx, http.MethodHead, "http://"+s.address, nil)
		if err != nil {
			return err
		}
		if response, err := client.Do(request); err == nil {
			return response.Body.Close()
		}
		select {
		case <-s.processHasEnded:
			return errors.New("rclone ended at once: see its log")
		default:
		}
	}
	return context.Cause(ctx)
}

// Stop kills the server and waits for its end, after which connections are refused. It does nothing to a stopped one.
func (s *Server) Stop() {
	if s.process == nil {
		return
	}
	_ = s.process.Kill() // It fails only if the process has ended.
	<-s.processHasEnded
	s.process = nil
}
