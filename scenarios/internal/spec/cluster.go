package spec

import (
	"fmt"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/setups"
)

// sizePattern is what editors are told of a size. userinput.Size is the judge.
const sizePattern = `^[0-9.][0-9.,_]* ?[A-Za-z]+$`

// diskBytesMax bounds the disk of a broker, which is kept in memory.
const diskBytesMax = 64 << 30

// The cluster of a file that says nothing else.
const (
	brokersDefault   = 3
	diskBytesDefault = 512 << 20
)

// cluster reads the cluster section into s.
func (r *reader) cluster(node *yaml.Node, s *Scenario, scope *stepScope) {
	s.Brokers = brokersDefault
	if node == nil {
		return
	}
	m := r.members(node, "cluster", clusterKeys...)
	r.startInputs = map[string]*yaml.Node{"settings": m["settings"], "racks": m["racks"]}
	if brokers := m["brokers"]; brokers != nil && strings.Contains(brokers.Value, "${") {
		r.startInputs["brokers"] = brokers
		defaults, _ := s.ResolveParams(nil)
		if t := r.templateOf(brokers, Type{Kind: KindInt}, scope); t != nil {
			value, _ := t.Eval(Values{"params": defaults})
			n, _ := value.(int64)
			s.Brokers = max(1, int(n))
		}
	} else {
		s.Brokers = r.count(brokers, max(brokersDefault, len(oneOrMore(m["racks"]))), brokersMax)
	}
	if s.Brokers > brokersMax {
		r.problem(node, RuleValue, fmt.Sprintf("the cluster has %d brokers, at most %d", s.Brokers, brokersMax), "")
	}
	s.TLS = r.word(m["tls"], []string{"true", "false"}) == "true"
	links := r.word(m["links"], []string{"true", "false"})
	s.Limits = setups.Limits{Links: links == "true", DiskBytes: r.disk(m["disk"])}
	r.refusesLinks = links == "false"
}

// provide gives the brokers the links and disks that the steps need.
func (s *Scenario) provide() {
	for _, step := range s.AllSteps() {
		s.Limits.Links = s.Limits.Links || step.Verb.Limits.Links
		if step.Verb.Limits.Disk && s.Limits.DiskBytes == 0 {
			s.Limits.DiskBytes = diskBytesDefault
		}
	}
}

func (r *reader) disk(node *yaml.Node) int64 {
	if node == nil {
		return 0
	}
	bytes, err := userinput.Size(r.text(node))
	if err != nil {
		err = fmt.Errorf("%q is not a size: %w", node.Value, err)
	} else if bytes < setups.MinDiskBytes || bytes > diskBytesMax {
		err = fmt.Errorf("a disk of %s is out of bounds: at least %dMiB, since brokers keep a reserve of 256MiB, at most %dGiB", node.Value, setups.MinDiskBytes>>20, diskBytesMax>>30)
	}
	if err != nil {
		r.problem(node, RuleValue, err.Error(), "")
	}
	return bytes
}
