package app

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/clientauth"
	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// BootstrapVariable has the address of a copy's endpoint, unless the user names another variable.
const BootstrapVariable = "KAFKA_BOOTSTRAP_SERVERS"

// placeholders are those that every copy has, beside the settings of its clients.
var placeholders = []string{"bootstrap", "copy", "service", "port", "dir", "input", "output", "schema_registry"}

// grant is one value that a process is given: as a placeholder, as a variable, or as both.
type grant struct{ placeholder, variable, value string }

// sharedGrants are those of the copies and of the user's commands, such as the output command.
func (a *App) sharedGrants() []grant {
	registry := grant{"schema_registry", "", a.registry}
	if len(a.registryEnvironment()) > 0 {
		registry.variable = RegistryVariable
	}
	return []grant{
		{"dir", "ISTER_DIR", a.scratch}, {"input", "ISTER_INPUT", a.config.Input},
		{"output", "ISTER_OUTPUT", a.config.Output}, registry,
	}
}

// grantsOf is all that one process of a copy is given. Where it runs in a container, the addresses on the loopback
// interface are replaced by some that it can reach.
func (a *App) grantsOf(r *replica, p *process) ([]grant, error) {
	grants := append(a.sharedGrants(),
		grant{"copy", "ISTER_COPY", strconv.Itoa(r.number)},
		grant{"service", "ISTER_SERVICE", r.service.name},
		grant{"port", "", strconv.Itoa(r.port)},
		// Without it a Python program's log would have the wrong times, and lose its end in a kill.
		grant{"", "PYTHONUNBUFFERED", "1"})
	if a.site.isContainer(r.service) {
		for i, g := range grants {
			if g.placeholder == "schema_registry" {
				grants[i].variable = a.registryVariableIn(r.service)
			}
			var err error
			if grants[i].value, err = a.site.containers.reachable(grants[i].value); err != nil {
				return nil, err
			}
		}
	}
	own, err := a.dependencyGrants(r, p)
	if err != nil {
		return nil, err
	}
	grants = append(grants, own...)
	files, err := a.site.guard.WriteProperties(r.fileName()+".", p.endpoint.Addr())
	for _, s := range append(files, a.site.guard.Settings()...) {
		g := grant{s.Name(), s.Variable(), s.Value}
		if s.Property == "security.protocol" && !a.config.security().IsSecured() {
			g.variable = "" // Whatever the user's environment says stays.
		}
		grants = append(grants, g)
	}
	return append(grants, grant{"bootstrap", "", p.endpoint.Addr()}), err
}

// registryVariableIn is registryEnvironment for a container, whose own variables count in place of the runner's.
func (a *App) registryVariableIn(s *service) string {
	isSet := slices.ContainsFunc(a.site.containers.templates[s].Env, func(entry string) bool {
		return strings.HasPrefix(entry, RegistryVariable+"=")
	})
	if a.registry == "" || isSet && a.config.SchemaRegistry+a.config.InputSchema == "" {
		return ""
	}
	return RegistryVariable
}

func valuesOf(grants []grant) map[string]string {
	values := map[string]string{}
	for _, g := range grants {
		values[g.placeholder] = g.value
	}
	return values
}

// variablesOf lists NAME=VALUE. Of two with one name the later counts: the user's prevail, but for the address.
func (a *App) variablesOf(grants []grant, values map[string]string, own []string) (env []string) {
	for _, g := range grants {
		if g.variable != "" {
			env = append(env, g.variable+"="+g.value)
		}
	}
	return append(append(env, expandAll(slices.Concat(a.config.Env, own), values)...),
		a.bootstrapVariable()+"="+values["bootstrap"])
}

func (a *App) bootstrapVariable() string { return cmp.Or(a.config.BootstrapEnv, BootstrapVariable) }

func expandAll(words []string, values map[string]string) (expanded []string) {
	for _, word := range words {
		expanded = append(expanded, expand(word, values))
	}
	return expanded
}

