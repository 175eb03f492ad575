package kafka

import (
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// What the APIs of consumer groups share.

// clientID is the name that the client gives itself in the header of a request.
func (k *call) clientID() string {
	c := cursor{b: k.buf.b[headerMin:]}
	id, _ := c.optionalString(false)
	return string([]byte(id)) // the buffer is used again
}

// clientHost is the address that a request came from.
func (k *call) clientHost() string {
	host, _, err := net.SplitHostPort(k.connection.nc.RemoteAddr().String())
	if err != nil {
		return k.connection.nc.RemoteAddr().String()
	}
	return "/" + host // as Kafka prints it
}

// memberPrefixMax bounds what an id repeats of a client's name.
const memberPrefixMax = 1000

// newMemberID begins with what people know a client by.
func newMemberID(client string, instance group.InstanceID) group.MemberID {
	if instance != "" {
		client = string(instance)
	}
	return group.MemberID(client[:min(len(client), memberPrefixMax)] + "-" + uuid.NewString())
}

func callerOf(id string, generation int32, member string, instance *string) group.Caller {
	return group.Caller{
		Group:      group.ID(id),
		Generation: group.Generation(generation),
		Member:     group.MemberID(member),
		Instance:   instanceOf(instance),
	}
}

func instanceOf(s *string) group.InstanceID {
	if s == nil {
		return ""
	}
	return group.InstanceID(*s)
}

// checkNotBlank refuses an optional field of a heartbeat that is sent and holds nothing.
func checkNotBlank(field string, value *string) error {
	if value == nil || strings.TrimSpace(*value) != "" {
		return nil
	}
	return refusal.New(refusal.InvalidArgument, "heartbeat", "the "+field+" is empty", "send a name, or null")
}

// optional is null for "".
func optional[T ~string](s T) *string {
	if s == "" {
		return nil
	}
	text := string(s)
	return &text
}

func milliseconds(n int32) time.Duration { return time.Duration(n) * time.Millisecond }

// countdown calls done when as many answers have come as it was made for. Its maker
// counts as one more.
type countdown struct {
	left atomic.Int32
	done func()
}

func newCountdown(n int, done func()) *countdown {
	c := &countdown{done: done}
	c.left.Store(int32(n) + 1)
	return c
}

func (c *countdown) answered() {
	if c.left.Add(-1) == 0 {
		c.done()
	}
}
