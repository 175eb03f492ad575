package cli

import (
	"bufio"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/records"
)

// writes has what each call of Write was given.
type writes []string

func (w *writes) Write(b []byte) (int, error) {
	*w = append(*w, string(b))
	return len(b), nil
}

func TestRecordsShareAWriteUnlessTheirOffsetsAreCommitted(t *testing.T) {
	t.Parallel()
	half, long := strings.Repeat("h", pipeAtomicBytes/2), strings.Repeat("l", 2*pipeAtomicBytes)
	values := []string{"a", half, half, long, "b", "c"}
	for commits, want := range map[bool][]string{false: {"a" + half, half, long, "bc"}, true: values} {
		var got writes
		p := &printer{
			format: func(r *kgo.Record, _ [2]*records.Decoded) ([]byte, error) { return r.Value, nil },
			out:    bufio.NewWriterSize(&got, pipeAtomicBytes), commits: commits,
		}
		for _, value := range values {
			if err := p.print(kgo.StringRecord(value), [2]*records.Decoded{}); err != nil {
				t.Fatal(err)
			}
		}
		if err := p.flush(); err != nil || !slices.Equal(got, want) {
			t.Errorf("commits %v: got the writes %.9q (error: %v), expected %.9q", commits, got, err, want)
		}
	}
}
