package spotcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
)

const (
	// runRecords is how many records are sampled at the start, in the middle and at the end of a partition.
	runRecords = 16
	// pinnedMax bounds the last records of former leaders that are kept for a partition.
	pinnedMax = 16
	// lookMax bounds one look. What the first has no time to sample, later ones do.
	lookMax = time.Minute
	// lookPauseFactor keeps the looks during a change to a twentieth of the time, however large the cluster is.
	lookPauseFactor = 19
	retryPause      = 250 * time.Millisecond
)

// Config of a Watch.
type Config struct {
	Topics runfile.Compared
	// Except are names that are left out.
	Except []string
	// Every is the least pause between two looks while the change lasts.
	Every time.Duration
	// Since, unless it is nil, is what an earlier watch saw last. It has to be there still.
	Since *Marks
}

// Watch follows partitions from Begin to Compare. Its memory grows with their number, and not with time.
type Watch struct {
	// Denied are the topics whose records the login may not read, as Begin has found.
	Denied []string

	config  Config
	cluster cluster
	stop    context.CancelFunc
	looking sync.WaitGroup
	// Outages are followed for longer than records: until the comparison has ended.
	outages     *outages
	stopPolling context.CancelFunc
	polling     sync.WaitGroup

	// Begin, the goroutine that looks, and Compare own these, one after the other.
	partitions map[name]*partition
	rules      map[string]rules // by topic, as they were at the first look; nil until that has ended
	groups     *groups
}

// name identifies a partition. A topic that was deleted and created again has another id.
type name struct {
	topic   string
	topicID [16]byte
	number  int32
}

// placement is where a partition is.
type placement struct {
	leader, epoch int32
	replicas      string
}

// sample is one record. Its checksum covers the key, the value, the headers and the timestamp.
type sample struct {
	offset, timestampMS int64
	checksum            uint64
	// isLasting: neither a tombstone nor a marker, so compaction removes it only for a later record.
	isLasting bool
	// isMark: it comes from an earlier watch, and has no checksum.
	isMark bool
}

// partition is what is known of one. While a request is under way, only the goroutine of its leader touches it.
type partition struct {
	name
	placement         // as last seen
	isListed, isMoved bool
	isNew             bool  // the first look did not list it
	start, end        int64 // as last seen; -1 before that
	hasOffsets        bool  // the last look got both
	err               error // why the last look did not get all that it asked for
	// bytes is the size of the leader's log at the comparison; nil if it was not needed, or not told.
	bytes *int64

	highest     int64 // the greatest end offset that was ever seen, or -1
	hasBaseline bool  // its end and its last record were read before it moved
	firstErr    error // why they were not
	samples     []sample
	// last is the last record at the latest look, when the partition was at lastAt. A new leader that lacks records
	// lacks this one first, so it is pinned when the partition moves.
	last   *sample
	lastAt placement
	pinned []sample
	// witness is one of pinned until it has been read from the new leader, since retention may remove it before
	// the end. changed has the witnesses at whose offsets another record was found.
	witness *sample
	changed []sample
	// fellTo is the end offset at the latest look that found the log to end before the unread witness; or nil.
	fellTo *int64
}

// Begin samples the partitions, and goes on looking at their ends until Compare or Close. ctx bounds only the first
// look. The client stays the caller's.
func Begin(ctx context.Context, client *kgo.Client, config Config) (*Watch, error) {
	for _, pattern := range config.Topics {
		if _, err := path.Match(pattern, ""); err != nil {
			return nil, fmt.Errorf("got the topic %q, expected a name, in which * stands for any text", pattern)
		}
	}
	w := &Watch{config: config, cluster: cluster{client}, partitions: map[name]*partition{}}
	w.groups = &groups{
		admin: kadm.NewClient(client), byID: map[string]*group{},
		chooses: func(group, topic string) bool { return w.chooses(topic, false) && config.Topics.HasGroup(group) },
	}
	if config.Since != nil {
		w.resume(config.Since)
	}
	first, cancel := context.WithTimeout(ctx, lookMax)
	defer cancel()
	if err := w.look(first); err != nil {
		return nil, err
	}
	topics := w.topics()
	if err := config.Topics.Check(topics); err != nil {
		return nil, err
	}
	w.rules = w.cluster.rules(first, topics)
	for _, p := range w.all() {
		if errors.Is(p.err, kerr.TopicAuthorizationFailed) && !w.isOffsetLog(p) && !slices.Contains(w.Denied, p.topic) {
			w.Denied = append(w.Denied, p.topic)
		}
	}
	w.sampleRuns(first)
	w.groups.begin(ctx)
	began := time.Now()
	metadata, err := w.cluster.metadata(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the partitions: %w", err)
	}
	took := time.Since(began)
	w.outages = &outages{
		chooses: w.chooses, rules: w.rules, partitions: map[name]*availability{}, probes: map[int32]probe{},
	}
	w.outages.see(metadata, time.Now())
	polling, stopPolling := context.WithCancel(context.WithoutCancel(ctx))
	running, stop := context.WithCancel(polling)
	w.stop, w.stopPolling = stop, stopPolling
	w.polling.Go(func() { w.outages.follow(polling, w.cluster, brokersOf(metadata), took) })
	// A cluster that is being changed may not answer. The next look asks again.
	w.looking.Go(func() { w.follow(running, func(ctx context.Context) { _ = w.look(ctx) }) })
	w.looking.Go(func() { w.follow(running, func(ctx context.Context) { _ = w.groups.look(ctx, true) }) })
	return w, nil
}

