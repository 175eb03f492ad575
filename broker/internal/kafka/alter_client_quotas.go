package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

func init() {
	register(api{
		key: kmsg.AlterClientQuotas, name: "AlterClientQuotas", min: 0, max: 1, flexible: 1, bytesMax: 256 << 10,
		rights: rights{whole: all(mayCluster(access.AlterConfigs, access.AccessPart))},
		start:  withCall(alterClientQuotas), isChange: true,
	})
}

// alterClientQuotas changes the limits of each entity by itself.
func alterClientQuotas(ctx context.Context, k *call, req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse) {
	for _, entry := range req.Entries {
		change, err := quotaChange(entry)
		if err == nil {
			err = k.change(ctx, &metadata.ChangeQuotas{Changes: []access.QuotaChange{change}, ValidateOnly: req.ValidateOnly})
		}
		out := kmsg.AlterClientQuotasResponseEntry{ErrorCode: codeOf(err), ErrorMessage: messageOf(err)}
		for _, e := range entry.Entity {
			out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: e.Type, Name: e.Name})
		}
		resp.Entries = append(resp.Entries, out)
	}
}

func quotaChange(entry kmsg.AlterClientQuotasRequestEntry) (access.QuotaChange, error) {
	change := access.QuotaChange{Set: map[string]float64{}}
	for _, e := range entry.Entity {
		part := entityPart(&change.Entity, e.Type)
		if part == nil || *part != "" {
			return change, kerr.InvalidRequest
		}
		if *part = access.DefaultName; e.Name != nil {
			*part = access.Named(*e.Name)
		}
	}
	for _, op := range entry.Ops {
		if op.Remove {
			change.Delete = append(change.Delete, op.Key)
		} else {
			change.Set[op.Key] = op.Value
		}
	}
	return change, change.Check()
}
