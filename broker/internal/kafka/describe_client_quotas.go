package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
)

func init() {
	register(api{
		key: kmsg.DescribeClientQuotas, name: "DescribeClientQuotas", min: 0, max: 1, flexible: 1, bytesMax: 64 << 10,
		rights: rights{whole: all(mayCluster(access.DescribeConfigs, access.AccessPart))},
		start:  small(describeClientQuotas),
	})
}

// The parts of an entity that has a quota, by their names in the protocol.
const (
	entityUser   = "user"
	entityClient = "client-id"
	entityIP     = "ip"

	entityTypes = "name each of user, client-id and ip at most once"
)

// entityPart finds one part of an entity; nil for a name that is not known.
func entityPart(e *access.Entity, name string) *access.EntityName {
	switch name {
	case entityUser:
		return &e.User
	case entityClient:
		return &e.Client
	case entityIP:
		return &e.IP
	}
	return nil
}

func describeClientQuotas(
	_ context.Context, l *listener, req *kmsg.DescribeClientQuotasRequest, resp *kmsg.DescribeClientQuotasResponse,
) {
	if err := checkQuotaFilter(req.Components); err != nil {
		resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
		return
	}
	for _, limits := range l.backend.View().Image.Access.Limits() {
		if !matchesQuota(limits.Entity, req) {
			continue
		}
		entry := kmsg.DescribeClientQuotasResponseEntry{}
		for _, name := range []string{entityUser, entityClient, entityIP} {
			part := entityPart(&limits.Entity, name)
			if *part == "" {
				continue
			}
			entity := kmsg.DescribeClientQuotasResponseEntryEntity{Type: name}
			if text, isNamed := part.Name(); isNamed {
				entity.Name = &text
			}
			entry.Entity = append(entry.Entity, entity)
		}
		for _, key := range slices.Sorted(maps.Keys(limits.Values)) {
			entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: key, Value: limits.Values[key]})
		}
		resp.Entries = append(resp.Entries, entry)
	}
}

func checkQuotaFilter(components []kmsg.DescribeClientQuotasRequestComponent) error {
	var named access.Entity
	for _, c := range components {
		part := entityPart(&named, c.EntityType)
		switch {
		case part == nil && c.EntityType != "":
			return kerr.UnsupportedVersion // To Kafka it is a type of a later release.
		case part == nil || *part != "":
			return errQuota(fmt.Sprintf("got the entity type %q", c.EntityType), entityTypes)
		case c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny:
			return errQuota(fmt.Sprintf("got the match type %d", c.MatchType), "match exactly, the default, or any")
		case (c.MatchType == kmsg.QuotasMatchTypeExact) != (c.Match != nil):
			return errQuota("the name does not fit the match type", "give a name with an exact match, and only there")
		}
		*part = access.DefaultName
	}
	if named.IP != "" && (named.User != "" || named.Client != "") {
		return errQuota("no quota is for an IP address and a user or client id", "ask for them apart")
	}
	return nil
}

// matchesQuota reports whether an entity has every part that a request asks for, and, if it is strict, no other.
func matchesQuota(e access.Entity, req *kmsg.DescribeClientQuotasRequest) bool {
	others := e
	for _, c := range req.Components {
		part := entityPart(&e, c.EntityType)
		name, isNamed := part.Name()
		switch {
		case *part == "",
			c.MatchType == kmsg.QuotasMatchTypeDefault && isNamed,
			c.MatchType == kmsg.QuotasMatchTypeExact && (!isNamed || c.Match == nil || *c.Match != name):
			return false
		}
		*entityPart(&others, c.EntityType) = ""
	}
	return !req.Strict || others == access.Entity{}
}
