package backup

import (
	"encoding/binary"
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEveryIDOfTheBackupIsFoundInItsRecords(t *testing.T) {
	const afterRegistryLoss, binaryKey = 1_000_000_000, 9
	named := func(id int32) []byte { return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), 0) }
	for _, id := range []int32{1, afterRegistryLoss} {
		data := new(fakeLog).add(-1, 0, kmsg.Record{Key: named(binaryKey), Value: named(id)})
		sought := map[int32]bool{id: true}
		s := &idSurvey{saved: sought, savedNext: id + 1, named: map[int32]bool{}}
		s.add(data, 0, []string{"t"})
		if !maps.Equal(s.named, sought) {
			t.Errorf("got %v, expected id %d alone", s.named, id)
		}
	}
}
