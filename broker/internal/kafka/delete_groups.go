package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
)

func init() {
	register(api{
		key: kmsg.DeleteGroups, name: "DeleteGroups", min: 0, max: 3, flexible: 2, bytesMax: 1 << 20,
		rights: rights{each: all(may(access.Delete, access.Group))},
		start:  later(deleteGroups), isChange: true,
	})
}

func deleteGroups(_ context.Context, k *call, req *kmsg.DeleteGroupsRequest, resp *kmsg.DeleteGroupsResponse,
	answered func()) {
	named := map[string]bool{}
	ids := slices.DeleteFunc(slices.Clone(req.Groups), func(id string) bool {
		isRepeated := named[id]
		named[id] = true
		return isRepeated
	})
	resp.Groups = make([]kmsg.DeleteGroupsResponseGroup, len(ids))
	all := newCountdown(len(ids), answered)
	for i, id := range ids {
		k.connection.backend.DeleteGroup(group.ID(id), func(err error) {
			resp.Groups[i] = kmsg.DeleteGroupsResponseGroup{
				Group:        id,
				ErrorCode:    codeOf(err),
				ErrorMessage: messageOf(err),
			}
			all.answered()
		})
	}
	all.answered()
}
