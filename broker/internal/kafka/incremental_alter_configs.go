package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	register(api{
		key: kmsg.IncrementalAlterConfigs, name: "IncrementalAlterConfigs", min: 0, max: 1, flexible: 1, bytesMax: 2 << 20,
		rights: alterConfigsRights,
		start:  withCall(incrementalAlterConfigs), isChange: true,
	})
}

// incrementalAlterConfigs changes single settings of each resource and leaves the others.
func incrementalAlterConfigs(
	ctx context.Context, k *call, req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse,
) {
	l := k.connection.listener
	count := make(map[resource]int, len(req.Resources))
	for _, r := range req.Resources {
		count[resource{r.ResourceType, r.ResourceName}]++
	}
	var batch topicBatch
	for _, r := range req.Resources {
		this := resource{r.ResourceType, r.ResourceName}
		n := count[this]
		cmd := &metadata.AlterTopic{Set: map[string]string{}, ValidateOnly: req.ValidateOnly}
		out := kmsg.NewIncrementalAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = r.ResourceType, r.ResourceName
		if this.kind == kmsg.ConfigResourceTypeBrokerLogger && n == 1 {
			err := l.alterLogger(this.name, r.Configs, req.ValidateOnly)
			out.ErrorCode, out.ErrorMessage = codeOf(err), messageOf(err)
			resp.Resources = append(resp.Resources, out)
			continue
		}
		err := judgeResource(this, n)
		if err == nil {
			err = readChanges(this.kind, cmd, r.Configs)
		}
		if err == nil {
			err = k.mayCopyFrom(ctx, this, cmd)
		}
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

func readChanges(
	kind kmsg.ConfigResourceType, cmd *metadata.AlterTopic, changes []kmsg.IncrementalAlterConfigsRequestResourceConfig,
) error {
	seen := make(map[string]bool, len(changes))
	for _, c := range changes {
		if seen[c.Name] {
			return errSettingTwice(c.Name)
		}
		seen[c.Name] = true
		switch c.Op {
		case kmsg.IncrementalAlterConfigOpDelete:
			cmd.Delete = append(cmd.Delete, c.Name)
		case kmsg.IncrementalAlterConfigOpSet:
			if c.Value == nil {
				return errNoValue(c.Name)
			}
			cmd.Set[c.Name] = *c.Value
		case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
			switch {
			case c.Value == nil:
				return errNoValue(c.Name)
			case !isList(kind, c.Name):
				return refusal.New(refusal.InvalidConfig, c.Name, "setting "+c.Name+" is no list, so nothing can be added to it or taken off", "set its value")
			}
			cmd.Lists = append(cmd.Lists, metadata.ListChange{Name: c.Name, Value: *c.Value, Remove: c.Op == kmsg.IncrementalAlterConfigOpSubtract})
		default:
			return refusal.New(refusal.InvalidArgument, c.Name, "setting "+c.Name+" comes with an operation that is not known", "set it or delete it")
		}
	}
	return nil
}

func isList(kind kmsg.ConfigResourceType, name string) bool {
	key, _ := metadata.LookupConfig(name)
	switch kind {
	case kmsg.ConfigResourceTypeBroker:
		ofBrokers, _ := metadata.LookupBrokerKey(name)
		key = ofBrokers.ConfigKey
	case kmsg.ConfigResourceTypeGroupConfig:
		return false
	}
	return key.Type == metadata.ConfigList
}
