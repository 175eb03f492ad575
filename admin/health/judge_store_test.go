package health

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
)

func TestStoreFindings(t *testing.T) {
	away := func(rate *wrapperspb.Int64Value) *adminv1.RemoteStore {
		return &adminv1.RemoteStore{
			State: adminv1.RemoteStore_AWAY, Problem: "connection refused", FailingSeconds: 90, PendingBytes: 3 << 20,
			PendingBytesPerSecond: rate,
		}
	}
	const reached = adminv1.RemoteStore_REACHED
	for _, c := range []struct {
		store      *adminv1.RemoteStore
		status     Status
		code, says string
	}{
		{&adminv1.RemoteStore{State: reached, Purges: 1}, Healthy, "", ""},
		{&adminv1.RemoteStore{}, NotKnown, "NOT_READ", "no answer of the remote store"},
		{&adminv1.RemoteStore{State: reached, LacksAudit: true}, NotKnown, "NOT_READ", "has not finished comparing"},
		{away(nil), Degraded, "STORE_AWAY", "1m30s (connection refused): 3.0 MiB wait for upload, and how long"},
		{away(wrapperspb.Int64(0)), Degraded, "STORE_AWAY", "does not grow"},
		{away(wrapperspb.Int64(1)), Degraded, "STORE_AWAY", "more than a year"},
		{away(wrapperspb.Int64(1e6)), Degraded, "STORE_AWAY", "lasts about 10 hours"},
		{away(wrapperspb.Int64(20e6)), Unhealthy, "STORE_AWAY", "lasts about 30 minutes"},
		{&adminv1.RemoteStore{State: adminv1.RemoteStore_REFUSED, Advice: "mend it"},
			Unhealthy, "STORE_REFUSED", "mend it"},
		{&adminv1.RemoteStore{State: adminv1.RemoteStore_REFUSED, IsMissing: true, Location: "s3://b?region=r"},
			Unhealthy, "STORE_REFUSED", "`ister admin store replace 's3://b?region=r' --accept-data-loss`"},
		{&adminv1.RemoteStore{State: reached,
			Damage: []*adminv1.StoreDamage{{Topic: "t", Partition: 2, GiveUpBefore: 9}}},
			Unhealthy, "STORE_DAMAGED", "`ister admin topics delete-records t --partition 2 --before 9`"},
		{&adminv1.RemoteStore{State: reached, Damage: []*adminv1.StoreDamage{{Topic: "t", AwaitedBrokerId: 3}}},
			Unhealthy, "STORE_DAMAGED", "broker 3 may have the records"},
		{&adminv1.RemoteStore{State: reached,
			UnknownTopics: []*adminv1.StoredTopic{{Id: "x", Name: "t", NameIsTaken: true}}},
			Degraded, "STORE_UNKNOWN_TOPIC", "`ister admin store restore --topic x --as t-x`"},
		{&adminv1.RemoteStore{State: reached, UnreachedBy: []int32{2}}, Degraded, "STORE_NEVER_REACHED", "broker 2"},
		{&adminv1.RemoteStore{State: reached, StuckPurges: []string{"topics/a/"}},
			Degraded, "STORE_PURGE_STUCK", "topics/a/"},
	} {
		f := well()
		n := f.Nodes[0]
		n.Status.RemoteStore = c.store
		n.Metrics["ister_disk_free_bytes"], n.Metrics["ister_disk_capacity_bytes"] = 36e9, 72e9
		r := Judge(f)
		if r.Status != c.status || r.Checks[len(r.Checks)-1].Name != "store" {
			t.Errorf("%v: %s with %+v", c.store, r.Status, r.Findings)
		}
		if c.code != "" {
			if found := finding(t, r, c.code); !strings.Contains(found.Message+found.Remedy, c.says) {
				t.Errorf("%v: %+v, expected %q", c.store, found, c.says)
			}
		}
	}
}

func TestDamageThatIsNotNamedIsCounted(t *testing.T) {
	f := well()
	for _, n := range f.Nodes[:2] {
		n.Status.RemoteStore = &adminv1.RemoteStore{
			State: adminv1.RemoteStore_REACHED, DamagedPartitions: 4,
			Damage: []*adminv1.StoreDamage{{Topic: "t", Partition: n.ID, GiveUpBefore: 9}},
		}
	}
	findings := Judge(f).Findings
	if len(findings) != 3 || !strings.Contains(findings[2].Message, "6 more partitions") {
		t.Errorf("got %+v, want two commands and the number of the rest", findings)
	}
}
