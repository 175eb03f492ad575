package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	register(api{
		key: kmsg.AlterConfigs, name: "AlterConfigs", min: 0, max: 2, flexible: 2, bytesMax: 2 << 20,
		rights: alterConfigsRights,
		start:  withCall(alterConfigs), isChange: true,
	})
}

// alterConfigsRights are those of both APIs that change settings.
var alterConfigsRights = rights{
	each: all(may(access.AlterConfigs, access.AnyType)), check: maySendDeadLetters,
	note: "and write or alter-configs for a dead letter topic, with read for the share group's topics",
}

// maySendDeadLetters looks at the dead letter topics that a request names.
func maySendDeadLetters(q *question) *access.Permission {
	for _, r := range q.req.FieldByName("Resources").Seq2() {
		for _, c := range r.FieldByName("Configs").Seq2() {
			value := c.FieldByName("Value")
			if c.FieldByName("Name").String() != metadata.KeyDeadLetterTopic || value.IsNil() {
				continue
			}
			if topic := value.Elem().String(); q.state.CheckDeadLetters(q.principal, q.host, topic) != nil {
				return &access.Permission{Action: access.Write, Type: access.Topic, Name: topic}
			}
		}
	}
	return nil
}

// mayCopyFrom refuses a change of a group's dead letters to a client that may not read all topics of the group.
func (k *call) mayCopyFrom(ctx context.Context, r resource, cmd *metadata.AlterTopic) error {
	c, g := k.connection, k.connection.guard
	isCopy := r.kind == kmsg.ConfigResourceTypeGroupConfig && metadata.CopiesDeadLetters(cmd.Set, cmd.Delete)
	if !isCopy || g == nil || c.cfg.Overview == nil {
		return nil
	}
	ctx, cancel := c.adminContext(ctx, 0)
	defer cancel()
	o, err := c.cfg.Overview(ctx, group.ID(r.name))
	if err != nil && !refusal.Is(err, refusal.GroupNotFound) {
		return err
	}
	err = g.state.CheckLetterSources(g.principal, g.host, o.SharedTopics())
	if denied, isDenial := errors.AsType[*access.DeniedError](err); isDenial {
		g.report(k.api.key, denied.Action, denied.Resource)
	}
	return err
}

// resource is what settings belong to.
type resource struct {
	kind kmsg.ConfigResourceType
	name string
}

// alterConfigs replaces all settings of each resource by those of the request.
func alterConfigs(ctx context.Context, k *call, req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse) {
	l := k.connection.listener
	count := make(map[resource]int, len(req.Resources))
	for _, r := range req.Resources {
		count[resource{r.ResourceType, r.ResourceName}]++
	}
	var batch topicBatch
	for _, r := range req.Resources {
		this := resource{r.ResourceType, r.ResourceName}
		n := count[this]
		cmd := &metadata.AlterTopic{Set: map[string]string{}, Replace: true, ValidateOnly: req.ValidateOnly}
		err := judgeResource(this, n)
		for _, c := range r.Configs {
			_, twice := cmd.Set[c.Name]
			switch {
			case err != nil:
			case twice:
				err = errSettingTwice(c.Name)
			case c.Value == nil:
				err = errNoValue(c.Name)
			default:
				cmd.Set[c.Name] = *c.Value
			}
		}
		if err == nil {
			err = k.mayCopyFrom(ctx, this, cmd)
		}
		out := kmsg.NewAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = r.ResourceType, r.ResourceName
		at := len(resp.Resources)
		resp.Resources = append(resp.Resources, out)
		l.alterResource(ctx, &batch, this, cmd, err, func(_ *metadata.Topic, err error) {
			resp.Resources[at].ErrorCode, resp.Resources[at].ErrorMessage = codeOf(err), messageOf(err)
		})
	}
	ctx, cancel := l.adminContext(ctx, 0)
	defer cancel()
	batch.commit(ctx, l.backend)
}

// judgeResource refuses what has no settings that can be changed, and what a request names
// more than once.
func judgeResource(r resource, times int) error {
	switch {
	case times > 1:
		return refusal.New(refusal.InvalidArgument, r.name, "the request names this resource more than once", "name each once, with all its settings")
	case r.kind != kmsg.ConfigResourceTypeTopic && r.kind != kmsg.ConfigResourceTypeGroupConfig &&
		r.kind != kmsg.ConfigResourceTypeBroker:
		return refusal.New(refusal.InvalidArgument, r.name,
			"only the settings of topics, groups and brokers can be changed", "")
	}
	return nil
}

func errSettingTwice(name string) error {
	return refusal.New(refusal.InvalidArgument, name, "the request names setting "+name+" more than once", "name it once")
}

func errNoValue(name string) error {
	return refusal.New(refusal.InvalidArgument, name, "setting "+name+" has no value", "give one, or delete the setting to have its default")
}

// alterResource has settings changed, unless err says already why not, and gives the answer. The change of a
// topic is only added to the batch.
func (l *listener) alterResource(
	ctx context.Context, batch *topicBatch, r resource, cmd *metadata.AlterTopic, err error, answer topicAnswer,
) {
	ctx, cancel := l.adminContext(ctx, 0)
	defer cancel()
	if r.kind != kmsg.ConfigResourceTypeTopic {
		batch.commit(ctx, l.backend) // The resources are changed in the order of the request.
	}
	switch t := l.backend.View().Image.TopicByKafkaName(r.name); {
	case err != nil:
	case r.kind == kmsg.ConfigResourceTypeGroupConfig:
		err = l.alterGroup(ctx, r.name, cmd)
	case r.kind == kmsg.ConfigResourceTypeBroker:
		err = l.alterBrokers(ctx, r.name, cmd)
	case t == nil:
		err = kerr.UnknownTopicOrPartition
	default:
		cmd.ID = t.ID
		batch.add(metadata.TopicChange{Alter: cmd}, answer)
		return
	}
	answer(nil, err)
}
