package ops

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Verification sums up a comparison of replicas, metadata and the remote store.
type Verification struct {
	Compared, Differing, Unknown int // partitions
	Bytes, StoredBytes           int64
	Problems                     []*adminv1.PartitionCheck // of the partitions that have any
	Metadata                     *adminv1.MetadataCheck    // nil in a comparison of one topic
	// Uncompared are the findings about a broker's metadata or the remote store that could not be compared.
	Uncompared []*adminv1.Finding
}

// Verified sums the checks up.
func Verified(r *adminv1.VerifyReplicasResponse) Verification {
	v := Verification{Compared: len(r.GetPartitions()), Metadata: r.GetMetadata()}
	v.Uncompared = xslices.Filter(r.GetFindings(), func(f *adminv1.Finding) bool {
		return f.GetCode() == "METADATA_NOT_COMPARED" || f.GetCode() == "STORE_NOT_COMPARED"
	})
	for _, check := range r.GetPartitions() {
		v.Bytes += check.GetBytes()
		v.StoredBytes += check.GetStored().GetBytes()
		switch {
		case slices.ContainsFunc(check.GetProblems(), func(p *adminv1.ReplicaProblem) bool { return !p.GetUnknown() }):
			v.Differing++
		case len(check.GetProblems()) > 0:
			v.Unknown++
		default:
			continue
		}
		v.Problems = append(v.Problems, check)
	}
	return v
}

// Err is nil only if everything was compared, and is the same. A difference is a fault of the cluster.
func (v Verification) Err() error {
	partitions := func(n int) string { return plural.Count(n, "partition") }
	switch forked := v.Metadata.GetDiffering(); {
	case v.Differing > 0:
		return &client.Refusal{
			Kind: adminv1.Refusal_INTERNAL, Reason: "REPLICAS_DIFFER",
			Message: fmt.Sprintf("replicas of %s differ or cannot be read", partitions(v.Differing)),
			Advice:  "see above which replicas they are, and what makes them whole",
		}
	case len(forked) > 0:
		return &client.Refusal{
			Kind: adminv1.Refusal_INTERNAL, Reason: "METADATA_DIFFERS",
			Message: fmt.Sprintf("the metadata of %s differs: %v", plural.Count(len(forked), "broker"), forked),
			Advice:  "see above what to do, then verify again",
		}
	case v.Unknown > 0:
		return client.Result{
			Extent: client.Unknown, Reason: "REPLICAS_UNKNOWN",
			Message: fmt.Sprintf("not every replica of %s could be compared", partitions(v.Unknown)),
			Advice:  "see above what each replica waits for, then verify again",
		}.Err()
	case len(v.Uncompared) > 0:
		return resultOf(client.Unknown, v.Uncompared[0]).Err()
	}
	return nil
}
