package cli

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// failureGrace is how long records that are on their way may still be acknowledged after another one failed.
const failureGrace = 5 * time.Second

// delivery keeps account of the records that `produce` sends, so that a failure can say what was written.
type delivery struct {
	refusals records.Refusals

	mu           sync.Mutex // guards all below
	acknowledged int
	open         map[int]inputPosition // sent and not acknowledged, by record number
	failure      error                 // the first that the cluster or the client gave
}

// send writes the records that next gives until the input ends, a record fails, or ctx ends. It calls stopReading
// when a record fails. A record that next refuses is not sent, and all before it are still written.
func (d *delivery) send(
	ctx context.Context, client *kgo.Client, next func() (*kgo.Record, inputPosition, error), stopReading func(),
) error {
	d.open = map[int]inputPosition{}
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()
	var inputErr error
	for ctx.Err() == nil {
		record, at, err := next()
		if err != nil {
			if err != io.EOF {
				inputErr = err
			}
			break
		}
		if !d.begin(at) {
			break
		}
		client.Produce(ctx, record, func(_ *kgo.Record, err error) {
			if d.end(at, err) {
				stopReading()
				time.AfterFunc(failureGrace, abandon)
			}
		})
	}
	flushErr := client.Flush(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.failure != nil:
		return d.failure
	case flushErr != nil || inputErr == nil && ctx.Err() != nil:
		return ctx.Err()
	}
	return inputErr
}

// begin notes a record as sent, unless one has failed.
func (d *delivery) begin(at inputPosition) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failure == nil {
		d.open[at.record] = at
	}
	return d.failure == nil
}

// end notes the outcome of a record, and reports whether it is the first failure.
func (d *delivery) end(at inputPosition, err error) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		d.acknowledged++
		delete(d.open, at.record)
		return false
	}
	isFirst := d.failure == nil
	if isFirst {
		d.failure = err
	}
	return isFirst
}

// account returns how many records were acknowledged, and says what became of the others.
func (d *delivery) account() (acknowledged int, others string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.open) == 0 {
		return d.acknowledged, "nothing after them was written"
	}
	var first inputPosition
	for _, at := range d.open {
		if first.record == 0 || at.record < first.record {
			first = at
		}
	}
	others = fmt.Sprintf("%s sent and not acknowledged, and may or may not be written; the first is %s",
		plural.Phrase(len(d.open), "record was", "records were"), first)
	if later := d.acknowledged - (first.record - 1); later > 0 {
		others += fmt.Sprintf(", and %s written", plural.Phrase(later, "later record was", "later records were"))
	}
	return d.acknowledged, others
}
