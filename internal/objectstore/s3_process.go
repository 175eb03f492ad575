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
	"unicode"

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
	words, err := profileWords(p.command)
	if err != nil {
		return nil, err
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

// profileWords splits text of the AWS files at white space. Quotes and backslashes work as in a shell, but nothing is
// expanded, and there are no operators. A word that begins with # or ; begins a comment.
func profileWords(text string) (words []string, err error) {
	var word strings.Builder
	var quote rune
	var isEscaped, isInWord bool
	for _, c := range text + " " {
		switch {
		case isEscaped:
			if quote != 0 && c != quote && c != '\\' {
				word.WriteByte('\\')
			}
			word.WriteRune(c)
			isEscaped = false
		case c == '\\' && quote != '\'' && runtime.GOOS != "windows":
			isEscaped = true
			isInWord = true
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(c)
		case c == '\'' || c == '"':
			quote = c
			isInWord = true
		case !isInWord && (c == '#' || c == ';'):
			return words, nil
		case !unicode.IsSpace(c):
			word.WriteRune(c)
			isInWord = true
		case isInWord:
			words = append(words, word.String())
			word.Reset()
			isInWord = false
		}
	}
	if isInWord {
		return nil, errors.New("got an open quote or a backslash at the end, expected a whole command")
	}
	return words, nil
}
