package kafkaops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The planner's values, which the front ends get from here since they may not import the broker.
type (
	// Move changes the replicas of one partition, or only their order.
	Move = planner.Move
	// Finding is one thing that a plan or a check noticed.
	Finding = planner.Finding
	// Balance is how leaders and replicas lie over the brokers.
	Balance = planner.Balance
	// Load is one broker's share of a Balance.
	Load = planner.Load

	partitionID = planner.PartitionID
)

// The severities of findings.
const (
	SeverityError   = "error"
	SeverityWarning = "warning"
)

// Cluster is a cluster of Apache Kafka in KRaft mode. One Run or Cancel at a time may use it, beside any number of
// calls that only read.
type Cluster struct {
	kafka   *wire
	traffic trafficCache
}

// ErrNoAddress is an error of Open.
var ErrNoAddress = errors.New("no address of a Kafka broker is given")

// Open reads a client's properties file, unless its name is "". Brokers, if there are any, take the place of its
// bootstrap.servers. Nothing is sent yet. The caller closes the cluster.
func Open(commandConfig string, brokers []string) (_ *Cluster, err error) {
	var login kafkalogin.Login
	if commandConfig != "" {
		if login, err = kafkalogin.Read(commandConfig); err != nil {
			return nil, err
		}
	}
	if login = login.At(brokers...); len(login.Brokers) == 0 && commandConfig != "" {
		return nil, fmt.Errorf("%w: %s has no bootstrap.servers", ErrNoAddress, commandConfig)
	} else if len(login.Brokers) == 0 {
		return nil, ErrNoAddress
	}
	return OpenAs(login)
}

// OpenAs is Open for a login that has been put together already.
func OpenAs(login kafkalogin.Login) (*Cluster, error) {
	transport, err := newClients(login)
	if err != nil {
		return nil, err
	}
	return &Cluster{kafka: &wire{transport}}, nil
}

// Close drops the connections.
func (c *Cluster) Close() { c.kafka.close() }

// Look shows the whole cluster.
func (c *Cluster) Look(ctx context.Context) (*View, error) { return c.kafka.look(ctx, nil) }

// lookFor shows the whole cluster, with the brokers of a goal that Kafka cannot show.
func (c *Cluster) lookFor(ctx context.Context, goal Goal) (*View, error) {
	v, err := c.kafka.look(ctx, nil)
	if err == nil {
		v.assumeDown(goal)
	}
	return v, err
}

func number(id int32) string { return fmt.Sprint(id) }

func refuse(kind adminv1.Refusal_Kind, reason, message, advice string) *client.Refusal {
	return &client.Refusal{Kind: kind, Reason: reason, Message: message, Advice: advice}
}

func isError(f Finding) bool { return f.Severity == SeverityError }

// Blocked is the refusal for the errors among findings, or nil if there are none. The first gives reason and advice.
func Blocked(what string, findings []Finding) error {
	blockers := xslices.Filter(findings, isError)
	if len(blockers) == 0 {
		return nil
	}
	first := blockers[0]
	r := refuse(adminv1.Refusal_PRECONDITION, first.Code, what+": "+first.Object+": "+first.Message, first.Remedy)
	if first.Code == reasonDenied {
		r.Kind = adminv1.Refusal_DENIED
	}
	r.Subject, r.Blockers = first.Object, xslices.Map(blockers, Proto)
	return r
}

// Proto is a finding as the admin API has it.
func Proto(f Finding) *adminv1.Finding {
	severity := adminv1.Finding_Severity(adminv1.Finding_Severity_value[strings.ToUpper(f.Severity)])
	return &adminv1.Finding{Code: f.Code, Severity: severity, Object: f.Object, Message: f.Message, Remedy: f.Remedy}
}

type findings []Finding

func (l *findings) add(severity, code, object, message, remedy string) {
	*l = append(*l, Finding{Code: code, Severity: severity, Object: object, Message: message, Remedy: remedy})
}

// namedMax is how many things a sentence names.
const namedMax = 3

// some names the first few of a list, in sorted order.
func some(names []string) string { return plural.Few(slices.Sorted(slices.Values(names)), namedMax) }
