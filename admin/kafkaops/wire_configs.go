package kafkaops

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
)

const (
	minISR = "min.insync.replicas"
	// valueBytesMax is the longest string that Kafka reads. At a longer one it closes the connection, and says nothing.
	valueBytesMax = 1<<15 - 1
)

// target says where a request about a resource's configs goes, and how it names the resource there and in ACLs.
func (w *wire) target(on resource) (to kmsg.Requestor, kind kmsg.ConfigResourceType, name, acl string) {
	if on.Topic != "" {
		return w, kmsg.ConfigResourceTypeTopic, on.Topic, " on Topic:" + on.Topic
	}
	return w.broker(on.Broker), kmsg.ConfigResourceTypeBroker, number(on.Broker), " on Cluster"
}

// configs returns those of the configs that are set on their resource itself, not those that it inherits. A topic that
// does not exist has none. Each resource is either in values or, with the reason, in unread.
func (w *wire) configs(
	ctx context.Context, keys []configKey,
) (values map[resource]map[string]string, unread map[resource]error, _ error) {
	// Each broker is asked for itself, and any for all topics.
	names := map[resource][]string{}
	groups := map[resource][]resource{}
	for _, key := range keys {
		if names[key.resource] == nil {
			asked := key.resource
			if key.Topic != "" {
				asked = resource{Topic: everything}
			}
			groups[asked] = append(groups[asked], key.resource)
		}
		if !slices.Contains(names[key.resource], key.Name) {
			names[key.resource] = append(names[key.resource], key.Name)
		}
	}
	values, unread = map[resource]map[string]string{}, map[resource]error{}
	var mu sync.Mutex // It guards values and unread.
	var asking sync.WaitGroup
	for asked, resources := range groups {
		asking.Go(func() {
			request := kmsg.NewPtrDescribeConfigsRequest()
			request.IncludeSynonyms = true
			for _, on := range resources {
				_, kind, name, _ := w.target(on)
				request.Resources = append(request.Resources,
					kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name, ConfigNames: names[on]})
			}
			to, _, _, _ := w.target(asked)
			response, failure := askWithin(ctx, roundTimeout, to, request)
			mu.Lock()
			defer mu.Unlock()
			for _, on := range resources {
				if failure != nil {
					unread[on] = failure
				} else if own, err := w.ownConfigs(on, response); err != nil {
					unread[on] = err
				} else {
					values[on] = own
				}
			}
		})
	}
	asking.Wait()
	return values, unread, ctx.Err()
}

func (w *wire) ownConfigs(on resource, response *kmsg.DescribeConfigsResponse) (map[string]string, error) {
	_, _, name, acl := w.target(on)
	what := "describe the configs of " + on.String()
	at := slices.IndexFunc(response.Resources,
		func(r kmsg.DescribeConfigsResponseResource) bool { return r.ResourceName == name })
	if at < 0 {
		return nil, errors.New(what + ": the response leaves it out")
	}
	r := response.Resources[at]
	err := check(r.ErrorCode, r.ErrorMessage, what, "DescribeConfigs"+acl)
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, err
	}
	own := kmsg.ConfigSourceDynamicBrokerConfig
	if on.Topic != "" {
		own = kmsg.ConfigSourceDynamicTopicConfig
	}
	values := map[string]string{}
	for _, c := range r.Configs {
		if c.Source != own {
			continue
		}
		if c.Value == nil {
			return nil, refuse(adminv1.Refusal_PRECONDITION, reasonUnknown,
				fmt.Sprintf("Kafka hides %s of %s, so it could not be put back", c.Name, on),
				"find its value where it was set, delete the config, and set it again afterwards")
		}
		values[c.Name] = *c.Value
		// The value has been parsed and printed again, whereas the first synonym is the text that was set.
		if raw := c.ConfigSynonyms; len(raw) > 0 && raw[0].Source == own && raw[0].Value != nil {
			values[c.Name] = *raw[0].Value
		}
	}
	return values, nil
}

// configure sets configs, and deletes those whose value is nil. A topic that does not exist is no error.
func (w *wire) configure(ctx context.Context, on resource, values map[string]*string) error {
	if len(values) == 0 {
		return nil
	}
	to, kind, name, acl := w.target(on)
	changes := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, config := range slices.Sorted(maps.Keys(values)) {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: config, Value: values[config]}
		if change.Value == nil {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		} else if size := len(*change.Value); size > valueBytesMax {
			return refuse(adminv1.Refusal_PRECONDITION, kerr.InvalidConfig.Message,
				fmt.Sprintf("its %s would have %d bytes with our entries, and Kafka takes %d", config, size, valueBytesMax),
				"if an earlier reassignment has left that list, run `"+configKey{on, config}.command(nil)+
					"`; otherwise shorten it, or set it to *")
		}
		changes.Configs = append(changes.Configs, change)
	}
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = append(request.Resources, changes)
	response, err := ask(ctx, to, request)
	if err != nil {
		return err
	}
	for _, r := range response.Resources {
		if r.ErrorCode != kerr.UnknownTopicOrPartition.Code {
			err = check(r.ErrorCode, r.ErrorMessage, "change the configs of "+on.String(), "AlterConfigs"+acl)
		}
	}
	return err
}