// Close ends the looks, and waits for that. It may be called again.
func (w *Watch) Close() {
	w.stopPolling()
	w.polling.Wait()
	w.looking.Wait()
}

func (w *Watch) chooses(topic string, isInternal bool) bool {
	return !slices.Contains(w.config.Except, topic) && w.config.Topics.Has(topic, isInternal)
}

func (w *Watch) follows(topic string, isInternal bool) bool {
	return w.chooses(topic, isInternal) || slices.Contains(offsetLogs, topic)
}

// isOffsetLog reports a partition that is followed only as one of offsetLogs.
func (w *Watch) isOffsetLog(p *partition) bool {
	return slices.Contains(offsetLogs, p.topic) && !w.chooses(p.topic, true)
}

func (w *Watch) all() []*partition {
	return slices.SortedFunc(maps.Values(w.partitions), func(a, b *partition) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.number, b.number))
	})
}

func (w *Watch) topics() []string {
	return slices.Compact(xslices.Map(w.all(), func(p *partition) string { return p.topic }))
}

func (w *Watch) follow(ctx context.Context, look func(context.Context)) {
	for pause := w.config.Every; sleep.For(ctx, pause) == nil; {
		began := time.Now()
		bounded, cancel := context.WithTimeout(ctx, lookMax)
		look(bounded)
		cancel()
		pause = min(max(w.config.Every, lookPauseFactor*time.Since(began)), lookMax)
	}
}

// locate reads where the partitions are. New ones are followed from now on, if adopts says so.
func (w *Watch) locate(ctx context.Context, adopts bool) error {
	listed, err := w.cluster.placements(ctx, w.follows)
	if err != nil {
		return fmt.Errorf("list the partitions: %w", err)
	}
	for name, at := range listed {
		if w.partitions[name] == nil && adopts {
			w.partitions[name] = &partition{name: name, placement: at, isNew: w.rules != nil, start: -1, end: -1, highest: -1}
		}
	}
	for _, p := range w.partitions {
		at, isListed := listed[p.name]
		if p.isListed, p.err = isListed, nil; !isListed {
			p.err = errGone
			continue
		}
		p.isMoved, p.placement = p.isMoved || at != p.placement, at
		if at.leader < 0 {
			p.err = errNoLeader
		}
	}
	return nil
}

var (
	errGone     = errors.New("its topic was deleted, or this login may no longer describe it")
	errNoLeader = errors.New("it has no leader")
)

