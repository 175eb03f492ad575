package app

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/spelling"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

const servicesMax = 16

// serviceName is safe in the name of a file, and allows what Compose files have.
var serviceName = regexp.MustCompile(`^[a-zA-Z0-9]([a-zA-Z0-9_.-]{0,61}[a-zA-Z0-9_])?$`)

// readYAML reads a user's file for a setting, and gives its root to parse.
func readYAML(setting, file string, parse func(root *yaml.Node) (layout, error)) (l layout, err error) {
	content, err := userinput.ReadFile(file, userinput.FileBytesMax)
	if err != nil {
		return l, &SettingError{setting, err}
	}
	root, err := userinput.YAML(content)
	if err == nil && root == nil {
		return l, mistake(setting, "%s is empty: expected the key services", text.Show(file))
	} else if err == nil {
		l, err = parse(root)
	}
	if err != nil {
		return l, mistake(setting, "%s: %w", text.Show(file), err)
	}
	return l, nil
}

func wrongAt(node *yaml.Node, format string, args ...any) error {
	return &userinput.YAMLError{Line: node.Line, Message: fmt.Sprintf(format, args...)}
}

// keysOf returns the values of a mapping by their keys. If there are known keys, no other is allowed.
func keysOf(node *yaml.Node, what string, known ...string) (map[string]*yaml.Node, error) {
	if node.Kind != yaml.MappingNode {
		return nil, wrongAt(node, "%s is no mapping: expected lines of the form key: value", what)
	}
	fields := map[string]*yaml.Node{}
	for pair := range slices.Chunk(node.Content, 2) {
		key := pair[0].Value
		if fields[key] != nil {
			return nil, wrongAt(pair[0], "%s has %q twice", what, key)
		}
		if fields[key] = pair[1]; len(known) == 0 || slices.Contains(known, key) {
			continue
		}
		if near := spelling.Nearest(key, known); near != "" {
			return nil, wrongAt(pair[0], "%s has no key %q: did you mean %s?", what, key, near)
		}
		return nil, wrongAt(pair[0], "%s has no key %q: expected %s", what, key, strings.Join(known, ", "))
	}
	return fields, nil
}

// textOf is a scalar as it was written, so that 010 and no stay what they are.
func textOf(node *yaml.Node, what string) (string, error) {
	switch {
	case node.Kind == yaml.MappingNode && node.Style == yaml.FlowStyle:
		return "", wrongAt(node, "%s is a mapping: expected text; put a placeholder in quotes, as in \"{{port}}\"", what)
	case node.Kind != yaml.ScalarNode:
		return "", wrongAt(node, "%s is a list or a mapping: expected text", what)
	case node.Tag == "!!null":
		return "", wrongAt(node, "%s has no value: expected text, in quotes if it is empty", what)
	}
	return node.Value, nil
}

// textsOf takes a list, or one text.
func textsOf(node *yaml.Node, what string) (texts []string, err error) {
	for _, item := range itemsOf(node) {
		value, err := textOf(item, what)
		if err != nil {
			return nil, err
		}
		texts = append(texts, value)
	}
	return texts, nil
}

func itemsOf(node *yaml.Node) []*yaml.Node {
	switch {
	case node == nil:
		return nil
	case node.Kind == yaml.SequenceNode:
		return node.Content
	}
	return []*yaml.Node{node}
}

// readServices reads the file of Deployment.Services. copies is the default of each service.
func readServices(file string, copies int) (layout, error) {
	return readYAML("services", file, func(root *yaml.Node) (l layout, err error) {
		dir, err := filepath.Abs(filepath.Dir(file))
		if err != nil {
			return l, err
		}
		fields, err := keysOf(root, "the file", "services", "topics")
		if err != nil {
			return l, err
		}
		list := fields["services"]
		if list == nil || list.Kind != yaml.SequenceNode || len(list.Content) == 0 || len(list.Content) > servicesMax {
			return l, wrongAt(cmp.Or(list, root), "expected services with a list of 1 to %d, such as "+
				"- {name: billing, command: ./billing}; a Compose file goes to --compose", servicesMax)
		}
		for _, node := range list.Content {
			s, err := parseService(node, service{copies: copies, dir: dir, isConsumer: true})
			if err != nil {
				return l, err
			}
			// The names become those of files, which may not differ by case.
			if slices.ContainsFunc(l.services, func(other *service) bool { return strings.EqualFold(other.name, s.name) }) {
				return l, wrongAt(node, "there is a service called %s already", s.name)
			}
			l.services = append(l.services, s)
		}
		l.topics, err = parseTopics(fields["topics"])
		return l, err
	})
}

