package verb

import (
	"reflect"
	"regexp"
	"slices"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// An input whose documentation speaks of a topic takes both of its names, or is listed here as something else.
func TestEveryInputForATopicTakesBothNames(t *testing.T) {
	others := []string{"like", "prefix", "namespace", "load", "group", "mqtt_rules", "protocol", "role", "source_cluster", "after"}
	aboutTopics := regexp.MustCompile(`(?i)topic|full name|standby`)
	for name, v := range registry {
		for _, f := range v.Inputs.Fields {
			isList := f.Type.Kind == spec.KindList && f.Type.Elem.Kind == spec.KindString
			if f.Type.Kind != spec.KindString && !isList || !aboutTopics.MatchString(f.Doc) || len(f.Enum) > 0 ||
				slices.Contains(others, f.Name) || adminInputs[name] == f.Name {
				continue
			}
			for full, kafka := range map[string]string{"/default/orders": "orders", "/hr/pay.v1": "hr.pay.v1", "a.b": "a.b"} {
				var given, want any = full, kafka
				if isList {
					given, want = []any{full}, []any{kafka}
				}
				call, err := v.NewCall(nil, map[string]any{f.Name: given})
				if err != nil || !reflect.DeepEqual(call.with[f.Name], want) {
					t.Errorf("%s: %s (%s) does not read %s as %s: %v", name, f.Name, f.Doc, full, kafka, err)
				}
			}
		}
	}
	if got := kafkaNamesIn(`/hr/a,/default/b={"x":"/default/c"}`); got != `hr.a,b={"x":"/default/c"}` {
		t.Errorf("got %s", got)
	}
}
