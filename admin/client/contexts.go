package client

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// The environment variables that name a context, the file that has them, and a login.
const (
	ContextVariable     = "ISTER_CONTEXT"
	ContextFileVariable = "ISTER_CONTEXT_FILE"
	TokenVariable       = "ISTER_ADMIN_TOKEN"
	CAVariable          = "ISTER_CA_FILE"
	CertificateVariable = "ISTER_CERTIFICATE_FILE"
)

// Context is one cluster, and who somebody is there.
type Context struct {
	Name      string   `yaml:"name" json:"name"`
	Endpoints []string `yaml:"endpoints" json:"endpoints"` // admin addresses
	// CAFile has the certificates that brokers are trusted by, and CertificateFile the own certificate with
	// its key. Both are PEM; with either the brokers speak TLS.
	CAFile          string `yaml:"ca_file,omitempty" json:"ca_file,omitempty"`
	CertificateFile string `yaml:"certificate_file,omitempty" json:"certificate_file,omitempty"`
	Token           string `yaml:"token,omitempty" json:"-"`
	User            string `yaml:"user,omitempty" json:"user,omitempty"` // of the token
	// ByAddress is set by a login that named the endpoints, and no context. Commands that name them too get this context.
	ByAddress bool `yaml:"by_address,omitempty" json:"-"`

	tokenFile tokenFile
}

// Contexts is the file of contexts.
type Contexts struct {
	Current string    `yaml:"current,omitempty"`
	All     []Context `yaml:"contexts"`
}

// ContextsFile is where contexts are kept: in the user's directory for settings, unless ISTER_CONTEXT_FILE
// names another file.
func ContextsFile() (string, error) {
	if name := os.Getenv(ContextFileVariable); name != "" {
		return name, nil
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("find the directory for settings: %w; name a file with %s", err, ContextFileVariable)
	}
	return filepath.Join(dir, "ister", "contexts.yaml"), nil
}

// ReadContexts reads a file of contexts. One that does not exist has none. One that others may read or write
// is refused, since it has tokens.
func ReadContexts(name string) (Contexts, error) {
	var out Contexts
	info, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return out, nil
	case err != nil:
		return out, fmt.Errorf("read the contexts: %w", err)
	case !isPrivate(info):
		return out, fmt.Errorf("%s has tokens, and others may read or write it (%v); correct that with: chmod 600 %s", name, info.Mode().Perm(), name)
	}
	raw, err := userinput.ReadFile(name, userinput.FileBytesMax)
	if err != nil {
		return out, fmt.Errorf("read the contexts: %w", err)
	}
	root, err := userinput.YAML(raw)
	if root != nil {
		err = root.Decode(&out) // Unknown keys are let pass: a newer release may have written them.
	}
	if err != nil {
		return out, fmt.Errorf("read the contexts in %s: %w; correct the file, or remove it", name, err)
	}
	return out, nil
}

// Write replaces the file as a whole, so that no reader sees half of it. Only its owner may read it.
func (c Contexts) Write(name string) error {
	raw, err := yaml.Marshal(c)
	if err != nil {
		return fmt.Errorf("write the contexts: %w", err)
	}
	dir := filepath.Dir(name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("write the contexts: %w", err)
	}
	if err := atomicfile.WriteSynced(name, raw); err != nil {
		return fmt.Errorf("write the contexts: %w", err)
	}
	return nil
}

// Find gives the context with a name, or nil. It may be changed in place.
func (c *Contexts) Find(name string) *Context {
	if i := slices.IndexFunc(c.All, func(one Context) bool { return one.Name == name }); i >= 0 {
		return &c.All[i]
	}
	return nil
}

// Put adds a context, or replaces the one of the same name.
func (c *Contexts) Put(one Context) {
	if old := c.Find(one.Name); old != nil {
		*old = one
		return
	}
	c.All = append(c.All, one)
}

// Remove takes a context out, and reports whether it was there.
func (c *Contexts) Remove(name string) bool {
	before := len(c.All)
	c.All = slices.DeleteFunc(c.All, func(one Context) bool { return one.Name == name })
	if c.Current == name {
		c.Current = ""
	}
	return len(c.All) < before
}

// Given is what somebody said of the cluster for one command. Empty fields were not given.
type Given struct {
	Endpoints       []string
	Context         string
	CAFile          string
	CertificateFile string
	TokenFile       string
}

// NamesEndpoints reports whether a flag or a variable gives the cluster's addresses, so that no stored context does.
func (g Given) NamesEndpoints() bool {
	namesContext := g.Context != "" || os.Getenv(ContextVariable) != ""
	return len(g.Endpoints) > 0 || !namesContext && os.Getenv(EndpointVariable) != ""
}

