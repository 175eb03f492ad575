package app

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// A real topic has several producers. Its batches differ in their compression and size, and transactions leave markers
// and aborted records, which are gaps in the offsets that a consumer sees. This file gives the inputs that texture.

const (
	// paddingHeader makes a record larger without a change to its value, whose schema is the program's.
	paddingHeader = "ister-padding"
	// A batch is compressed only if that makes it smaller, which takes more than one small record.
	paddedEvery, paddedBytes = 4, 400
	// largeBytes is above the clients' batch sizes and socket buffers, and well below the default limit of a record.
	largeEvery, largeAt, largeBytes = 500, 37, 128 << 10
)

// pad makes the record of some turns compressible, or large.
func pad(r *kgo.Record, seed int64, turn int) {
	var padding []byte
	switch {
	case turn%largeEvery == largeAt:
		padding = make([]byte, largeBytes)
		random := rand.New(rand.NewPCG(uint64(seed), uint64(turn)))
		for i := range padding {
			padding[i] = 'a' + byte(random.IntN('z'-'a'))
		}
	case turn%paddedEvery == paddedEvery-1:
		padding = bytes.Repeat([]byte{'x'}, paddedBytes)
	default:
		return
	}
	r.Headers = append(r.Headers, kgo.RecordHeader{Key: paddingHeader, Value: padding})
}

// mixedCompressor takes the codecs in turn that the program's clients can read. It implements kgo.Compressor.
type mixedCompressor struct {
	byCodec map[kgo.CompressionCodecType]kgo.Compressor
	// proxy knows those codecs. It is stored once it runs, which is before the first input.
	proxy   atomic.Pointer[intercept.Proxy]
	batches atomic.Int64
}

func newMixedCompressor() *mixedCompressor {
	m := &mixedCompressor{byCodec: map[kgo.CompressionCodecType]kgo.Compressor{}}
	for codec, settings := range map[kgo.CompressionCodecType]kgo.CompressionCodec{
		kgo.CodecGzip: kgo.GzipCompression(), kgo.CodecSnappy: kgo.SnappyCompression(),
		kgo.CodecLz4: kgo.Lz4Compression(), kgo.CodecZstd: kgo.ZstdCompression(),
	} {
		m.byCodec[codec], _ = kgo.DefaultCompressor(settings) // It fails only for an unknown codec.
	}
	return m
}

// Compress implements kgo.Compressor.
func (m *mixedCompressor) Compress(dst *bytes.Buffer, src []byte, flags ...kgo.CompressFlag) (
	[]byte, kgo.CompressionCodecType,
) {
	proxy := m.proxy.Load()
	if proxy == nil || len(src) < paddedBytes {
		return nil, kgo.CodecNone
	}
	codecs := proxy.Codecs()
	turn := int(m.batches.Add(1)) % (len(codecs) + 1)
	if turn == len(codecs) {
		return nil, kgo.CodecNone
	}
	return m.byCodec[codecs[turn]].Compress(dst, src, flags...)
}

// promisesToSkipAborted reports a program that must give an aborted input no output.
func promisesToSkipAborted(expect effect.Expectation, t intercept.Traits) bool {
	return expect == effect.ExactlyOnce || t.ReadCommitted && t.Group != intercept.ShareProtocol
}

// ignoresAborts reports a program that may both process and lose an aborted input. A fault that hit one would test
// nothing, so its transactions are all committed. Under same-result a loss shows in the comparison.
func ignoresAborts(expect effect.Expectation, t intercept.Traits) bool {
	return t.Consumes && expect != effect.SameResult && !promisesToSkipAborted(expect, t)
}

// allowAborted takes aborted inputs for ordinary ones where they have had outputs, unless the program promises to skip
// them: by exactly-once, or by reading with read_committed.
func allowAborted(e *effect.Evidence, t intercept.Traits) {
	if promisesToSkipAborted(e.Expect, t) {
		return
	}
	aborted := map[string]*effect.Input{}
	for i, in := range e.Inputs {
		if in.Outcome == effect.Aborted {
			aborted[in.ID] = &e.Inputs[i]
		}
	}
	for _, out := range e.Outputs {
		if in := aborted[out.ID]; in != nil {
			in.Outcome = effect.Unknown // It may have its outputs or none.
		}
	}
}

// isOfAbortedInput reports an output whose input was aborted. It runs under the proxy's lock, so it cannot ask a
// registry, and does not find an id that only a schema reveals.
func (a *App) isOfAbortedInput(output *kgo.Record) bool {
	if a.config.Output == "" || a.config.isCompared() {
		return false
	}
	id, l := a.extractor.id.read(output), a.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	i, isKnown := l.index[id]
	return isKnown && l.evidence.Inputs[i].Outcome == effect.Aborted
}

// excuseDeleted stops waiting for the inputs that retention has deleted before the program was done with them.
func (a *App) excuseDeleted(ctx context.Context, gone []intercept.Span) error {
	// An input has its offset only with the response to its write.
	if err := a.feeder.pause(ctx); err != nil {
		return err
	}
	defer a.feeder.resume()
	l := a.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.evidence.Inputs {
		in := &l.evidence.Inputs[i]
		has := func(s intercept.Span) bool {
			return s.Topic == in.Topic && s.Index == in.Partition && s.From <= in.Offset && in.Offset < s.To
		}
		if slices.ContainsFunc(gone, has) {
			l.waive(i, effect.Deleted)
		}
	}
	return nil
}
