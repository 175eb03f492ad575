package node

import (
	"errors"
	"fmt"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/spelling"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Sources are where settings come from, strongest first: a flag that was given,
// the environment, the config file, the default.
type Sources struct {
	Flag func(name string) (value string, given bool)
	Env  func(name string) (value string, given bool)
	// File is the path of a YAML config file; "" reads none.
	File string
}

// UsageError is wrong input by the person who started the node. Its text names
// where the value came from, what was wrong and what was expected.
type UsageError struct{ Text string }

// Error implements error.
func (e *UsageError) Error() string { return e.Text }

func usage(format string, args ...any) error { return &UsageError{Text: fmt.Sprintf(format, args...)} }

// Load gathers the settings. Every error is a *UsageError, except that the
// config file cannot be read.
func Load(src Sources) (Config, error) {
	var c Config
	file := map[string]fileValue{}
	if src.File != "" {
		data, err := userinput.ReadFile(src.File, userinput.FileBytesMax)
		if errors.Is(err, userinput.ErrContent) {
			return c, usage("config file: %v", err)
		}
		if err != nil {
			return c, fmt.Errorf("read config file: %w", err)
		}
		if file, err = parseFile(src.File, data); err != nil {
			return c, err
		}
	}
	for _, s := range Settings {
		value, from, source := s.Default, "default of --"+s.Name, "default"
		if v, ok := file[s.Key()]; ok {
			value, from = v.text, fmt.Sprintf("%s:%d: key %q", src.File, v.line, s.Key())
			source = "file"
		}
		if v, ok := lookup(src.Env, s.Env()); ok {
			value, from, source = v, "environment "+s.Env(), "environment"
		}
		if v, ok := lookup(src.Flag, s.Name); ok {
			value, from, source = v, "flag --"+s.Name, "flag"
		}
		if err := s.set(&c, value); err != nil && s.Name == remoteStoreSetting {
			return c, usage("%s: %v", from, err) // People put keys into a location, and those must not reach a log.
		} else if err != nil {
			return c, usage("%s: value %q: %v", from, value, err)
		}
		c.Given = append(c.Given, GivenSetting{Setting: s, Value: value, Source: source})
		c.MovesMayRise = c.MovesMayRise || s.Name == "move-bytes-per-second" && source == "default"
		c.isGraceDefault = c.isGraceDefault || s.Name == "retired-grace" && source == "default"
		if s.Name == "compaction-bytes-per-second" && source == "default" {
			c.compactionDefault = c.CompactionBytesPerSecond
		}
	}
	return c, c.check()
}

func lookup(f func(string) (string, bool), name string) (string, bool) {
	if f == nil {
		return "", false
	}
	return f(name)
}

// check judges settings against each other.
func (c *Config) check() error {
	switch {
	case c.AutoJoin && c.Join:
		return usage("--join and --auto-join exclude each other: --join waits for `ister admin brokers add`, --auto-join asks by itself; drop one of them")
	case c.NewCluster && (c.Join || c.AutoJoin):
		return usage("--new-cluster founds a cluster, while --join and --auto-join enter one that exists; drop one of them")
	case c.AutoJoin && (len(c.SeedNodes) == 0 || c.JoinTokenFile == ""):
		return usage("--auto-join needs --seed-nodes, which are asked, and --join-token-file, with what `ister admin cluster join-tokens create` printed")
	case c.JoinTokenFile != "" && !c.AutoJoin:
		return usage("--join-token-file is for --auto-join; add that, or drop the file")
	}
	if c.Replaces != model.NoNode && !c.AutoJoin && !c.Join {
		return usage("--replace is for a broker that joins: add --auto-join or --join")
	}
	byAddress := map[string]string{}
	for _, l := range c.addresses() {
		if l.address == "" || strings.HasSuffix(l.address, ":0") {
			continue
		}
		if other, taken := byAddress[l.address]; taken {
			return usage("--%s and --%s are both %s; give each its own port", other, l.flag, l.address)
		}
		byAddress[l.address] = l.flag
	}
	if err := c.checkRemoteStore(); err != nil {
		return err
	}
	return c.checkMQTT()
}

// listenAddress is one that the node listens on, and the flag that says so.
type listenAddress struct {
	flag, address string
	isSecure      bool // it speaks TLS whatever the cluster does
}

func (c *Config) addresses() []listenAddress {
	all := []listenAddress{
		{flag: "broker-addr", address: c.BrokerAddr}, {flag: "admin-addr", address: c.AdminAddr},
		{flag: "raft-addr", address: c.RaftAddr}, {flag: "prom-exporter", address: c.MetricsAddr},
	}
	for p := range gatewayPorts {
		all = append(all, listenAddress{flag: p.flag(), address: p.address(c)})
	}
	for _, l := range c.Listeners {
		all = append(all, listenAddress{"listeners", l.Address, l.TLS == tlsRequired})
	}
	return all
}

type fileValue struct {
	text string
	line int
}

// parseFile reads a flat YAML mapping strictly: an unknown or repeated key and
// a value of the wrong type are errors with file and line.
func parseFile(path string, data []byte) (map[string]fileValue, error) {
	root, err := userinput.YAML(data)
	if mistake, ok := errors.AsType[*userinput.YAMLError](err); ok {
		return nil, usage("%s: %v", path, mistake)
	}
	out := map[string]fileValue{}
	if root == nil {
		return out, nil
	}
	if root.Kind != yaml.MappingNode {
		return nil, usage("%s:%d: expected a mapping of settings such as `broker_addr: 127.0.0.1:6650`", path, root.Line)
	}
	for i := 0; i+1 < len(root.Content); i += 2 {
		key, value := root.Content[i], root.Content[i+1]
		s, ok := lookupKey(key.Value)
		if !ok {
			return nil, usage("%s:%d: key %q: unknown key; %s", path, key.Line, key.Value, suggestion(key.Value))
		}
		if _, twice := out[s.Key()]; twice {
			return nil, usage("%s:%d: key %q: given twice", path, key.Line, key.Value)
		}
		text, err := scalar(s, value)
		if err != nil {
			return nil, usage("%s:%d: key %q: %v", path, value.Line, key.Value, err)
		}
		out[s.Key()] = fileValue{text: text, line: value.Line}
	}
	return out, nil
}

func lookupKey(key string) (Setting, bool) {
	return xslices.Find(Settings, func(s Setting) bool { return s.Key() == key })
}

// scalar returns a value as it was typed. YAML's own guess of its type is ignored, so that `rack: 1` and `rack: 01`
// are names, and each value is judged by the same parser as the flag.
func scalar(s Setting, v *yaml.Node) (string, error) {
	if s.Type == TypeList && v.Kind == yaml.SequenceNode {
		var parts []string
		for _, item := range v.Content {
			if item.Kind != yaml.ScalarNode || item.Tag == "!!null" {
				return "", fmt.Errorf("line %d: expected an address, got %s", item.Line, describe(item))
			}
			parts = append(parts, item.Value)
		}
		return strings.Join(parts, ","), nil
	}
	if v.Kind != yaml.ScalarNode || v.Tag == "!!null" {
		return "", fmt.Errorf("expected %s, got %s", s.Type, describe(v))
	}
	return v.Value, nil
}

func describe(v *yaml.Node) string {
	switch v.Kind {
	case yaml.MappingNode:
		return "a mapping"
	case yaml.SequenceNode:
		return "a list"
	}
	if v.Tag == "!!null" {
		return "nothing"
	}
	return fmt.Sprintf("%s %q", strings.TrimPrefix(v.Tag, "!!"), v.Value)
}

// suggestion names the nearest key, or all of them.
func suggestion(key string) string {
	keys := xslices.Map(Settings, Setting.Key)
	if best := spelling.Nearest(key, keys); best != "" {
		return fmt.Sprintf("did you mean %q?", best)
	}
	return "expected one of " + strings.Join(keys, ", ")
}
