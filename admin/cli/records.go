package cli

import (
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// NewRecordCommands are the commands `produce` and `consume`. They take the same flags for the
// cluster as `admin`, and find its Kafka addresses by themselves.
func NewRecordCommands() []*cobra.Command {
	out := []*cobra.Command{}
	for _, make := range []func(*app) *cobra.Command{(*app).produceCommand, (*app).consumeCommand, (*app).topCommand} {
		a := &app{}
		command := make(a)
		command.SilenceErrors, command.SilenceUsage = true, true
		command.SetFlagErrorFunc(flagError)
		a.addFlags(command.Flags())
		userinput.AdoptFlags(command)
		command.Flags().Lookup("timeout").Usage = "how long to wait for the cluster, such as 90s (default 30s)"
		if command.Name() != "top" {
			command.ValidArgsFunction = a.complete(topicNames)
			addBrokerFlags(command.Flags())
		}
		addAliases(command)
		out = append(out, command)
	}
	return out
}

// target is a topic that records are written to or read from.
type target struct {
	topic *adminv1.Topic
	login kafkalogin.Login
	// isKafkaOnly: there is no controller to ask, or the user named the brokers.
	isKafkaOnly bool
}

// target looks the topic up by its full name or by the one that Kafka clients use.
func (c *call) target(name string) (target, error) {
	out, err := c.kafka()
	if err != nil {
		return target{}, err
	}
	if out.isKafkaOnly {
		out.topic, err = out.describeByKafka(c.context, name)
		return out, err
	}
	found, err := c.Topics.DescribeTopic(c.context, &adminv1.DescribeTopicRequest{Name: name})
	out.topic = found.GetTopic()
	return out, err
}

// kafka is the brokers that serve, without a topic. Records flow without a controller, so it needs none either.
func (c *call) kafka() (target, error) {
	file, err := c.commandConfig()
	if err != nil {
		return target{}, err
	}
	out, isGiven := c.givenBrokers()
	if !isGiven {
		out, err = c.servingBrokers()
	}
	if file != nil {
		out.login.TLS, out.login.CommonName, out.login.SASL = file.TLS, file.CommonName, file.SASL
	}
	return out, err
}

// servingBrokers asks the admin API.
func (c *call) servingBrokers() (target, error) {
	status, err := c.Cluster.GetStatus(c.context, &adminv1.GetStatusRequest{})
	if err != nil && ExitStatus(err) != ExitDenied {
		return target{}, err
	}
	isMember := status.GetSelfNodeId() != 0
	if isMember && status.GetAnsweredBy() != status.GetControllerId() {
		return c.brokerAlone(status)
	}
	out, err := c.listedBrokers()
	if isMember && ExitStatus(err) == ExitUnavailable && c.context.Err() == nil {
		return c.brokerAlone(status)
	}
	if refusal := client.AsRefusal(err); refusal != nil && c.command.Flags().Lookup(flagname.Kafka) != nil {
		refusal.Advice += "; or name a broker's Kafka port with --" + flagname.Kafka
	}
	return out, err
}

// kafkaClient connects to the brokers that serve. The caller closes the client.
func (c *call) kafkaClient() (*kgo.Client, error) {
	brokers, err := c.kafka()
	if err != nil {
		return nil, err
	}
	return brokers.connect()
}

// listedBrokers asks the controller for the brokers.
func (c *call) listedBrokers() (target, error) {
	var who *adminv1.GetAccessResponse
	if c.options.Token != "" || c.options.TLS != nil {
		var err error
		if who, err = c.Access.GetAccess(c.context, &adminv1.GetAccessRequest{}); err != nil {
			return target{}, err
		}
	}
	out := target{login: kafkaLogin(c.options.ForKafka(who))}
	listed, err := c.Brokers.ListBrokers(c.context, &adminv1.ListBrokersRequest{})
	if ExitStatus(err) == ExitDenied && who.GetKafkaAddress() != "" { // Writers may not list brokers.
		out.login.Brokers = []string{who.GetKafkaAddress()}
		return out, nil
	}
	for _, b := range listed.GetBrokers() {
		if !b.GetFenced() {
			out.login.Brokers = append(out.login.Brokers, b.GetEndpoints().GetKafka())
		}
	}
	return out, err
}

// kafkaLogin has Kafka's port know the caller as the admin API does: by the certificate, or by the token.
func kafkaLogin(as client.Options) kafkalogin.Login {
	login := kafkalogin.Login{TLS: as.TLS, Dial: as.Dial}
	login.SASL, _ = as.KafkaSASL()
	return login
}

func (t target) connect(options ...kgo.Opt) (*kgo.Client, error) {
	return t.login.Connect(append([]kgo.Opt{kgo.ClientID("ister-cli")}, options...)...)
}

// partitionTarget is target for a command with --partition. It refuses a partition that the topic does not have; -1
// stands for any.
func (c *call) partitionTarget(name string, partition int32) (target, error) {
	t, err := c.target(name)
	if count := t.topic.GetPartitionCount(); err == nil && (partition < -1 || partition >= count) {
		err = c.wrong("--partition", number(partition), "0 to "+number(count-1))
	}
	return t, err
}

func (c *call) wrong(flag, got, expected string) error {
	return c.misuse(flag+": got "+got+", expected "+expected, "correct "+flag)
}

// notServed is the error for partitions whose leader does not answer, or that have none.
func notServed(err error) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_UNAVAILABLE, Reason: "UNREACHABLE", Message: err.Error(),
		Advice: "`cluster health` names the brokers that are down, and the partitions without a leader",
	}
}
