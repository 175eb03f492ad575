package segment

import (
	"bytes"
	"errors"
	"path"
	"reflect"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// The checksum of a batch leaves out its offset, length and leader epoch. Every bit of every header is flipped in turn:
// a reader gets what was written, or is told of damage.
func TestNoFlippedBitOfAHeaderIsServed(t *testing.T) {
	disk := newMemory(t)
	cfg := testConfig(disk)
	l := mustOpen(t, cfg)
	const records = 3
	var batches [][]byte
	for i := range 6 {
		batches = append(batches, plain(i, records))
		first, _ := mustAppend(t, l, batches[i], model.LeaderEpoch(i/2))
		record.Stamp(batches[i], first, model.LeaderEpoch(i/2))
	}
	file, err := disk.Open(path.Join(cfg.Dir, segmentName(0)))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	at := int64(segmentHeader)
	write := func(b []byte) {
		if _, err := file.WriteAt(b, at); err != nil {
			t.Fatal(err)
		}
	}
	isDamage := func(err error) bool { return errors.As(err, new(*CorruptError)) }
	for i, batch := range batches {
		for bit := range 8 * record.HeaderSize {
			damaged := bytes.Clone(batch)
			damaged[bit/8] ^= 1 << (bit % 8)
			write(damaged)
			for from := range l.LogEnd() {
				got, err := l.Read(from, 1, l.LogEnd(), true)
				if !isDamage(err) && !bytes.Equal(got, batches[from/records]) {
					t.Fatalf("batch %d, byte %d: a read at %d gives %x, error %v", i, bit/8, from, got, err)
				}
			}
			if _, err := l.CRC(0, l.LogEnd()); !isDamage(err) {
				t.Fatalf("batch %d, byte %d: a scan ends with %v", i, bit/8, err)
			}
		}
		write(batch)
		at += int64(len(batch))
	}
}

// A truncation walks over batches to find its place, and again to learn what the producers wrote. Every bit of every
// header is flipped in turn: the result is that of a sound log, or the log says that it is damaged.
func TestNoFlippedBitOfAHeaderMisleadsATruncation(t *testing.T) {
	const batches, records, to = 4, 3, 9
	size := len(produced(7, 0, 0, records))
	truncated := func(at int, mask byte) (model.Offset, []ProducerInfo, error) {
		cfg := testConfig(newMemory(t))
		cfg.IndexIntervalBytes = batches * size
		l := mustOpen(t, cfg)
		defer l.Close(false)
		for i := range int32(batches) {
			mustAppend(t, l, produced(7, 0, i*records, records), 1)
		}
		file, b := l.active().handle.file, []byte{0}
		if _, err := file.ReadAt(b, int64(segmentHeader+at)); err != nil {
			t.Fatal(err)
		}
		if _, err := file.WriteAt([]byte{b[0] ^ mask}, int64(segmentHeader+at)); err != nil {
			t.Fatal(err)
		}
		err := l.TruncateTo(to)
		return l.LogEnd(), l.Producers(), err
	}
	_, want, err := truncated(0, 0)
	if err != nil {
		t.Fatal(err)
	}
	for i := range batches {
		for bit := range 8 * record.HeaderSize {
			end, got, err := truncated(i*size+bit/8, 1<<(bit%8))
			if isKept := i*records < to; isKept && errors.As(err, new(*CorruptError)) {
				continue
			}
			if err != nil || end != to || !reflect.DeepEqual(got, want) {
				t.Fatalf("batch %d, byte %d: the log ends at %d with producers %+v and error %v; want %d and %+v",
					i, bit/8, end, got, err, to, want)
			}
		}
	}
}
