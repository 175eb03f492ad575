package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/cleartext"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/names"
)

// addBrokerFlags declares the flags by which a command reaches any Kafka cluster.
func addBrokerFlags(flags *pflag.FlagSet) {
	flags.String(flagname.Kafka, "", "Kafka addresses of brokers, comma-separated; with them the admin API is not asked")
	kafkalogin.AddFlag(flags, new(string))
}

// commandConfig is the login in the file of that flag, or nil. The file is read once, since it may be a pipe.
func (c *call) commandConfig() (*kafkalogin.Login, error) {
	flags := c.command.Flags()
	if c.fileLogin != nil || !flags.Changed(kafkalogin.Flag) {
		return c.fileLogin, nil
	}
	login, err := kafkalogin.Read(flags.Lookup(kafkalogin.Flag).Value.String())
	if err != nil {
		return nil, c.misuse("--"+kafkalogin.Flag+": "+err.Error(), "correct the file")
	}
	c.fileLogin = &login
	// The file alone says how the Kafka port is reached. The other flags still serve the admin API or a registry.
	_, isKafkaOnly := c.givenBrokers()
	for _, name := range []string{"user", "token-file", "certificate-file", "ca-file"} {
		isUsed := name != "user" && !isKafkaOnly || name != "token-file" && flags.Changed("schema-registry")
		if flags.Changed(name) && !isUsed {
			return nil, c.misuse("--"+name+" does not go with --"+kafkalogin.Flag, "put the whole login into the file")
		}
	}
	return c.fileLogin, nil
}

// givenBrokers is the target that --broker-addr names, or else the file that commandConfig has read, unless a flag
// names an admin API.
func (c *call) givenBrokers() (target, bool) {
	flags := c.command.Flags()
	flag := flags.Lookup(flagname.Kafka)
	as := c.options
	as.Cleartext = false // The http:// of an admin address says nothing about brokers that are named apart from it.
	if flag == nil || flag.Value.String() == "" {
		if c.fileLogin == nil || len(c.fileLogin.Brokers) == 0 || flags.Changed(flagname.Admin) || flags.Changed("context") {
			return target{}, false
		}
		return target{login: kafkaLogin(as).At(c.fileLogin.Brokers...), isKafkaOnly: true}, true
	}
	isSeparator := func(r rune) bool { return r == ',' || r == ' ' }
	seeds := strings.FieldsFunc(flag.Value.String(), isSeparator)
	for i, seed := range seeds {
		if _, err := strconv.ParseUint(seed, 10, 16); err == nil { // A port alone is on loopback, as for the broker.
			seeds[i] = "127.0.0.1:" + seed
		}
	}
	return target{login: kafkaLogin(as).At(seeds...), isKafkaOnly: true}, true
}

// brokerAlone is the target for a broker that reaches no controller. It still serves the partitions that it leads,
// and its Kafka metadata names the other leaders.
func (c *call) brokerAlone(status *adminv1.GetStatusResponse) (target, error) {
	t := target{login: kafkaLogin(c.options).At(status.GetSelfEndpoints().GetKafka()), isKafkaOnly: true}
	if c.options.Token == "" || c.fileLogin != nil {
		return t, nil
	}
	// Only the controller says whether authorization is on. The broker answered the status, so a token that it
	// refuses here is one that it does not ask for.
	kafka, err := t.connect()
	if err != nil {
		return t, err
	}
	defer kafka.Close()
	err = kafka.Ping(c.context)
	// Once its lease has ended, a broker hangs up on a token that it does not know.
	isRefused := isDenied(err) || errors.Is(err, io.EOF)
	if isRefused || errors.Is(err, kerr.UnsupportedSaslMechanism) || errors.Is(err, kerr.IllegalSaslState) {
		t.login.SASL = nil
	}
	return t, nil
}

// describeByKafka finds what `produce` and `consume` need to know of a topic with Kafka's protocol alone.
func (t target) describeByKafka(ctx context.Context, name string) (*adminv1.Topic, error) {
	topic := &adminv1.Topic{Name: names.FullTopic(name), KafkaName: names.KafkaTopic(name), Config: map[string]string{}}
	kafka, err := t.connect()
	if held, ok := errors.AsType[*cleartext.Error](err); ok {
		return nil, &usageError{message: held.Fact(), advice: held.Advice}
	}
	if err != nil {
		return nil, &usageError{message: err.Error(), advice: "give --" + flagname.Kafka + " as HOST:PORT"}
	}
	defer kafka.Close()
	admin := kadm.NewClient(kafka)
	topics, err := admin.ListTopicsWithInternal(ctx, topic.GetKafkaName())
	if err == nil {
		err = topics[topic.GetKafkaName()].Err
	}
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.InvalidTopicException):
		return nil, &client.Refusal{
			Kind: adminv1.Refusal_NOT_FOUND, Reason: "TOPIC_NOT_FOUND", Subject: topic.GetName(),
			Message: fmt.Sprintf("there is no topic %q", name), Advice: "correct the name, or create the topic",
		}
	case errors.Is(err, kerr.LeaderNotAvailable):
		return nil, &client.Refusal{
			Kind: adminv1.Refusal_UNAVAILABLE, Reason: "NO_CONTROLLER", Subject: topic.GetName(),
			Message: fmt.Sprintf("the broker knows no topic %q, but may have missed its creation", name),
			Advice:  "correct the name, or repeat this when the cluster has a controller",
		}
	case isDenied(err) || errors.Is(err, context.Canceled):
		return nil, err
	case err != nil:
		return nil, &client.Refusal{
			Kind: adminv1.Refusal_UNAVAILABLE, Reason: "UNREACHABLE",
			Message: fmt.Sprintf("ask %s for topic %q: %v", strings.Join(t.login.Brokers, ", "), name, err),
			Advice: "check that this is the Kafka port of a running broker, and whether it needs --ca-file or " +
				"authentication (--" + kafkalogin.Flag + ")",
		}
	}
	topic.PartitionCount = int32(len(topics[topic.GetKafkaName()].Partitions))
	// Whoever may only write need not be allowed to read the settings. The broker then judges each record itself.
	configs, _ := admin.DescribeTopicConfigs(ctx, topic.GetKafkaName())
	for _, resource := range configs {
		for _, setting := range resource.Configs {
			topic.Config[setting.Key] = setting.MaybeValue()
		}
	}
	return topic, nil
}

// producerIDWait is how long the brokers get to give a producer its id.
const producerIDWait = 5 * time.Second

// hasProducerID reports whether the brokers give an idempotent producer its id. They get ids from the controller in
// blocks, so without one they can run out.
func hasProducerID(ctx context.Context, kafka *kgo.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, producerIDWait)
	defer cancel()
	_, _, err := kafka.ProducerID(ctx)
	return err == nil || isDenied(err) // A denial is reported with the first record.
}
