package objectstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"github.com/google/shlex"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	processKey = "credential_process"
	// processTimeout leaves a person the time to confirm a login.
	processTimeout = 2 * time.Minute
)

// processProvider runs a profile's credential_process as the AWS CLI does. minio's own provider knows no quotes, needs
// an argument, and runs the command for every request if the credentials do not expire.
type processProvider struct {
	command string
	expiry  *credentials.Expiry // nil: the credentials do not expire
}

// IsExpired implements credentials.Provider.
func (p *processProvider) IsExpired() bool { return p.expiry != nil && p.expiry.IsExpired() }

// RetrieveWithCredContext implements credentials.Provider. The command outlasts the request that needs it, since
// requests with short deadlines would otherwise never get credentials.
func (p *processProvider) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return p.Retrieve()
}

// Retrieve implements credentials.Provider. Errors repeat neither arguments nor output, which may hold secrets.
func (p *processProvider) Retrieve() (credentials.Value, error) {
	output, err := p.run()
	if err != nil {
		return credentials.Value{}, fmt.Errorf("%s: %w", processKey, err)
	}
	var got struct {
		Version                                    int
		AccessKeyID, SecretAccessKey, SessionToken string
		Expiration                                 time.Time
	}
	if json.Unmarshal(output, &got) != nil || got.Version > 1 || got.AccessKeyID == "" {
		return credentials.Value{}, errors.New(processKey + ": got other output, expected JSON with Version 1, " +
			"AccessKeyId, SecretAccessKey, and any Expiration as in 2030-01-31T12:00:00Z")
	}
	p.expiry = nil
	if !got.Expiration.IsZero() {
		p.expiry = &credentials.Expiry{}
		p.expiry.SetExpiration(got.Expiration, credentials.DefaultExpiryWindow)
	}
	return credentials.Value{
		AccessKeyID: got.AccessKeyID, SecretAccessKey: got.SecretAccessKey, SessionToken: got.SessionToken,
		Expiration: got.Expiration, SignerType: credentials.SignatureV4,
	}, nil
}

func (p *processProvider) run() ([]byte, error) {
	line := p.command
	if runtime.GOOS == "windows" { // A backslash there is part of a path, and escapes nothing.
		line = strings.ReplaceAll(line, `\`, `\\`)
	}
	words, err := shlex.Split(line)
	if err != nil {
		return nil, errors.New("got an open quote or a backslash at the end, expected a whole command")
	}
	if len(words) == 1 {
		if _, err := exec.LookPath(words[0]); err != nil {
			words = strings.Fields(words[0]) // The quotes may be around a command with its arguments.
		}
	}
	if len(words) == 0 {
		return nil, errors.New("got nothing, expected a command")
	}
	ctx, cancel := context.WithTimeout(context.Background(), processTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.WaitDelay = time.Second // An agent that the command has started may keep its output open.
	output, err := cmd.Output()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return output, nil
	}
	if ctx.Err() != nil {
		return nil, fmt.Errorf("%s has not ended within %s", words[0], processTimeout)
	}
	if exit, hasRun := errors.AsType[*exec.ExitError](err); hasRun {
		return nil, fmt.Errorf("%s: %w: %.300q", words[0], err, strings.TrimSpace(string(exit.Stderr)))
	}
	return nil, err
}
