package kafka

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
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
	changes, errs := make([]access.QuotaChange, len(req.Entries)), make([]error, len(req.Entries))
	count := map[access.Entity]int{}
	for i, entry := range req.Entries {
		if changes[i], errs[i] = quotaChange(entry); errs[i] == nil {
			count[changes[i].Entity]++
		}
	}
	for i, entry := range req.Entries {
		switch entity := changes[i].Entity; {
		case errs[i] != nil:
		case count[entity] == 0: // answered already
			continue
		case count[entity] > 1:
			errs[i], count[entity] = errQuota("the request names this entity more than once", "name it once"), 0
		default:
			errs[i] = k.change(ctx, &metadata.ChangeQuotas{Changes: changes[i : i+1], ValidateOnly: req.ValidateOnly})
		}
		out := kmsg.AlterClientQuotasResponseEntry{ErrorCode: codeOf(errs[i]), ErrorMessage: messageOf(errs[i])}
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
			return change, errQuota(fmt.Sprintf("got the entity type %.80q", e.Type), entityTypes)
		}
		if *part = access.DefaultName; e.Name != nil {
			*part = access.Named(*e.Name)
		}
	}
	for _, op := range entry.Ops {
		_, isSet := change.Set[op.Key]
		switch {
		case isSet || slices.Contains(change.Delete, op.Key):
			return change, errQuota(fmt.Sprintf("the request names %.80q more than once", op.Key), "name it once")
		case op.Remove:
			change.Delete = append(change.Delete, op.Key)
		default:
			change.Set[op.Key] = op.Value
		}
		most, isWhole := wholeQuotas[op.Key]
		if isWhole && !op.Remove && (op.Value > most || op.Value != math.Trunc(op.Value)) {
			return change, errQuota(fmt.Sprintf("%s is %v", op.Key, op.Value), fmt.Sprintf("give a whole number up to %.0f", most))
		}
	}
	return change, change.Check()
}

// wholeQuotas are those that Kafka keeps as integers, with their largest values.
var wholeQuotas = map[string]float64{
	access.ProducerByteRate: math.MaxInt64, access.ConsumerByteRate: math.MaxInt64,
	access.ConnectionCreationRate: math.MaxInt32,
}

func errQuota(what, advice string) error {
	return refusal.New(refusal.InvalidArgument, "quota", what, advice)
}