// Resolve finds the cluster and the login. What was given wins over the environment, and that over the context
// in use. Whoever names endpoints and no context gets only the login that was made with those endpoints: a token is
// for its own cluster, and must not be sent to another.
func Resolve(given Given) (Context, error) {
	var out Context
	var err error
	isByAddress := false
	switch environment := os.Getenv(EndpointVariable); {
	case given.Context != "":
		out, err = readContext(given.Context)
	case len(given.Endpoints) > 0:
		out, isByAddress = loginAt(given.Endpoints), true
	case os.Getenv(ContextVariable) != "":
		out, err = readContext(os.Getenv(ContextVariable))
	case environment != "":
		out, isByAddress = loginAt(strings.Split(environment, ",")), true
	default:
		out, err = readContext("")
	}
	if err != nil {
		return out, err
	}
	if len(given.Endpoints) > 0 {
		out.Endpoints = given.Endpoints
	}
	if len(out.Endpoints) == 0 {
		out.Endpoints = []string{DefaultEndpoint}
	}
	if isByAddress && cmp.Or(given.CertificateFile, os.Getenv(CertificateVariable)) != "" {
		out.User, out.Token = "", "" // The token would count in place of the certificate that was asked for.
	}
	out.CAFile = cmp.Or(given.CAFile, os.Getenv(CAVariable), out.CAFile)
	out.CertificateFile = cmp.Or(given.CertificateFile, os.Getenv(CertificateVariable), out.CertificateFile)
	out.Token = cmp.Or(userinput.Token(os.Getenv(TokenVariable)), out.Token)
	if given.TokenFile != "" {
		if out.Token, err = userinput.ReadToken(given.TokenFile); err != nil {
			return out, fmt.Errorf("read the token: %w", err)
		}
		if out.Token == "" {
			return out, fmt.Errorf("read the token: %s is empty", given.TokenFile)
		}
		// A pipe, as of a shell's process substitution, can be read only once.
		if info, err := os.Stat(given.TokenFile); err == nil && info.Mode().IsRegular() && userinput.IsJWT(out.Token) {
			out.tokenFile = tokenFile{name: given.TokenFile, first: out.Token}
		}
	}
	if err := userinput.CheckSecret(out.Token); err != nil {
		return out, fmt.Errorf("read the token in %s: %w", cmp.Or(given.TokenFile, TokenVariable), err)
	}
	return out, nil
}

// loginAt is the context for endpoints that were named. Commands that name them work without a file of contexts, so one
// that cannot be read has no login.
func loginAt(endpoints []string) Context {
	var out Context
	if file, err := ContextsFile(); err == nil {
		all, _ := ReadContexts(file)
		for _, one := range all.All {
			if one.ByAddress && hasEndpoints(one.Endpoints, endpoints) && (out.Name == "" || one.Name == all.Current) {
				out = one
			}
		}
	}
	out.Endpoints = endpoints
	return out
}

// hasEndpoints reports whether each of some endpoints is among those of a context.
func hasEndpoints(of, some []string) bool {
	own, ownErr := parseEndpoints(of, false)
	named, err := parseEndpoints(some, false)
	return ownErr == nil && err == nil && !slices.ContainsFunc(named, func(u *url.URL) bool {
		return !slices.ContainsFunc(own, func(o *url.URL) bool { return *o == *u })
	})
}

// readContext finds a context by name; "" is the one in use, if there is one.
func readContext(name string) (Context, error) {
	file, err := ContextsFile()
	if err != nil && name == "" {
		return Context{}, nil // no directory for settings, so no context
	}
	if err != nil {
		return Context{}, err
	}
	all, err := ReadContexts(file)
	if err != nil {
		return Context{}, err
	}
	if name = cmp.Or(name, all.Current); name == "" {
		return Context{}, nil
	}
	if found := all.Find(name); found != nil {
		return *found, nil
	}
	return Context{}, fmt.Errorf("there is no context %q in %s; see `ister admin context list`", name, file)
}

// Options are those of a Client for the context's cluster.
func (c Context) Options() (Options, error) {
	out := Options{Endpoints: c.Endpoints, Cleartext: SaysHTTP(c.Endpoints), Token: c.Token, tokenFile: c.tokenFile}
	secure := c.CAFile != "" || c.CertificateFile != "" || slices.ContainsFunc(c.Endpoints, func(e string) bool { return strings.HasPrefix(strings.TrimSpace(e), "https://") })
	if !secure {
		return out, nil
	}
	if c.CAFile == "" && c.CertificateFile == "" {
		out.TLS = &tls.Config{MinVersion: tls.VersionTLS12} // by what this machine trusts
		return out, nil
	}
	var err error
	out.TLS, err = certs.ClientConfig(c.CAFile, c.CertificateFile)
	return out, err
}

// KafkaLogin is the user and the password by which Kafka's port knows whoever has a token: the last part of the token is
// the password of the rest. There is none without a token, or for that of an OIDC issuer: see Options.KafkaSASL.
func KafkaLogin(token string) (user, password string, ok bool) {
	at := strings.LastIndex(token, "-")
	if at < 0 || userinput.IsJWT(token) {
		return "", "", false
	}
	return token[:at], token[at+1:], true
}
