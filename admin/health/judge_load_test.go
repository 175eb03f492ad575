package health

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
)

func TestTheCauseOfTheLoadCorrectsTheAdviceForItsSymptom(t *testing.T) {
	for _, one := range []struct {
		symptom, cause, object string
		want                   string // the remedies
	}{
		{"BROKER_SATURATED", "TRAFFIC_UNEVEN", "node 2", "cure | cure"},
		{"BROKER_SATURATED", "PARTITION_HOT", "/default/orders", "cure | cure"},
		{"BROKER_SATURATED", "BROKERS_BUSY", "brokers", "own | cure"},
		{"FOLLOWER_SLOW", "BROKERS_BUSY", "brokers", "own"},
		{"DISK_LOW", "DISKS_UNEVEN", "node 1", "cure; own | cure"},
		{"DISK_LOW", "DISKS_UNEVEN", "node 2", "own | cure"},
	} {
		cause := &adminv1.Finding{Code: one.cause, Severity: adminv1.Finding_INFO, Object: one.object, Remedy: "cure"}
		j := &judge{facts: Facts{Load: []*adminv1.Finding{cause}}}
		j.found(Info, one.symptom, node(1), "own", "a symptom")
		says := j.load()
		var remedies []string
		for _, f := range j.report.Findings {
			remedies = append(remedies, f.Remedy)
		}
		got := strings.Join(remedies, " | ")
		const unknown = "the traffic is not known; the number of brokers wanted is unknown"
		if got != one.want || statusOf(j.report.Findings) != Healthy || says != unknown {
			t.Errorf("%+v: got %q, and the check says %q", one, got, says)
		}
	}
}

func TestABusyBrokerIsNotToldToLeadMore(t *testing.T) {
	for sent, findings := range map[int64]int{0: 1, 3 << 20: 0} {
		j := &judge{facts: Facts{Balance: &adminv1.Balance{
			CoefficientOfVariation: wrapperspb.Double(1),
			Brokers: []*adminv1.Load{
				{BrokerId: 1, Leaders: 8, OutBytesPerSecond: wrapperspb.Int64(1 << 20)},
				{BrokerId: 2, OutBytesPerSecond: wrapperspb.Int64(sent)},
			},
		}}}
		j.balance()
		if len(j.report.Findings) != findings {
			t.Errorf("while it sends %d B/s: got %v", sent, j.report.Findings)
		}
	}
}