func parseTopics(node *yaml.Node) ([]string, error) {
	topics, err := textsOf(node, "a topic")
	for i, topic := range topics {
		if err := CheckTopic("topics", topic); err != nil {
			return nil, wrongAt(itemsOf(node)[i], "%v", err)
		}
	}
	return topics, err
}

// parseService completes s, which has the defaults.
func parseService(node *yaml.Node, s service) (*service, error) {
	fields, err := keysOf(node, "a service", "name", "command", "image", "copies", "env", "directory", "consumer")
	if err != nil {
		return nil, err
	}
	if fields["name"] == nil || fields["command"] == nil && fields["image"] == nil {
		return nil, wrongAt(node, "a service needs a name, and a command or an image")
	}
	if s.name, err = textOf(fields["name"], "name"); err != nil {
		return nil, err
	}
	if err := checkServiceName(fields["name"]); err != nil {
		return nil, err
	}
	if s.command, err = textsOf(fields["command"], "a word of the command"); err != nil {
		return nil, err
	}
	if err := s.parseRole(fields); err != nil {
		return nil, err
	}
	if fields["image"] != nil {
		return &s, s.parseImage(fields)
	}
	if err := s.parseDirectory(fields["directory"]); err != nil {
		return nil, err
	}
	if _, err := s.isShellLine(); err != nil {
		return nil, wrongAt(fields["command"], "%v", err)
	}
	return &s, nil
}

func checkServiceName(node *yaml.Node) error {
	if !serviceName.MatchString(node.Value) {
		return wrongAt(node, "%q is not the name of a service: expected up to 63 letters, digits, _, - and dots, "+
			"with no - or dot at its ends", node.Value)
	}
	return nil
}

// parseRole reads the keys that a service of a Compose file may have too.
func (s *service) parseRole(fields map[string]*yaml.Node) (err error) {
	if node := fields["copies"]; node != nil {
		copies, err := userinput.Int(node.Value)
		if err != nil || copies < 1 || copies > copiesMax {
			return wrongAt(node, "copies is %q: expected 1 to %d", node.Value, copiesMax)
		}
		s.copies = int(copies)
	}
	if node := fields["consumer"]; node != nil {
		if s.isConsumer, err = userinput.Bool(node.Value); err != nil {
			return wrongAt(node, "consumer is %q: %v", node.Value, err)
		}
	}
	if fields["env"] == nil {
		return nil
	}
	if _, err := keysOf(fields["env"], "env"); err != nil {
		return err
	}
	for pair := range slices.Chunk(fields["env"].Content, 2) {
		name := pair[0].Value
		if name == "" || strings.ContainsAny(name, "= \t") {
			return wrongAt(pair[0], "%q is not the name of a variable", name)
		}
		value, err := textOf(pair[1], name)
		if err != nil {
			return err
		}
		s.env = append(s.env, name+"="+value)
	}
	return nil
}

func (s *service) parseImage(fields map[string]*yaml.Node) (err error) {
	if s.image, err = textOf(fields["image"], "image"); err != nil {
		return err
	}
	switch command := fields["command"]; {
	case s.image == "":
		return wrongAt(fields["image"], "image is empty: expected the name of one")
	case fields["directory"] != nil:
		return wrongAt(fields["directory"], "directory is for a process: a container has that of its image")
	case command != nil && strings.ContainsAny(command.Value, " \t\n"):
		return wrongAt(command, "an image may have no shell: expected the command as a list of words")
	}
	return nil
}

func (s *service) parseDirectory(node *yaml.Node) error {
	if node == nil {
		return nil
	}
	dir, err := textOf(node, "directory")
	if err != nil {
		return err
	}
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(s.dir, dir)
	}
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return wrongAt(node, "%s is no directory: expected one, relative to this file", text.Show(dir))
	}
	s.dir = dir
	return nil
}
