package metadata

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	registerCommand(&SetSecurity{}, "set_security", Repeatable, ControllerOnly)
	registerCommand(&ReportKey{}, "report_key", Repeatable)
	registerRecord(&SecurityChanged{}, "security_changed")
}

// SecurityMode says who is served without TLS.
type SecurityMode string

// The modes. A cluster without Security speaks no TLS at all.
const (
	SecurityOptional SecurityMode = "optional" // clients choose; nodes call each other without TLS
	SecurityRequired SecurityMode = "required" // nobody
)

// authoritiesMax bounds the CAs that are trusted at the same time: the one that signs and,
// during a rotation, another.
const authoritiesMax = 2

// Security is how the nodes and the clients of a cluster connect.
type Security struct {
	Mode SecurityMode `json:"mode"`
	// Authorities are the certificates of the CAs that are trusted, in DER. The first is the
	// one that signs. Their keys are never in the metadata, which every node has.
	Authorities [][]byte `json:"authorities"`
	// Next: the second CA is new and will sign next. Otherwise it is the one before, which
	// still counts.
	Next bool `json:"next,omitempty"`
}

// Authorities are the trusted CAs in DER; nil in a cluster without TLS.
func (im *Image) Authorities() [][]byte {
	if im.Security == nil {
		return nil
	}
	return im.Security.Authorities
}

// Rotated is the next step towards another CA: all trust it beside the old one; it signs; the
// old one counts no more. Fresh is the new CA, which the first step needs.
func (s *Security) Rotated(fresh []byte) *Security {
	next := &Security{Mode: s.Mode}
	switch {
	case len(s.Authorities) == 1:
		next.Authorities, next.Next = [][]byte{s.Authorities[0], fresh}, true
	case s.Next:
		next.Authorities = [][]byte{s.Authorities[1], s.Authorities[0]}
	default:
		next.Authorities = s.Authorities[:1]
	}
	return next
}

// SecurityRequest asks for another mode, or for the next step to another CA. The zero value only asks how
// things are.
type SecurityRequest struct {
	Mode     SecurityMode `json:"mode,omitempty"`
	RotateCA bool         `json:"rotate_ca,omitempty"`
	DryRun   bool         `json:"dry_run,omitempty"`
}

// SecurityStatus is how the cluster connects. Security is nil without TLS.
type SecurityStatus struct {
	Security *Security      `json:"security,omitempty"`
	Nodes    []NodeSecurity `json:"nodes,omitempty"`
}

// NodeSecurity is what a node has shown by TLS.
type NodeSecurity struct {
	Node        model.NodeID `json:"node"`
	Certificate []byte       `json:"certificate,omitempty"` // DER
	Trusted     [][]byte     `json:"trusted,omitempty"`     // CAs, in DER
	// PlainClients are its connections from clients that speak no TLS.
	PlainClients int    `json:"plain_clients,omitempty"`
	Problem      string `json:"problem,omitempty"` // why nothing is known of it
}

// SecurityChanged is how nodes and clients connect from now on.
type SecurityChanged struct {
	Security *Security `json:"security"`
}

func (r *SecurityChanged) apply(d *draft) { d.image.Security = r.Security }

// SetSecurity changes how nodes and clients connect. Before is what the caller has seen; the
// command is refused when that has changed.
type SetSecurity struct {
	Before *Security `json:"before"`
	After  *Security `json:"after"`
}

// ReportKey gives the public key of a node that has had none. It never changes afterwards, since
// certificates are made for it.
type ReportKey struct {
	ID    model.NodeID    `json:"id"`
	Epoch model.NodeEpoch `json:"epoch"`
	Key   []byte          `json:"key"` // PKIX
}

// Equal reports that two settings are the same.
func (s *Security) Equal(other *Security) bool {
	if s == nil || other == nil {
		return s == other
	}
	return s.Mode == other.Mode && s.Next == other.Next && slices.EqualFunc(s.Authorities, other.Authorities, slices.Equal)
}

func (s *Security) check() error {
	if s == nil {
		return nil
	}
	if s.Mode != SecurityOptional && s.Mode != SecurityRequired {
		return refusal.New(refusal.InvalidArgument, "mode", fmt.Sprintf("the mode is %q, expected %s or %s", s.Mode, SecurityOptional, SecurityRequired), "")
	}
	if n := len(s.Authorities); n < 1 || n > authoritiesMax || slices.ContainsFunc(s.Authorities, func(der []byte) bool { return len(der) == 0 }) {
		return refusal.New(refusal.InvalidArgument, "authorities", fmt.Sprintf("%d CAs are given, expected 1 to %d", n, authoritiesMax), "")
	}
	return nil
}

func (c *SetSecurity) decide(im *Image, _ Env) (Decision, error) {
	if im.Security.Equal(c.After) {
		return Decision{}, nil
	}
	if !im.Security.Equal(c.Before) {
		return Decision{}, refusal.New(refusal.StaleRevision, "security", "how the cluster connects was changed meanwhile", "look again, and repeat")
	}
	if c.After == nil {
		return Decision{}, refusal.New(refusal.InvalidArgument, "mode", "a cluster that speaks TLS cannot forget it", "make it optional instead")
	}
	if err := c.After.check(); err != nil {
		return Decision{}, err
	}
	if c.After.Mode == SecurityRequired {
		if lacking := im.withoutKey(); len(lacking) > 0 {
			return Decision{}, refusal.New(refusal.NodeNotReady, lacking[0].ID.String(),
				fmt.Sprintf("%s could not call the others, since the cluster does not know its key", someNodes(lacking)),
				"make TLS optional first, and start each broker that does not run, or remove it")
		}
	}
	return Decision{Records: []Record{&SecurityChanged{Security: c.After}}}, nil
}

func (im *Image) withoutKey() []*Node {
	return slices.DeleteFunc(im.SortedNodes(), func(n *Node) bool { return len(n.Key) > 0 })
}

func someNodes(nodes []*Node) string {
	names := xslices.Map(nodes, func(n *Node) string { return n.ID.String() })
	if len(names) == 1 {
		return "node " + names[0]
	}
	return "each of the nodes " + strings.Join(names, ", ")
}

func (c *ReportKey) decide(im *Image, _ Env) (Decision, error) {
	n := im.Nodes[c.ID]
	if n == nil {
		return Decision{}, nodeNotFound(c.ID)
	}
	if n.Epoch != c.Epoch || len(n.Key) > 0 || len(c.Key) == 0 {
		return Decision{}, nil
	}
	changed := *n
	changed.Key = c.Key
	return Decision{Records: []Record{&NodeChanged{Node: &changed}}}, nil
}
