package app

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"
	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/text"
)

// composeFile is what the runner must know of a Compose file. All else is left to Compose.
type composeFile struct {
	path     string
	services []*composeService
	// supporting are started once, each after those that it depends on.
	supporting []*composeService
	// replaced are Kafka and its schema registry. leftOut would need them, and are not tested.
	replaced, leftOut []string
	volumes           types.Volumes
	// These match HOST:PORT of the replaced services.
	broker, registry *regexp.Regexp
}

// composeService is one service of the file, with its variables replaced and what it extends merged in.
type composeService struct {
	types.ServiceConfig
	name  string
	isJob bool // another service waits for it to complete
}

// The images that the cluster takes the place of, by the last part of their names, and the variables of a broker.
var (
	brokerImage    = regexp.MustCompile(`^((cp-)?kafka(-native)?|cp-server|confluent-local|redpanda|ister)([:@].*)?$`)
	registryImage  = regexp.MustCompile(`schema-registry([:@].*)?$|^karapace`)
	quorumImage    = regexp.MustCompile(`^(cp-)?zookeeper([:@].*)?$`)
	brokerVariable = regexp.MustCompile(`\bKAFKA_(CFG_)?(ADVERTISED_LISTENERS|PROCESS_ROLES)\b`)
)

// readCompose reads a file as Compose does, with .env, include and extends. Its error is a *SettingError.
func readCompose(file string, tested []string, copies int) (layout, error) {
	project, err := loadCompose(file)
	var l layout
	if err == nil {
		l, err = layoutOf(project, tested, copies)
	}
	if err != nil {
		return l, mistake("compose", "%s: %w", text.Show(file), err)
	}
	l.compose.path = file
	return l, nil
}

// composeProject is the project's name while its file is only read.
const composeProject = "ister"

func loadCompose(file string) (*types.Project, error) {
	// The library warns of such things as a variable that is not set. Compose repeats that, into the run's log.
	logrus.SetOutput(io.Discard)
	options, err := cli.NewProjectOptions([]string{file},
		cli.WithName(composeProject), cli.WithOsEnv, cli.WithEnvFiles(), cli.WithDotEnv)
	if err != nil {
		return nil, err
	}
	return options.LoadProject(context.Background()) // It reads only local files.
}

func layoutOf(project *types.Project, tested []string, copies int) (l layout, err error) {
	all, err := composeServices(project)
	if err != nil {
		return l, err
	}
	if l.services, err = chooseTested(all, tested, copies); err != nil {
		return l, err
	}
	own, err := ownKeys(project.Extensions, "topics")
	if err != nil {
		return l, err
	}
	if l.topics, err = parseTopics(own["topics"]); err != nil {
		return l, err
	}
	l.compose = &composeFile{services: slices.Clone(all), volumes: project.Volumes}
	l.compose.sort(slices.DeleteFunc(all, func(s *composeService) bool {
		return slices.ContainsFunc(l.services, func(t *service) bool { return t.name == s.name })
	}))
	return l, nil
}

// ownExtension is the key under which a Compose file has the settings of a services file.
const ownExtension = "x-ister"

// ownKeys returns those settings as the parser of a services file takes them, or nil.
func ownKeys(extensions types.Extensions, known ...string) (map[string]*yaml.Node, error) {
	value, ok := extensions[ownExtension]
	if !ok {
		return nil, nil
	}
	var node yaml.Node
	if err := node.Encode(value); err != nil {
		return nil, err
	}
	forgetLines(&node)
	return keysOf(&node, ownExtension, known...)
}

// forgetLines keeps errors from naming the lines of a text that the user has never seen.
func forgetLines(node *yaml.Node) {
	node.Line = 0
	for _, child := range node.Content {
		forgetLines(child)
	}
}

// override is a second file, which gives the run's own names to the images and containers that the first one names.
// Without it a build would take the user's tag, and a container of the user's would be in the way. It also keeps the
// services from writing to the user's volumes and directories.
func (f *composeFile) override(project string) ([]byte, error) {
	services := map[string]map[string]any{}
	volumes := map[string]map[string]any{}
	for _, s := range f.services {
		names := map[string]any{}
		if mounts := f.protect(s, project, volumes); len(mounts) > 0 {
			names["volumes"] = mounts
		}
		if s.Build != nil && s.Image != "" {
			names["image"] = project + "-" + strings.ToLower(s.name)
		}
		if s.ContainerName != "" && !slices.Contains(f.supporting, s) { // Others may reach it by that name.
			names["container_name"] = project + "-" + s.name
		}
		if len(names) > 0 {
			services[s.name] = names
		}
	}
	return yaml.Marshal(map[string]any{"services": services, "volumes": volumes})
}

// protect returns the mounts that replace the writable ones of a service; Compose merges them by their targets. A
// directory becomes read-only. A volume becomes an empty one of the run's own, which is added to volumes.
func (f *composeFile) protect(
	s *composeService, project string, volumes map[string]map[string]any,
) (mounts []types.ServiceVolumeConfig) {
	for _, mount := range s.Volumes {
		declared, isDeclared := f.volumes[mount.Source]
		// The loader names a volume that has no name of its own after the project.
		isOfProject := declared.Name == composeProject+"_"+mount.Source && len(declared.DriverOpts) == 0
		switch {
		case mount.ReadOnly:
			continue
		case mount.Type == types.VolumeTypeBind:
			mount.ReadOnly = true
		case mount.Type == types.VolumeTypeVolume && isDeclared && (bool(declared.External) || !isOfProject):
			mount.Source = project + "-" + mount.Source
			volumes[mount.Source] = map[string]any{}
		default:
			continue
		}
		// Compose replaces variables in this file too.
		mount.Source = strings.ReplaceAll(mount.Source, "$", "$$")
		mount.Target = strings.ReplaceAll(mount.Target, "$", "$$")
		mounts = append(mounts, mount)
	}
	return mounts
}

