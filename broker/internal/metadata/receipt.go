package metadata

import (
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&KeepReceipt{}, "keep_receipt", Repeatable)
	registerCommand(&AwaitAllNodes{}, "await_all_nodes", Repeatable, Everywhere)
	registerResult(&ReceiptResult{}, "receipt")
	registerRecord(&ReceiptKept{}, "receipt_kept")
}

// The bounds of Image.Receipts. Each new receipt drops the oldest ones that are beyond a bound.
const (
	// ReceiptLifetime is how long a receipt is kept while there is room.
	ReceiptLifetime = 10 * time.Minute
	// ReceiptBytesMax bounds Receipt.Sealed.
	ReceiptBytesMax = 1 << 20

	receiptsMax      = 4096
	receiptsBytesMax = 4 << 20
	// receiptDoubt allows for a repeated request that was long on its way, and for controllers whose clocks differ.
	receiptDoubt = 30 * time.Second
)

// Receipt is what the cluster remembers of an admin request, so that a repetition does not have its effect again
// (decision 98).
type Receipt struct {
	// Key is a hash of the request id.
	Key string `json:"key"`
	// Attempt names the run of the handler that wrote the receipt.
	Attempt string `json:"attempt"`
	// At is when the controller decided on it.
	At time.Time `json:"at"`
	// IsFinal says that Sealed has the result of the request. Otherwise it has the plan by which a later attempt goes on.
	IsFinal bool `json:"final,omitempty"`
	// IsEverywhere says that the request had a command with the trait Everywhere.
	IsEverywhere bool `json:"everywhere,omitempty"`
	// Sealed is encrypted with a key that only the request id gives.
	Sealed []byte `json:"sealed"`
}

// Receipts are those of the latest requests.
type Receipts struct {
	// Kept has the oldest first.
	Kept []*Receipt `json:"kept,omitempty"`
	// CompleteSince is the time from which on no receipt is missing. A request that was first sent earlier may have
	// had its effect without one: the receipt was dropped, or the cluster was below Level6.
	CompleteSince time.Time `json:"complete_since,omitzero"`
}

// Find returns the receipt with a key, or nil.
func (r Receipts) Find(key string) *Receipt {
	if at := slices.IndexFunc(r.Kept, func(one *Receipt) bool { return one.Key == key }); at >= 0 {
		return r.Kept[at]
	}
	return nil
}

// Claim is the receipt that one attempt of a request wants to write.
type Claim struct {
	Receipt Receipt `json:"receipt"`
	// Resumes is the attempt whose plan this one has read, if any.
	Resumes string `json:"resumes,omitempty"`
	// Seal, if set, gives Receipt.Sealed for a command that has been decided. It runs on the controller's only writer,
	// possibly after the attempt has given up, so it must be quick and share nothing that changes.
	Seal func(Decided) []byte `json:"-"`
	// IsFence has the claim only refuse the commands of an attempt that has a rival. It writes no receipt.
	IsFence bool `json:"-"`
}

// CanTravel reports that the claim may be sent to another node.
func (c *Claim) CanTravel() bool { return c.Seal == nil && !c.IsFence }

// Decided is a command with its result, and the image that it leads to.
type Decided struct {
	Command Command
	Result  any
	After   *Image
	// Plan is the placement plan or the recovery that the command carries out, if there is one.
	Plan any
}

// hasRival reports that another attempt has written a receipt which this one has not read, or which is final.
func (c *Claim) hasRival(im *Image) bool {
	old := im.Receipts.Find(c.Receipt.Key)
	switch {
	case old == nil:
		return false
	case old.Attempt == c.Receipt.Attempt:
		return old.IsFinal && !c.Receipt.IsFinal // The plan was overtaken on its way.
	}
	return old.IsFinal || old.Attempt != c.Resumes
}

// ErrRivalAttempt refuses an attempt that another one has overtaken. The next repetition reads that one's receipt.
var ErrRivalAttempt = refusal.New(refusal.OutcomeUnknown, "request id",
	"another attempt with the same request id came first", "repeat the request with that id to get its result")

