package kafkaops

import (
	"testing"
	"time"
)

// A write that was meant for a deleted topic reaches the next one of its name, and a broker that lags does not show it.
func TestListOnAnotherTopicIsJudgedOnlyByAReadThatHasOurWrite(t *testing.T) {
	key, ours, began := configKey{resource{Topic: "a"}, followerReplicas}, "0:5", time.Now()
	m := &memory{writes: map[configKey]write{key: {value: &ours, at: began}}}
	m.settings = []setting{{configKey: key, Ours: []string{ours, ours}, TopicID: "old"}}
	f := facts{View: &View{}, now: began.Add(lag), configs: map[resource]map[string]string{key.resource: {}}}
	f.TopicIDs = map[string]string{"a": "new"}
	if changes, _ := reconcile(f, m, nil); len(changes) > 0 {
		t.Errorf("by a read that may lag: %+v", changes)
	}
	if c, isDue := changeFor(f, m, want{key, "1:4"}); isDue {
		t.Errorf("for another move, by a read that may lag: %+v", c)
	}
	f.now = began.Add(lagMax)
	f.configs[key.resource][key.Name] = ours
	if changes, _ := reconcile(f, m, nil); len(changes) != 1 || changes[0].isVoid || changes[0].value != nil {
		t.Errorf("got %+v, expected a deletion", changes)
	}
}
