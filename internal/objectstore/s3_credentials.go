package objectstore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

const (
	// machineRoleTimeout is short, since outside a cloud nothing answers at the address of the instance metadata.
	machineRoleTimeout = 3 * time.Second
	roleTimeout        = 30 * time.Second

	credentialsAdvice = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, " +
		"or give the machine a role; for a public bucket add ?anonymous=true to the location"
)

// profile is the chosen profile of the shared AWS files.
type profile struct {
	name string
	keys map[string]string // empty: there is no such profile
	// err is why it cannot be used. That matters only if the credentials are to come from it.
	err error
}

func readProfile() profile {
	p := profile{name: cmp.Or(os.Getenv("AWS_PROFILE"), "default"), keys: map[string]string{}}
	home, noHome := os.UserHomeDir()
	for _, file := range [][2]string{{"AWS_CONFIG_FILE", "config"}, {"AWS_SHARED_CREDENTIALS_FILE", "credentials"}} {
		named := os.Getenv(file[0])
		if named == "" && noHome != nil {
			continue
		}
		path := cmp.Or(named, filepath.Join(home, ".aws", file[1]))
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) || err != nil && named == "" {
			continue // Services often may not look into the home directory.
		}
		if err != nil {
			p.err = fmt.Errorf("%s: %w", file[0], err)
			continue
		}
		if err := p.addKeys(text); err != nil {
			// The parser's message repeats the line, which may hold a secret.
			p.err = fmt.Errorf("%s has a line that is neither [PROFILE] nor NAME = VALUE", path)
		}
	}
	switch {
	case p.err != nil:
	case len(p.keys) == 0 && p.name != "default":
		p.err = errors.New("AWS_PROFILE names it, but the AWS files do not have it")
	case p.keys["role_arn"] != "":
		p.err = errors.New("role_arn is not supported: use `aws configure export-credentials` as credential_process")
	}
	return p
}

// addKeys takes the profile's keys from the text of one file.
func (p profile) addKeys(text []byte) error {
	sections, err := ini.Load(text)
	if err != nil {
		return err
	}
	// A command keeps its quotes, and any # or ; inside them.
	verbatim, err := ini.LoadSources(ini.LoadOptions{IgnoreInlineComment: true, PreserveSurroundedQuote: true}, text)
	if err != nil {
		return err
	}
	for _, form := range []string{"%s", "profile %s", "profile '%s'", `profile "%s"`} {
		name := fmt.Sprintf(form, p.name)
		keys := sections.Section(name).KeysHash()
		if keys[processKey] != "" {
			keys[processKey] = verbatim.Section(name).Key(processKey).Value()
		}
		maps.Copy(p.keys, keys)
	}
	return nil
}

// provider prefers a profile's keys and SSO to its credential_process.
func (p profile) provider() credentials.Provider {
	hasOtherSource := p.keys["aws_access_key_id"]+p.keys["aws_secret_access_key"]+p.keys["sso_role_name"] != ""
	if command := p.keys[processKey]; command != "" && !hasOtherSource {
		return &processProvider{command: command}
	}
	return &credentials.FileAWSCredentials{}
}

// credentialChain looks for credentials where the AWS tools do: in the environment, in the profile, and then from a
// role. Unlike minio's chain it stops at a source that is set up and fails. Going on to the next source would act under
// another identity, or anonymously. minio calls it from one goroutine at a time.
type credentialChain struct {
	profile profile
	current credentials.Provider // nil: none has answered yet
}

// IsExpired implements credentials.Provider.
func (c *credentialChain) IsExpired() bool { return c.current == nil || c.current.IsExpired() }

// Retrieve implements credentials.Provider.
func (c *credentialChain) Retrieve() (credentials.Value, error) {
	return c.RetrieveWithCredContext(nil)
}

// RetrieveWithCredContext implements credentials.Provider.
func (c *credentialChain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	for _, source := range c.sources() {
		var value credentials.Value
		err := source.err
		if err == nil {
			value, err = source.provider.RetrieveWithCredContext(cc)
		}
		if err == nil && (value.AccessKeyID == "") != (value.SecretAccessKey == "") {
			err = errors.New("got only one of the access key and its secret, expected both")
		}
		var away *url.Error
		switch {
		case err != nil && (c.current != nil || source.isRemote && errors.As(err, &away)):
			return value, failure(Unavailable, "try again", fmt.Errorf("%s: %w", source.failure, err))
		case err != nil:
			return value, failure(Denied, credentialsAdvice, fmt.Errorf("%s: %v", source.failure, err))
		case value.AccessKeyID != "":
			c.current = source.provider
			return value, nil
		}
	}
	return credentials.Value{}, failure(Denied, credentialsAdvice, errors.New(noCredentials))
}

const noCredentials = "found no credentials in the environment or the AWS files"

// credentialSource is one link of the chain.
type credentialSource struct {
	failure  string // begins the message when it fails
	provider credentials.Provider
	err      error // it fails without being asked
	isRemote bool  // it is set up, so that silence means an outage
}

func (c *credentialChain) sources() []credentialSource {
	out := []credentialSource{
		{failure: "credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", provider: &credentials.EnvAWS{}},
		{failure: "credentials in the MINIO variables", provider: &credentials.EnvMinio{}},
	}
	if p := c.profile; p.err != nil || len(p.keys) > 0 {
		failure := "credentials of the AWS profile " + p.name
		out = append(out, credentialSource{failure: failure, provider: p.provider(), err: p.err})
	}
	role := &credentials.IAM{Client: &http.Client{Timeout: roleTimeout}}
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		_, role.Endpoint = configuredEndpoint("STS", c.profile)
		failure := "credentials for AWS_WEB_IDENTITY_TOKEN_FILE"
		return append(out, credentialSource{failure: failure, provider: role, isRemote: true})
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		return append(out, credentialSource{failure: "credentials of the container", provider: role, isRemote: true})
	case isSet("AWS_EC2_METADATA_DISABLED"):
		return out
	}
	role.Endpoint = strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
	role.Client = &http.Client{Timeout: machineRoleTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	return append(out, credentialSource{failure: noCredentials + ", and the machine gives no role", provider: role})
}
