package metadata

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/home"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// Command is a change somebody asks for. Decide turns it into records or a
// refusal. Commands are plain JSON values, since any node may send one to the
// controller; EncodeCommand and DecodeCommand add the type name.
type Command interface {
	decide(im *Image, env Env) (Decision, error)
}

// CheckText refuses a command of a client or an admin with a string that is not UTF-8. JSON would silently replace its
// bytes, and so give one name's settings, ACLs or quota to another. Call it before the command is sent anywhere.
func CheckText(cmd Command) error {
	s, isFound := text.FindInvalid(cmd)
	if !isFound {
		return nil
	}
	return refusal.New(refusal.InvalidArgument, "name",
		fmt.Sprintf("got %.80q, expected UTF-8: settings, ACLs, quotas and users are kept as text", s),
		"use a name or value in UTF-8")
}

// Env is what Decide may know beside the image: the time, and fresh UUIDs.
// Whatever it takes from here is written in the records.
type Env struct {
	Now     time.Time
	NewUUID func() [16]byte
	// Pressures, if set, tells how loaded the nodes are. Only commands that place new partitions call it.
	Pressures func() map[model.NodeID]home.Pressure
}

// Decision is the answer to a command: the facts to write, and the result for
// the caller. No records means that nothing has to be written.
type Decision struct {
	Records []Record
	Result  any
}

// Decide answers a command on an image: a decision, or a *refusal.Refusal. It
// is a function of its arguments alone.
func Decide(im *Image, cmd Command, env Env) (Decision, error) {
	if _, form := cmd.(*FormCluster); !form && im.Cluster == "" {
		return Decision{}, refusal.New(refusal.NodeNotReady, "", "the cluster is not formed yet", "wait until every seed is up")
	}
	d, err := cmd.decide(im, env)
	if err != nil {
		return Decision{}, err
	}
	return d, nil
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
