package leader

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/peer"
)

func TestOlderBrokerGetsNoLetterInParts(t *testing.T) {
	older, newer := &metadata.Node{}, &metadata.Node{}
	older.Levels.Lowest, older.Levels.Highest = 1, metadata.Level3
	newer.Levels.Lowest, newer.Levels.Highest = 1, metadata.Level4
	if isWhole, err := goesWhole(newer, partBytesMax+1); isWhole || err != nil {
		t.Errorf("to this release: whole is %v, with %v", isWhole, err)
	}
	message, _ := json.Marshal(burial{Batch: make([]byte, wholeBytesMax)})
	if isWhole, err := goesWhole(older, wholeBytesMax); !isWhole || err != nil || len(message) >= peer.ControlSizeMax {
		t.Errorf("to an older one: whole is %v, in %d bytes, with %v", isWhole, len(message), err)
	}
	if _, err := goesWhole(older, wholeBytesMax+1); err == nil || !strings.Contains(err.Error(), "upgrade") {
		t.Errorf("a letter that an older one cannot take: %v", err)
	}
}
