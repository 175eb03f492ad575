package app

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/clientauth"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// Deployment is how the program runs. Its fields are inputs of the verb app.start, and flags of `ister test`.
type Deployment struct {
	Command      []string `json:"command" shell:"true" doc:"the program and its arguments; {{bootstrap}}, {{copy}}, {{port}}, {{dir}}, {{input}}, {{output}} and {{schema_registry}} are replaced"`
	Copies       int64    `json:"copies" default:"2" min:"1" max:"32" doc:"processes of the program, or of each service"`
	BootstrapEnv string   `json:"bootstrap_env" default:"KAFKA_BOOTSTRAP_SERVERS" shell:"true" doc:"the variable that gets the bootstrap address"`
	Env          []string `json:"env" shell:"true" doc:"more variables, as NAME=VALUE, with the same placeholders"`

	Services       string   `json:"services" shell:"true" doc:"in place of the command: a YAML file of several services"`
	Image          string   `json:"image" shell:"true" doc:"run the program in containers of this image"`
	Compose        string   `json:"compose" shell:"true" doc:"in place of the command: a Compose file, whose Kafka is replaced"`
	ComposeService []string `json:"compose_service" doc:"a service of that file to test; default: those that it builds"`

	Listen        string `json:"listen" doc:"a fixed bootstrap address, such as localhost:9092"`
	TLS           bool   `json:"tls" doc:"the program must use TLS; it gets a generated CA"`
	TLSClientCert bool   `json:"tls_client_cert" doc:"it must also show a client certificate, which it gets"`
	SASL          string `json:"sasl" doc:"the program must log in by PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512"`
	SASLUser      string `json:"sasl_user" doc:"the user for SASL; default: app"`
	SASLPassword  string `json:"sasl_password" doc:"the password for SASL; default: a generated one"`
}

// copiesMax bounds the copies of one service.
const copiesMax = 32

// soleService names the copies of a program that is no set of services: "copy 1".
const soleService = "copy"

// service is a part of the program whose copies are alike.
type service struct {
	name    string
	command []string // of an image: in place of its own, if any
	image   string
	copies  int
	env     []string // NAME=VALUE, after those of the deployment
	dir     string   // "": the runner's
	// isConsumer is false for one that may never read a topic, so that nothing waits for it to.
	isConsumer bool
}

// layout is all that a deployment and its files say.
type layout struct {
	services []*service
	topics   []string     // between the services
	compose  *composeFile // or nil
}

func (l layout) copies() (n int) {
	for _, s := range l.services {
		n += s.copies
	}
	return n
}

func (l layout) isContainer(s *service) bool { return l.compose != nil || s.image != "" }

func (l layout) hasContainers() bool { return slices.ContainsFunc(l.services, l.isContainer) }

// layout reads the deployment's files. Its error is a *SettingError.
func (d Deployment) layout() (layout, error) {
	copies := int(max(1, d.Copies))
	switch {
	case d.Services != "" && (len(d.Command) > 0 || d.Image != "" || d.Compose != ""):
		return layout{}, mistake("services", "the file says what runs: give no program, image or Compose file")
	case d.Compose != "" && (len(d.Command) > 0 || d.Image != ""):
		return layout{}, mistake("compose", "the file says what runs: leave out the program and the image")
	case d.Compose == "" && len(d.ComposeService) > 0:
		return layout{}, mistake("compose_service", "it names a service of a Compose file, and there is none")
	case d.Services != "":
		return readServices(d.Services, copies)
	case d.Compose != "":
		return readCompose(d.Compose, d.ComposeService, copies)
	}
	s := &service{name: soleService, command: d.Command, image: d.Image, copies: copies, isConsumer: true}
	if s.image == "" {
		if _, err := s.isShellLine(); err != nil {
			return layout{}, &SettingError{"command", err}
		}
	}
	return layout{services: []*service{s}}, nil
}

// Outline is what others need to know of a deployment.
type Outline struct {
	// Services are the names that a fault may be given. One program has none.
	Services []string
	Copies   int      // of all services
	Topics   []string // that must be created for it
}

// Outline reads the deployment's files. Its error is a *SettingError.
func (d Deployment) Outline() (Outline, error) {
	l, err := d.layout()
	return Outline{Services: l.names(), Copies: l.copies(), Topics: l.topics}, err
}

