package verb

import (
	"errors"
	"strings"
	"testing"
)

func TestKafkaWithoutJavaIsAFaultOfTheEnvironment(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	t.Setenv("JAVA_HOME", "")
	env := NewEnv(Config{Dir: t.TempDir()})
	_, err := kafkaStart(t.Context(), env.Traffic, kafkaStartInputs{Nodes: 3})
	if _, ok := errors.AsType[*EnvironmentError](err); !ok || !strings.Contains(err.Error(), "install Java 17") {
		t.Errorf("got %v", err)
	}
	_, err = loadStart(t.Context(), env.Traffic, loadStartInputs{ID: "orders", InKafka: true})
	if err == nil || !strings.Contains(err.Error(), "after kafka.start") {
		t.Errorf("a load without Kafka: %v", err)
	}
}

func TestOffsetsThatDifferOrAreMissingAreCounted(t *testing.T) {
	end, behind, done := offsetKey{"", "t", 0}, offsetKey{"a", "t", 0}, offsetKey{"b", "t", 0}
	kafka := map[offsetKey]int64{end: 9, behind: 0, done: 9}
	if got := compareOffsets(kafka, kafka); got != (kafkaCompareOutputs{Positions: 2, Lagging: 1}) {
		t.Errorf("equal clusters: %+v", got)
	}
	got := compareOffsets(kafka, map[offsetKey]int64{end: 8, done: 8})
	if got.Differences != 3 || got.First != "t/0: group a is at 0 in Kafka, and missing in Ister" {
		t.Errorf("got %+v", got)
	}
}
