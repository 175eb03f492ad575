package health

import (
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
)

// Metrics have Kafka's name of a topic. Commands take shop.copy for a topic of the default namespace.
func TestAdviceNamesAStandbyAsCommandsTakeIt(t *testing.T) {
	f := well()
	f.Topics[0].Name, f.Topics[0].KafkaName = "/shop/copy", "shop.copy"
	f.Topics = append(f.Topics, &adminv1.Topic{Name: "/default/copy", KafkaName: "copy"})
	f.Nodes[1].Metrics[`ister_standby_lag_seconds{topic="shop.copy"}`] = 61
	for _, found := range Judge(f).Findings {
		if found.Code == "STANDBY_BEHIND" {
			// A source that has lost records still answers, so only the last command ends a standby that has stopped.
			commands := []string{"standby /shop/copy`", "promote /shop/copy`", "/shop/copy --accept-data-loss`"}
			for _, want := range commands {
				if !strings.Contains(found.Remedy, want) {
					t.Errorf("got the advice %q, want %q in it", found.Remedy, want)
				}
			}
			return
		}
	}
	t.Error("the standby was not found to be behind")
}
