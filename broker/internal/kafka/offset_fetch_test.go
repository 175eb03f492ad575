package kafka

import (
	"errors"
	"testing"

	"github.com/ister-mq/ister/broker/internal/group"
)

// loadingGroups is a coordinator that has not replayed its log yet.
type loadingGroups struct{ Backend }

func (loadingGroups) IsUnstable(group.ID, *group.TopicPartition) (bool, error) {
	return false, errors.New("the groups are being loaded")
}

// The replay may end between the question for pending offsets and the one for the offsets themselves.
func TestOffsetsAreUnstableWhileTheCoordinatorCannotTell(t *testing.T) {
	at := group.TopicPartition{Topic: "t"}
	for _, positions := range [][]group.TopicPartition{nil, {at}} {
		if got := findUnstable(loadingGroups{}, "g", positions); !got.all && !got.some[at] {
			t.Errorf("the offsets of %v count as stable", positions)
		}
	}
}
