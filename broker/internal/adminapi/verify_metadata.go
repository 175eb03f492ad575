package adminapi

import (
	"context"
	"maps"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/membership"
)

// MetadataComparer is a Backend that can compare the metadata of the members.
type MetadataComparer interface {
	CompareMetadata(ctx context.Context) membership.Agreement
}

// verifyMetadata adds the comparison of the metadata to a response, if that is the last one.
func (s operationsService) verifyMetadata(ctx context.Context, out *adminv1.VerifyReplicasResponse) {
	comparer, canCompare := s.backend.(MetadataComparer)
	if !canCompare || out.GetNext() != "" {
		return
	}
	a := comparer.CompareMetadata(ctx)
	agreeing, differing := a.Sides()
	out.Metadata = &adminv1.MetadataCheck{
		Index:     uint64(a.Index),
		Agreeing:  ids(agreeing),
		Differing: ids(differing),
		Unknown:   ids(slices.Sorted(maps.Keys(a.Unknown))),
		Healed:    ids(a.Healed),
	}
	out.Findings = append(out.Findings, findings(a.Findings())...)
}
