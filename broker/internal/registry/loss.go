package registry

import (
	"hash/crc32"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// Records and the caches of clients keep the ids of schemas that the registry has lost. If such an id were given to
// another schema, consumers would decode those records wrongly and without an error. The registry no longer knows which
// ids it has assigned, so after each loss it uses a new range of ids, far above the usual ids.
const (
	firstIDAfterLoss = 1_000_000_000
	idsPerLoss       = versionsMax
	// lossRanges keeps the ids within an int32. Leader epochs beyond it use the ranges again.
	lossRanges = 10_000
)

// SkipLostIDs returns the record that moves the next id into the range of the loss that began a leader epoch. It
// returns no record for epoch 0, which means no loss, or if the next id has already reached that range.
func (s *State) SkipLostIDs(lossEpoch model.LeaderEpoch) []record.Rec {
	first := firstIDAfterLoss + int32(lossEpoch%lossRanges)*idsPerLoss
	if lossEpoch == 0 || s.nextID >= first {
		return nil
	}
	return []record.Rec{newRecord(keyNextID, first)}
}

// firstIDAfterRestore begins the ranges for clusters that have restored records without their registry. They end where
// those of losses begin.
const firstIDAfterRestore = 100_000_000

// FirstIDAfterRestore is where a cluster goes on whose records name the ids of a registry that is not known. That
// registry may be of a restored cluster too, so the range depends on the cluster.
func FirstIDAfterRestore(cluster model.ClusterID) int32 {
	const ranges = (firstIDAfterLoss - firstIDAfterRestore) / idsPerLoss
	return firstIDAfterRestore + int32(crc32.ChecksumIEEE([]byte(cluster))%ranges)*idsPerLoss
}
