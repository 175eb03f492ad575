package ops

import (
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// Every combination of findings gives the worst of them, and only none gives success.
func TestAComparisonSucceedsOnlyIfAllWasComparedAndIsTheSame(t *testing.T) {
	type response = adminv1.VerifyReplicasResponse
	problem := func(isUnknown bool) func(*response) {
		return func(r *response) {
			problems := []*adminv1.ReplicaProblem{{Unknown: isUnknown}}
			r.Partitions = append(r.Partitions, &adminv1.PartitionCheck{Problems: problems})
		}
	}
	finding := func(code string) func(*response) {
		return func(r *response) { r.Findings = append(r.Findings, &adminv1.Finding{Code: code}) }
	}
	const sound = adminv1.Refusal_KIND_UNSPECIFIED
	causes := []struct { // from the best to the worst
		add  func(*response)
		kind adminv1.Refusal_Kind
	}{
		{finding("STORE_UNKNOWN_TOPIC"), sound},
		{finding("STORE_NOT_COMPARED"), adminv1.Refusal_UNAVAILABLE},
		{finding("METADATA_NOT_COMPARED"), adminv1.Refusal_UNAVAILABLE},
		{problem(true), adminv1.Refusal_UNAVAILABLE},
		{func(r *response) { r.Metadata = &adminv1.MetadataCheck{Differing: []int32{2}} }, adminv1.Refusal_INTERNAL},
		{problem(false), adminv1.Refusal_INTERNAL},
	}
	for set := range 1 << len(causes) {
		r, got, want := &response{}, sound, sound
		for i, cause := range causes {
			if set&(1<<i) != 0 {
				cause.add(r)
				want = cause.kind
			}
		}
		if refusal := client.AsRefusal(Verified(r).Err()); refusal != nil {
			got = refusal.Kind
		}
		if got != want {
			t.Errorf("%v: got %v, expected %v", r, got, want)
		}
	}
}
