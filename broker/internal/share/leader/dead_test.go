package leader

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// oneTopic is a cluster with one topic.
type oneTopic struct {
	Control
	topic metadata.Topic
}

func (c *oneTopic) Image() *metadata.Image {
	return &metadata.Image{Topics: map[model.TopicID]*metadata.Topic{{}: &c.topic}}
}

// watchedLog notes whether anything was appended.
type watchedLog struct {
	Log
	isWritten bool
}

func (l *watchedLog) Produce(_ *dataapi.ProduceRequest, done func()) {
	l.isWritten = true
	done()
}

func TestDeadLettersTakeNoOffsetsOfRecordsThatAreToCome(t *testing.T) {
	for name, c := range map[string]struct {
		topic              metadata.Topic
		isWritten, isFinal bool
	}{
		"ordinary":  {isWritten: true},
		"standby":   {topic: metadata.Topic{Follows: &metadata.Source{Topic: "orders"}}, isFinal: true},
		"restoring": {topic: metadata.Topic{Config: map[string]string{metadata.KeyRestoring: "true"}}},
	} {
		log := &watchedLog{}
		s := &Sharing{cfg: Config{Control: &oneTopic{topic: c.topic}, Log: log}}
		err := s.append(t.Context(), burial{Batch: record.Build(record.BuildOptions{}, record.Rec{})})
		if log.isWritten != c.isWritten || (err == nil) != c.isWritten || isRefused(err) != c.isFinal {
			t.Errorf("%s: written %v, error %v", name, log.isWritten, err)
		}
	}
}