func (l layout) names() (names []string) {
	for _, s := range l.services {
		if s.name != soleService || len(l.services) > 1 {
			names = append(names, s.name)
		}
	}
	return names
}

// services lists the names of the services. One program has none.
func (a *App) services() []string { return a.site.names() }

// copiesNamed returns the copy of a name, such as "billing 1", or all copies of a service. One program's copies also go
// by their numbers. "" gives none.
func (a *App) copiesNamed(name string) (named []*replica, err error) {
	var known []string
	for _, r := range a.copies {
		if r.name == name || r.service.name == name || len(a.site.services) == 1 && fmt.Sprint(r.number) == name {
			named = append(named, r)
		}
		if r.number == 1 {
			known = append(known, fmt.Sprintf("%s 1 to %[1]s %d", r.service.name, r.service.copies))
		}
	}
	if named == nil && name != "" {
		return nil, fmt.Errorf("there is no %s: expected %s", excerpt(name),
			strings.Join(append(known, a.services()...), ", "))
	}
	return named, nil
}

func (d Deployment) security() clientauth.Options {
	return clientauth.Options{
		TLS: d.TLS, ClientCertificate: d.TLSClientCert, Mechanism: d.SASL, User: d.SASLUser, Password: d.SASLPassword,
	}
}

// checkEnvironment finds the mistakes in a deployment.
func (c Config) checkEnvironment() error {
	if strings.ContainsAny(c.BootstrapEnv, "=$ \t") {
		return mistake("bootstrap_env", "%q is not the name of a variable, such as KAFKA_BROKERS", c.BootstrapEnv)
	}
	if err := c.security().Check(); err != nil {
		return &SettingError{"sasl", err}
	}
	for _, entry := range c.Env {
		if name, _, ok := strings.Cut(entry, "="); !ok || name == "" {
			return mistake("env", "%q is not NAME=VALUE", entry)
		}
	}
	if err := c.checkPlaceholders(c.Env, nil); err != nil {
		return &SettingError{"env", err}
	}
	l, err := c.layout()
	if err != nil {
		return err
	}
	for _, s := range l.services {
		if err := c.checkPlaceholders(s.env, s.command); err != nil && c.Services != "" {
			return mistake("services", "%s, service %s: %w", text.Show(c.Services), s.name, err)
		} else if err != nil {
			return &SettingError{"command", err}
		}
	}
	if l.hasContainers() && runtime.GOOS == "windows" {
		return mistake("command", "containers are tested on Linux and macOS, not on Windows: use WSL")
	}
	return c.checkListen(l)
}

// isShellLine reports a command that is one word with spaces and no file: a line for the shell. Any other command
// must begin with a program.
func (s *service) isShellLine() (bool, error) {
	if len(s.command) == 0 || strings.TrimSpace(s.command[0]) == "" {
		return false, errors.New("there is no program to test")
	}
	program, file := s.command[0], s.command[0]
	if s.dir != "" && !filepath.IsAbs(program) {
		file = filepath.Join(s.dir, program)
	}
	_, err := exec.LookPath(map[bool]string{true: program, false: file}[filepath.Base(program) == program])
	if err == nil {
		return false, nil
	}
	if len(s.command) == 1 && strings.ContainsAny(program, " \t\n") {
		return true, nil
	}
	shown := text.Show(program)
	switch info, statErr := os.Stat(file); {
	case statErr == nil && info.IsDir():
		return false, fmt.Errorf("%s is a directory: expected a program", shown)
	case statErr == nil && (errors.Is(err, os.ErrPermission) || info.Mode()&0o111 == 0):
		return false, fmt.Errorf("%s is not executable: put its interpreter first, as in python3 %[1]s", shown)
	case statErr == nil:
		return false, fmt.Errorf("%s is not on PATH: write ./%[1]s for the file in %s", shown,
			cmp.Or(s.dir, "this directory"))
	case strings.Contains(program, "="):
		return false, fmt.Errorf("%s is not a program: to set a variable, begin with env %[1]s", shown)
	}
	return false, fmt.Errorf("the program %s is not found: expected a name on PATH, or a path", shown)
}
