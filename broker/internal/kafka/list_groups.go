package kafka

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
)

func init() {
	register(api{
		key: kmsg.ListGroups, name: "ListGroups", min: 0, max: 5, flexible: 3, bytesMax: 64 << 10,
		rights: rights{
			each: all(may(access.Describe, access.Group)), implying: mayCluster(access.Describe, access.ClusterResource),
		},
		start: small(listGroups),
	})
}

// listGroups lists the groups that this node coordinates; clients ask every node.
func listGroups(_ context.Context, l *listener, req *kmsg.ListGroupsRequest, resp *kmsg.ListGroupsResponse) {
	groups, err := l.backend.ListGroups()
	resp.ErrorCode = codeOf(err)
	for _, g := range groups {
		if isWanted(req.StatesFilter, string(g.Phase)) && isWanted(req.TypesFilter, string(g.Kind)) {
			resp.Groups = append(
				resp.Groups,
				kmsg.ListGroupsResponseGroup{
					Group:        string(g.ID),
					ProtocolType: g.ProtocolType,
					GroupState:   string(g.Phase),
					GroupType:    string(g.Kind),
				},
			)
		}
	}
}

// isWanted reports whether a filter, which is empty for all, has a value.
func isWanted(filter []string, value string) bool {
	return len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool {
		return strings.EqualFold(strings.TrimSpace(f), value)
	})
}