// placeholders are the values of the user's commands. Their address is plaintext, and {{port}} is that of the first
// copy that is given one.
func (a *App) placeholders() map[string]string {
	values := valuesOf(a.commandGrants())
	values["bootstrap"] = a.site.toolsAddr
	if i := slices.IndexFunc(a.site.services, a.takesPort); i >= 0 {
		values["port"] = strconv.Itoa(a.site.portsOf[a.site.services[i]][0])
	}
	return values
}

// environment is that of the user's commands.
func (a *App) environment(values map[string]string) []string {
	return slices.Concat(os.Environ(), a.host.overrides(), a.variablesOf(a.commandGrants(), values, nil))
}

// OwnClusterVariables point `ister` at a cluster that a run has started. They override the user's context and login,
// which belong to another cluster.
func OwnClusterVariables(admins []string) []string {
	const none = "," // An empty value would select the context again.
	return []string{
		client.EndpointVariable + "=" + cmp.Or(strings.Join(admins, ","), none), client.ContextVariable + "=",
		client.TokenVariable + "=", client.CAVariable + "=", client.CertificateVariable + "=",
	}
}

// inheritedDatabases are the variables of the runner's environment by which a program would find a real database.
func inheritedDatabases() []string {
	return slices.DeleteFunc([]string{"DATABASE_URL", "JDBC_DATABASE_URL"}, func(name string) bool {
		return os.Getenv(name) == ""
	})
}

// overrides keep a process from writing test data where the runner's environment points. A database's variable is
// emptied and not removed, since a program would fill a missing one from its .env file.
func (h Host) overrides() (env []string) {
	for _, name := range inheritedDatabases() {
		env = append(env, name+"=")
	}
	if h.IsAttached { // The user's environment says how to log in.
		return env
	}
	return append(env, OwnClusterVariables(h.Admins())...)
}

// tellWithheld names the databases that the program does not get, since it may fail for lack of them.
func (a *App) tellWithheld() {
	for _, name := range inheritedDatabases() {
		isGiven := slices.ContainsFunc(a.config.Env, func(entry string) bool { return strings.HasPrefix(entry, name+"=") })
		if !isGiven {
			a.host.Say(fmt.Sprintf("your %s is not passed on: give --postgres for a database of the test's own, "+
				"or --env %[1]s=... to write to a real one", name))
		}
	}
}

// takesPort reports whether a service is told its {{port}}.
func (a *App) takesPort(s *service) bool {
	return slices.Contains(placeholdersIn(slices.Concat(a.config.Env, s.env, s.command)), "port")
}

func placeholdersIn(texts []string) (names []string) {
	for _, text := range texts {
		for _, match := range placeholder.FindAllStringSubmatch(text, -1) {
			names = append(names, match[1])
		}
	}
	return names
}

// checkPlaceholders refuses those that would stay as they are. An argument may have one of another tool's.
func (c Config) checkPlaceholders(env, arguments []string) error {
	known := slices.Concat(placeholders, c.security().Names(), c.placeholderNames())
	secured := clientauth.Options{ClientCertificate: true, Mechanism: clientauth.Mechanisms[0]}.Names()
	inEnv := placeholdersIn(env)
	for _, name := range append(placeholdersIn(arguments), inEnv...) {
		switch {
		case slices.Contains(known, name):
		case slices.Contains(secured, name):
			return fmt.Errorf("{{%s}} has no value: it comes with --sasl, --tls or --tls-client-cert", name)
		case lackingDependency(name) != nil:
			return lackingDependency(name)
		case slices.Contains(inEnv, name):
			return fmt.Errorf("{{%s}} is not known: expected one of {{%s}}", name, strings.Join(known, "}}, {{"))
		}
	}
	return nil
}

// quoted returns the values as words of a shell's line.
func quoted(values map[string]string) map[string]string {
	quote := text.Word
	if runtime.GOOS == "windows" {
		quote = platform.CmdWord
	}
	words := map[string]string{}
	for name, value := range values {
		words[name] = quote(value)
	}
	return words
}
