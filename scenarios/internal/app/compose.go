package app

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// composeFile is what the runner must know of a Compose file. All else is left to Compose.
type composeFile struct {
	path     string
	services []*composeService
	// supporting are started once, each after those that it depends on.
	supporting []*composeService
	// replaced are Kafka and its schema registry. leftOut would need them, and are not tested.
	replaced, leftOut []string
	// These match HOST:PORT of the replaced services.
	broker, registry *regexp.Regexp
}

// composeService is one service of the file.
type composeService struct {
	name      string
	key, node *yaml.Node
	fields    map[string]*yaml.Node
	needs     []string
	isJob     bool // another service waits for it to complete
}

// The images that the cluster takes the place of, by the last part of their names, and the variables of a broker.
var (
	brokerImage    = regexp.MustCompile(`^((cp-)?kafka(-native)?|cp-server|confluent-local|redpanda|ister)([:@].*)?$`)
	registryImage  = regexp.MustCompile(`schema-registry([:@].*)?$|^karapace`)
	quorumImage    = regexp.MustCompile(`^(cp-)?zookeeper([:@].*)?$`)
	brokerVariable = regexp.MustCompile(`\bKAFKA_(CFG_)?(ADVERTISED_LISTENERS|PROCESS_ROLES)\b`)
)

func readCompose(file string, tested []string, copies int) (layout, error) {
	return readYAML("compose", file, func(root *yaml.Node) (l layout, err error) {
		top, err := keysOf(root, "the file")
		if err != nil {
			return l, err
		}
		if top["include"] != nil {
			return l, wrongAt(top["include"], "include is not followed: give the file that `docker compose config` prints")
		}
		all, err := parseComposeServices(cmp.Or(top["services"], &yaml.Node{Line: root.Line}))
		if err != nil {
			return l, err
		}
		if l.services, err = chooseTested(all, tested, copies); err != nil {
			return l, err
		}
		if top["x-ister"] != nil {
			own, err := keysOf(top["x-ister"], "x-ister", "topics")
			if err != nil {
				return l, err
			}
			if l.topics, err = parseTopics(own["topics"]); err != nil {
				return l, err
			}
		}
		l.compose = &composeFile{path: file, services: slices.Clone(all)}
		l.compose.sort(slices.DeleteFunc(all, func(s *composeService) bool {
			return slices.ContainsFunc(l.services, func(t *service) bool { return t.name == s.name })
		}))
		return l, nil
	})
}

// override is a second file, which gives the run's own names to the images and containers that the first one names.
// Without it a build would take the user's tag, and a container of the user's would be in the way.
func (f *composeFile) override(project string) ([]byte, error) {
	services := map[string]map[string]string{}
	for _, s := range f.services {
		names := map[string]string{}
		if s.fields["build"] != nil && s.fields["image"] != nil {
			names["image"] = project + "-" + strings.ToLower(s.name)
		}
		if s.fields["container_name"] != nil && !slices.Contains(f.supporting, s) { // Others may reach it by that name.
			names["container_name"] = project + "-" + s.name
		}
		if len(names) > 0 {
			services[s.name] = names
		}
	}
	return yaml.Marshal(map[string]any{"services": services})
}

func parseComposeServices(node *yaml.Node) (all []*composeService, err error) {
	if _, err := keysOf(node, "services"); err != nil {
		return nil, err
	}
	jobs := map[string]bool{}
	for pair := range slices.Chunk(node.Content, 2) {
		s := &composeService{name: pair[0].Value, key: pair[0], node: pair[1]}
		if s.fields, err = keysOf(s.node, "service "+excerpt(s.name)); err != nil {
			return nil, err
		}
		if err := checkServiceName(s.key); err != nil {
			return nil, err
		}
		if needs := s.fields["depends_on"]; needs != nil && needs.Kind == yaml.MappingNode {
			for need := range slices.Chunk(needs.Content, 2) {
				s.needs = append(s.needs, need[0].Value)
				jobs[need[0].Value] = jobs[need[0].Value] || strings.Contains(allText(need[1]), "service_completed")
			}
		} else {
			s.needs = strings.Fields(allText(needs))
		}
		all = append(all, s)
	}
	for _, s := range all {
		s.isJob = jobs[s.name]
	}
	return all, nil
}

// allText joins the scalars below a node, which may be nil.
func allText(node *yaml.Node) string {
	if node == nil {
		return ""
	}
	texts := []string{node.Value}
	for _, child := range node.Content {
		texts = append(texts, allText(child))
	}
	return strings.TrimSpace(strings.Join(texts, "\n"))
}

func (s *composeService) hasImage(pattern *regexp.Regexp) bool {
	return pattern.MatchString(path.Base(allText(s.fields["image"])))
}

func (s *composeService) isBroker() bool {
	return s.hasImage(brokerImage) || brokerVariable.MatchString(allText(s.fields["environment"]))
}

// hosts are the names by which other services reach it.
func (s *composeService) hosts() []string {
	hosts := []string{s.name, allText(s.fields["hostname"]), allText(s.fields["container_name"])}
	if networks := s.fields["networks"]; networks != nil {
		for _, network := range networks.Content {
			fields, _ := keysOf(network, "") // A network's name has no aliases.
			hosts = append(hosts, strings.Fields(allText(fields["aliases"]))...)
		}
	}
	return slices.DeleteFunc(hosts, func(host string) bool { return host == "" })
}

// chooseTested returns the named services, or else those that the file builds or that have the key x-ister.
func chooseTested(all []*composeService, names []string, copies int) (tested []*service, err error) {
	var known []string
	for _, s := range all {
		known = append(known, s.name)
		isBuilt := s.fields["build"] != nil && s.fields["profiles"] == nil && !s.isJob && !s.isBroker()
		if len(names) > 0 && !slices.Contains(names, s.name) || len(names) == 0 && !isBuilt && s.fields["x-ister"] == nil {
			continue
		}
		t := &service{name: s.name, copies: copies, isConsumer: true}
		if own := s.fields["x-ister"]; own != nil {
			fields, err := keysOf(own, "x-ister", "copies", "env", "consumer")
			if err = cmp.Or(err, t.parseRole(fields)); err != nil {
				return nil, err
			}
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
		if delete(rest, name); s == nil || s.fields["profiles"] != nil {
			return
		}
		needsKafka := slices.ContainsFunc(s.needs, func(need string) bool { return slices.Contains(f.replaced, need) })
		if needsKafka || f.broker.MatchString(allText(s.node)) {
			f.leftOut = append(f.leftOut, name)
			return
		}
		for _, need := range s.needs {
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