// composeServices lists them by name, also those of profiles.
func composeServices(project *types.Project) (all []*composeService, err error) {
	services, jobs := project.AllServices(), map[string]bool{}
	for _, config := range services {
		for name, need := range config.DependsOn {
			jobs[name] = jobs[name] || need.Condition == types.ServiceConditionCompletedSuccessfully
		}
	}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		if err := checkServiceName(&yaml.Node{Value: name}); err != nil {
			return nil, err
		}
		all = append(all, &composeService{services[name], name, jobs[name]})
	}
	return all, nil
}

func (s *composeService) needs() []string { return slices.Sorted(maps.Keys(s.DependsOn)) }

func (s *composeService) hasImage(pattern *regexp.Regexp) bool {
	return pattern.MatchString(path.Base(s.Image))
}

func (s *composeService) isBroker() bool {
	return s.hasImage(brokerImage) ||
		slices.ContainsFunc(slices.Collect(maps.Keys(s.Environment)), brokerVariable.MatchString)
}

// words are the texts in which it can be given an address.
func (s *composeService) words() []string {
	words := slices.Concat(s.Entrypoint, s.Command)
	for _, value := range s.Environment {
		if value != nil {
			words = append(words, *value)
		}
	}
	if s.HealthCheck != nil {
		words = append(words, s.HealthCheck.Test...)
	}
	return words
}

// hosts are the names by which other services reach it.
func (s *composeService) hosts() []string {
	hosts := []string{s.name, s.Hostname, s.ContainerName}
	for _, network := range s.Networks {
		if network != nil {
			hosts = append(hosts, network.Aliases...)
		}
	}
	return slices.DeleteFunc(hosts, func(host string) bool { return host == "" })
}

// chooseTested returns the named services, or else those that the file builds or that have the key x-ister.
func chooseTested(all []*composeService, names []string, copies int) (tested []*service, err error) {
	var known []string
	for _, s := range all {
		known = append(known, s.name)
		isBuilt := s.Build != nil && len(s.Profiles) == 0 && !s.isJob && !s.isBroker()
		_, hasOwn := s.Extensions[ownExtension]
		if len(names) > 0 && !slices.Contains(names, s.name) || len(names) == 0 && !isBuilt && !hasOwn {
			continue
		}
		t := &service{name: s.name, copies: copies, isConsumer: true}
		fields, err := ownKeys(s.Extensions, "copies", "env", "consumer")
		if err = cmp.Or(err, t.parseRole(fields)); err != nil {
			return nil, fmt.Errorf("service %s: %w", s.name, err)
		}
		tested = append(tested, t)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("there is no service %s: expected one of %s", excerpt(name), listed(known))
		}
	}
	if len(tested) == 0 || len(tested) > servicesMax {
		return nil, fmt.Errorf("it builds %d services: name 1 to %d to test with --compose-service, of %s",
			len(tested), servicesMax, listed(known))
	}
	return tested, nil
}

// sort decides what becomes of the services that are not tested.
func (f *composeFile) sort(others []*composeService) {
	var brokers, registries []string
	rest := map[string]*composeService{}
	for _, s := range others {
		switch {
		case s.isBroker():
			brokers = append(brokers, s.hosts()...)
		case s.hasImage(registryImage):
			registries = append(registries, s.hosts()...)
		case !s.hasImage(quorumImage):
			rest[s.name] = s
			continue
		}
		f.replaced = append(f.replaced, s.name)
	}
	f.broker, f.registry = addressPattern("", brokers), addressPattern("https?://", registries)
	var visit func(name string)
	visit = func(name string) {
		s := rest[name]
		delete(rest, name)
		if s == nil || len(s.Profiles) > 0 {
			return
		}
		needsKafka := slices.ContainsFunc(s.needs(), func(need string) bool { return slices.Contains(f.replaced, need) })
		if needsKafka || slices.ContainsFunc(s.words(), f.broker.MatchString) {
			f.leftOut = append(f.leftOut, name)
			return
		}
		for _, need := range s.needs() {
			visit(need)
		}
		f.supporting = append(f.supporting, s)
	}
	for _, name := range slices.Sorted(maps.Keys(rest)) {
		visit(name)
	}
}

// addressPattern matches one of hosts with a port. Its first group is the character before.
func addressPattern(scheme string, hosts []string) *regexp.Regexp {
	names := []string{`[^\s\S]`} // matches nothing
	for _, host := range hosts {
		names = append(names, regexp.QuoteMeta(host))
	}
	return regexp.MustCompile(`(^|[^\w.-]|:-)` + scheme + `(?:` + strings.Join(names, "|") + `):\d{4,5}\b`)
}

// redirect puts placeholders where words have the address of a replaced service.
func (f *composeFile) redirect(words []string) (redirected []string) {
	for _, word := range words {
		word = f.registry.ReplaceAllString(word, "${1}{{schema_registry}}")
		redirected = append(redirected, f.broker.ReplaceAllString(word, "${1}{{bootstrap}}"))
	}
	return redirected
}