// Decide is Decide for a command of the claim's request. If the command has an effect, the receipt is in the same
// batch, so that no image has one without the other. A nil claim adds nothing.
func (c *Claim) Decide(im *Image, cmd Command, env Env) (Decision, error) {
	if c == nil {
		return Decide(im, cmd, env)
	}
	if c.hasRival(im) {
		return Decision{}, ErrRivalAttempt
	}
	d, err := Decide(im, cmd, env)
	if err != nil || len(d.Records) == 0 || c.IsFence {
		return d, err
	}
	receipt := c.Receipt
	receipt.IsEverywhere = Has(cmd, Everywhere)
	if c.Seal != nil {
		after, _ := im.Apply(Batch{Base: im.Revision, Records: d.Records})
		receipt.Sealed = c.Seal(Decided{Command: cmd, Result: d.Result, After: after})
	}
	kept, err := keep(im, receipt, env.Now)
	if err != nil {
		return Decision{}, err
	}
	d.Records = append(slices.Clip(d.Records), kept)
	return d, nil
}

// keep makes the record of a receipt, and decides which older ones make room for it.
func keep(im *Image, receipt Receipt, now time.Time) (*ReceiptKept, error) {
	if len(receipt.Sealed) > ReceiptBytesMax {
		return nil, refusal.New(refusal.InvalidArgument, "receipt",
			fmt.Sprintf("the receipt of the request has %d bytes, expected at most %d", len(receipt.Sealed), ReceiptBytesMax),
			"split the request")
	}
	receipt.At = now
	count, bytes := 1, len(receipt.Sealed)
	for _, old := range im.Receipts.Kept {
		if old.Key == receipt.Key {
			receipt.IsEverywhere = receipt.IsEverywhere || old.IsEverywhere
			continue
		}
		count++
		bytes += len(old.Sealed)
	}
	out := &ReceiptKept{Receipt: receipt, CompleteSince: im.Receipts.CompleteSince}
	for _, old := range im.Receipts.Kept {
		isFull := count > receiptsMax || bytes > receiptsBytesMax
		if !isFull && now.Sub(old.At) < ReceiptLifetime {
			break
		}
		out.Dropped++
		if old.Key == receipt.Key {
			continue
		}
		count--
		bytes -= len(old.Sealed)
		if since := old.At.Add(receiptDoubt); since.After(out.CompleteSince) {
			out.CompleteSince = since
		}
	}
	return out, nil
}

// KeepReceipt writes a receipt by itself: a plan before an effect outside the metadata, or a result that no other
// command has written. Result: ReceiptResult.
type KeepReceipt struct {
	Claim Claim `json:"claim"`
}

// ReceiptResult says whether another attempt came first, in which case nothing was written.
type ReceiptResult struct {
	HasRival bool `json:"has_rival,omitempty"`
}

func (c *KeepReceipt) decide(im *Image, env Env) (Decision, error) {
	if c.Claim.hasRival(im) {
		return Decision{Result: &ReceiptResult{HasRival: true}}, nil
	}
	kept, err := keep(im, c.Claim.Receipt, env.Now)
	if err != nil {
		return Decision{}, err
	}
	return Decision{Records: []Record{kept}, Result: &ReceiptResult{}}, nil
}

// AwaitAllNodes writes nothing. Its trait delays the answer until every node has what the controller has.
type AwaitAllNodes struct{}

func (c *AwaitAllNodes) decide(_ *Image, _ Env) (Decision, error) { return Decision{}, nil }

// ReceiptKept adds a receipt, in the place of an earlier one with its key.
type ReceiptKept struct {
	Receipt Receipt `json:"receipt"`
	// Dropped is how many of the oldest receipts go first.
	Dropped       int       `json:"dropped,omitempty"`
	CompleteSince time.Time `json:"complete_since,omitzero"`
}

func (r *ReceiptKept) apply(d *draft) {
	old := d.image.Receipts.Kept
	old = old[min(max(r.Dropped, 0), len(old)):]
	kept := append(make([]*Receipt, 0, len(old)+1), old...)
	kept = slices.DeleteFunc(kept, func(one *Receipt) bool { return one.Key == r.Receipt.Key })
	d.image.Receipts = Receipts{Kept: append(kept, new(r.Receipt)), CompleteSince: r.CompleteSince}
}
