package standby

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// The last stable offset is never before the log start. So it lies inside a batch if a deletion has ended inside one of
// an open transaction, and a standby that has got so far ends there too.
func TestStandbyGoesOnWhereverItsSourceStartsInAnOpenTransaction(t *testing.T) {
	const firstOpen, openEnd, end = 2, 7, 9
	for start := model.Offset(firstOpen); start <= openEnd; start++ {
		for _, c := range []struct {
			isCommitted bool
			keys        *regexp.Regexp
			want        string
		}{
			{true, nil, "..cdefg.h"},
			{true, regexp.MustCompile("[cfh]"), "..c..f..h"},
			{false, nil, "........h"},
		} {
			r := rules{keys: c.keys, isDue: func(record.Header) bool { return true }}
			first, err := arrive(0, fetched{start: start, stable: start, end: openEnd}, r)
			if err != nil {
				t.Fatalf("start %d, while the transaction is open: %v", start, err)
			}
			got := fetched{start: start, stable: end, end: end}
			got.records = slices.Concat(at(2, "cde", 7), at(5, "fg", 7), marker(7, 7, c.isCommitted), at(8, "h", 0))
			if !c.isCommitted {
				got.aborted = []dataapi.Aborted{{Producer: 7, First: firstOpen}}
			}
			second, err := arrive(first.next, got, r)
			if err != nil {
				t.Errorf("start %d, %+v: %v", start, c, err)
				continue
			}
			want := strings.Repeat(".", int(start)) + c.want[start:]
			if has := shown(t, slices.Concat(first.batches, second.batches)); has != want || second.next != end {
				t.Errorf("start %d, %+v: %q up to offset %d, expected %q", start, c, has, second.next, want)
			}
		}
	}
}
