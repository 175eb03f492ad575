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
		if found := schemaIDsIn(data, 0, sought); !maps.Equal(found, sought) {
			t.Errorf("got %v, expected id %d alone", found, id)
		}
	}
}
