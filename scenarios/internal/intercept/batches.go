package intercept

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Places in a record batch of version 2.
const (
	batchLengthAt    = 8
	batchCRCAt       = 17
	batchCountAt     = 57
	batchHeaderBytes = 61
)

// fetchedPartitions points to the partitions of a fetch response; there are none without one.
func fetchedPartitions(x *exchange) (parts []*kmsg.FetchResponseTopicPartition) {
	if r, ok := x.response.(*kmsg.FetchResponse); ok {
		for _, t := range r.Topics {
			for i := range t.Partitions {
				parts = append(parts, &t.Partitions[i])
			}
		}
	}
	return parts
}

// cutBatches ends each partition after its first batch and half of the second. A broker cuts at a byte limit, and
// sends only the first batch whole in any case.
func cutBatches(x *exchange) {
	for _, part := range fetchedPartitions(x) {
		if all := slices.Collect(batches(part.RecordBatches)); len(all) > 1 {
			part.RecordBatches = part.RecordBatches[:len(all[0].bytes)+len(all[1].bytes)/2]
		}
	}
}

// abortMarker finds the marker that ends the first aborted transaction of a partition's response.
func abortMarker(part *kmsg.FetchResponseTopicPartition) (marker batch, found bool) {
	if len(part.AbortedTransactions) == 0 {
		return batch{}, false
	}
	aborted := part.AbortedTransactions[0]
	for b := range batches(part.RecordBatches) {
		if b.control && b.producer == aborted.ProducerID && b.first >= aborted.FirstOffset {
			return b, true
		}
	}
	return batch{}, false
}

func hasAbortMarker(x *exchange) bool {
	return slices.ContainsFunc(fetchedPartitions(x), func(part *kmsg.FetchResponseTopicPartition) bool {
		_, found := abortMarker(part)
		return found
	})
}

func dropAborted(x *exchange)  { compactAborted(x, slices.Clone) }
func emptyAborted(x *exchange) { compactAborted(x, emptied) }

// compactAborted does to an aborted transaction of each partition what the log cleaner does: it removes the records,
// and the entry of the transaction index. What is left of the marker is up to keep.
func compactAborted(x *exchange, keep func(marker []byte) []byte) {
	for _, part := range fetchedPartitions(x) {
		marker, found := abortMarker(part)
		if !found {
			continue
		}
		var kept []byte
		began := part.AbortedTransactions[0].FirstOffset
		for b := range batches(part.RecordBatches) {
			switch {
			case b.first == marker.first:
				kept = append(kept, keep(b.bytes)...)
			case b.producer != marker.producer || b.first < began || b.first > marker.first:
				kept = append(kept, b.bytes...)
			}
		}
		part.RecordBatches, part.AbortedTransactions = kept, part.AbortedTransactions[1:]
	}
}

// emptied is a batch without its records. The cleaner leaves such a one to keep its producer's last epoch.
func emptied(whole []byte) []byte {
	header := slices.Clone(whole[:batchHeaderBytes])
	binary.BigEndian.PutUint32(header[batchLengthAt:], batchHeaderBytes-batchLengthAt-sizeBytes)
	binary.BigEndian.PutUint32(header[batchCountAt:], 0)
	sum := crc32.Checksum(header[batchCRCAt+crc32.Size:], crc32.MakeTable(crc32.Castagnoli))
	binary.BigEndian.PutUint32(header[batchCRCAt:], sum)
	return header
}