// look reads the end of every partition, and the last record of those that have a new one.
func (w *Watch) look(ctx context.Context) error {
	if err := w.locate(ctx, true); err != nil {
		return err
	}
	all := w.all()
	w.cluster.offsets(ctx, all)
	from, witnesses := map[*partition]int64{}, map[*partition]int64{}
	for _, p := range all {
		if p.err != nil {
			continue
		}
		if p.last != nil && p.lastAt != p.placement {
			// The earliest are kept: each is the only witness of the time before its move.
			p.pinned, p.witness, p.last = append(p.pinned[:min(len(p.pinned), pinnedMax-1)], *p.last), cmp.Or(p.witness, p.last), nil
		}
		if w := p.witness; w != nil && w.offset >= p.end {
			p.fellTo = new(p.end)
		} else if w != nil && w.offset >= p.start {
			witnesses[p] = w.offset
		} else if p.fellTo == nil {
			p.witness = nil
		}
		switch p.highest = max(p.highest, p.end); {
		case p.end == p.start:
			p.hasBaseline = p.hasBaseline || !p.isMoved
		case p.last == nil || p.last.offset < p.end-1:
			from[p] = p.end - 1
		}
	}
	w.cluster.read(ctx, from, func(p *partition, found []sample, _ int64) int64 {
		if p.hasBaseline = p.hasBaseline || !p.isMoved; len(found) > 0 {
			p.last, p.lastAt = new(found[len(found)-1]), p.placement
		}
		return done
	})
	w.cluster.read(ctx, witnesses, func(p *partition, found []sample, next int64) int64 {
		t := tally{unread: []sample{*p.witness}}
		if again := t.check(found, next); again != done {
			return again
		}
		p.changed, p.witness, p.fellTo = append(p.changed[:min(len(p.changed), 1)], t.differ...), nil, nil
		return done
	})
	for _, p := range all {
		if !p.isMoved {
			p.firstErr = p.err
		}
	}
	return nil
}

// sampleRuns reads a run of records at the end of each partition, then in the middle, then at the start.
func (w *Watch) sampleRuns(ctx context.Context) {
	all := xslices.Filter(w.all(), func(p *partition) bool {
		return p.err == nil && p.end > p.start && !w.isOffsetLog(p)
	})
	for half := int64(2); half >= 0; half-- {
		from := map[*partition]int64{}
		for _, p := range all {
			if room := max(0, p.end-p.start-runRecords); room > 0 || half == 2 {
				from[p] = p.start + room*half/2
			}
		}
		w.cluster.read(ctx, from, func(p *partition, found []sample, _ int64) int64 {
			p.samples = append(p.samples, found[:min(len(found), runRecords)]...)
			return done
		})
	}
}

// Compare ends the looks, and reads the samples again. A partition that does not answer, or that seems to have lost
// its end, is asked again until patience has passed: a new leader may need a moment. An outage has as long to end.
func (w *Watch) Compare(ctx context.Context, patience time.Duration) (*Report, error) {
	defer w.Close()
	w.stop()
	w.looking.Wait()
	results, open := map[*partition]Result{}, w.all()
	for began := time.Now(); ; {
		outcomes := w.compare(ctx, open)
		_ = w.groups.look(ctx, false) // Each known group keeps its own error.
		ofGroups, areGroupsFinal := w.groups.results()
		if ctx.Err() != nil {
			return nil, fmt.Errorf("compare %d partitions: %w", len(open), ctx.Err())
		}
		open = slices.DeleteFunc(open, func(p *partition) bool {
			results[p] = outcomes[p]
			return outcomes[p].isFinal
		})
		isSettled := len(open) == 0 && areGroupsFinal && !w.outages.hasOpen()
		if isSettled || time.Since(began) >= patience || sleep.For(ctx, retryPause) != nil {
			shown := xslices.Filter(w.all(), func(p *partition) bool { return !w.isOffsetLog(p) || results[p].Outcome == Lost })
			return &Report{
				Partitions: xslices.Map(shown, func(p *partition) Result { return w.outages.addTo(results[p], p.name) }),
				Groups:     ofGroups,
				BlindMS:    w.outages.blindMS(time.Now()),
			}, nil
		}
	}
}

func (w *Watch) compare(ctx context.Context, open []*partition) map[*partition]Result {
	if err := w.locate(ctx, false); err != nil {
		fail(open, err)
	}
	w.cluster.offsets(ctx, open)
	tallies, from := map[*partition]*tally{}, map[*partition]int64{}
	for _, p := range open {
		if tallies[p] = tallyOf(p); p.err == nil && len(tallies[p].unread) > 0 {
			from[p] = tallies[p].unread[0].offset
		}
	}
	w.cluster.read(ctx, from, func(p *partition, found []sample, next int64) int64 {
		return tallies[p].check(found, next)
	})
	// The settings are read last. Whatever has removed a record by now was set by now.
	now := w.cluster.rules(ctx, slices.Compact(xslices.Map(open, func(p *partition) string { return p.topic })))
	w.cluster.sizes(ctx, xslices.Filter(open, func(p *partition) bool {
		return len(tallies[p].expired) > 0 && hasSizeBound(w.rules[p.topic], now[p.topic])
	}))
	results := map[*partition]Result{}
	for _, p := range open {
		results[p] = judge(p, tallies[p], w.rules[p.topic], now[p.topic], time.Now())
	}
	return results
}
