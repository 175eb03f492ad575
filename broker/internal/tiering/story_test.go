package tiering

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// fakeLog is a log whose records have one size.
type fakeLog struct {
	start, end  model.Offset
	closed      []model.Offset // the ends of its closed segments, which may lie below start
	oldTo       model.Offset   // segments that end by this offset are older than any bound in milliseconds
	recordBytes int64
}

func (l *fakeLog) SegmentEnd(off model.Offset) (model.Offset, bool) {
	for _, end := range l.closed {
		if end > max(off, l.start) {
			return end, true
		}
	}
	return l.end, false
}

func (l *fakeLog) BytesBetween(from, to model.Offset) int64 {
	return max(int64(min(to, l.end)-max(from, l.start)), 0) * l.recordBytes
}

func (l *fakeLog) ClosedBeyond(b Bound) (to model.Offset) {
	for _, end := range l.closed {
		isBeyond := b.Ms >= 0 && end <= l.oldTo || b.Bytes >= 0 && l.BytesBetween(end, l.end) >= b.Bytes
		if isBeyond && end > l.start {
			to = max(to, end)
		}
	}
	return to
}

var unbounded = Bound{Ms: -1, Bytes: -1}

// story is one replica. It begins as the leader of an empty partition that keeps everything, with a store that works.
// Records have 100 KiB, a chunk has 10 of them, the grace period is 30 s and a round of retention takes 10 s.
type story struct {
	*testing.T
	now     time.Time
	node    *Node
	replica *Replica
	facts   Facts
	log     fakeLog
	lanes   Lanes
	purges  NodeFacts

	given   map[Lanes]Action // the latest of each lane
	due     []Cleanup
	voucher *Voucher
}

func newStory() *story {
	s := &story{now: time.Unix(1e6, 0), log: fakeLog{recordBytes: 100 << 10}, given: map[Lanes]Action{}}
	s.node = NewNode(Config{ChunkBytes: 1000 << 10, Grace: 30 * time.Second, RetentionInterval: 10 * time.Second})
	s.replica = NewReplica(s.node)
	s.facts = Facts{
		Place: Place{Prefix: "a"}, Token: "a", Store: StoreUsable, Log: &s.log, Role: Leads, HasLease: true,
		Writer:   metadata.HeadWriter{Partition: model.Partition{Index: 7}, LeaderEpoch: 1},
		Settings: Settings{Tiering: metadata.Tiering{LocalMs: -1, LocalBytes: -1}, Retention: unbounded},
	}
	return s
}

// TestStories runs testdata. The arguments of every command change the facts first, which then stay as they are.
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := newStory()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.T = t
			for _, arg := range d.CmdArgs {
				s.set(arg)
			}
			return s.run(d) + "\n"
		})
	})
}

var (
	storeNames = []string{"untried", "usable", "away", "lost"}
	laneNames  = []string{"roll", "drop", "vouch", "retention", "upload"}
)

func (s *story) oneOf(name string, names ...string) int {
	i := slices.Index(names, name)
	if i < 0 {
		s.Fatalf("got %q, expected one of %v", name, names)
	}
	return i
}

func (s *story) number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		s.Fatal(err)
	}
	return n
}

// span reads FROM..TO, and the words that follow it after slashes.
func (s *story) span(text string) (from, to model.Offset, words []string) {
	words = strings.Split(text, "/")
	first, second, _ := strings.Cut(words[0], "..")
	return model.Offset(s.number(first)), model.Offset(s.number(second)), words[1:]
}

// follower reads START..END or ?, and then isr, eligible or fenced.
func (s *story) follower(node int, text string) Follower {
	o := Follower{Node: model.NodeID(node), HasFetched: !strings.HasPrefix(text, "?")}
	var words []string
	o.Start, o.End, words = s.span(strings.Replace(text, "?", "0..0", 1))
	o.IsInSync, o.IsFenced = slices.Contains(words, "isr"), slices.Contains(words, "fenced")
	o.IsElectable = o.IsInSync || slices.Contains(words, "eligible")
	return o
}

func (s *story) set(arg datadriven.CmdArg) {
	if len(arg.Vals) == 0 {
		return
	}
	f, value := &s.facts, arg.Vals[0]
	offsets := map[string]*model.Offset{
		"hw": &f.HighWatermark, "stable": &f.LastStable, "recorded": &f.RecordedStart, "old": &s.log.oldTo,
	}
	flags := map[string]*bool{
		"lease": &f.HasLease, "short": &f.IsShort, "changing": &f.IsChanging, "paused": &f.Settings.IsPaused,
		"restoring": &f.Settings.IsRestoring, "controller": &s.purges.IsController, "awaited": &f.IsLeaseAwaited,
	}
	bounds := map[string][2]*int64{ // (MS,BYTES)
		"retention": {&f.Settings.Retention.Ms, &f.Settings.Retention.Bytes},
		"local":     {&f.Settings.LocalMs, &f.Settings.LocalBytes},
		"lag":       {&f.Settings.LagMs, &f.Settings.LagBytes},
	}
	numbers := map[string]*int64{
		"clock": &f.ClockMs, "record-bytes": &s.log.recordBytes, "chunk-bytes": &s.node.cfg.ChunkBytes,
	}
	switch key := arg.Key; {
	case offsets[key] != nil:
		*offsets[key] = model.Offset(s.number(value))
	case flags[key] != nil:
		*flags[key] = s.oneOf(value, "no", "yes") == 1
	case bounds[key][0] != nil:
		*bounds[key][0], *bounds[key][1] = s.number(value), s.number(arg.Vals[1])
	case numbers[key] != nil:
		*numbers[key] = s.number(value)
	default:
		s.setOther(key, arg.Vals)
	}
}

func (s *story) setOther(key string, values []string) {
	f, value := &s.facts, values[0]
	if value == "none" {
		values = nil
	}
	switch key {
	case "after":
		wait, err := time.ParseDuration(value)
		if err != nil {
			s.Fatal(err)
		}
		s.now = s.now.Add(wait)
	case "log": // START..END, all of it committed and stable
		s.log.start, s.log.end, _ = s.span(value)
		f.Start, f.End, f.HighWatermark, f.LastStable = s.log.start, s.log.end, s.log.end, s.log.end
	case "closed":
		s.log.closed = nil
		for _, end := range values {
			s.log.closed = append(s.log.closed, model.Offset(s.number(end)))
		}
	case "head": // START..END[/GENERATION[/unsure]]
		f.Head = nil
		if values != nil {
			start, end, words := s.span(value)
			f.Head = &metadata.Head{Start: start, End: end, Bytes: int64(end-start) * s.log.recordBytes}
			f.Head.Generation, f.Head.Unsure = uint64(s.number(append(words, "1")[0])), len(words) > 1
		}
	case "followers": // the nodes 2, 3 and so on
		f.Followers = nil
		for i, text := range values {
			f.Followers = append(f.Followers, s.follower(2+i, text))
		}
	case "lanes":
		s.lanes = 0
		for _, name := range values {
			s.lanes |= 1 << s.oneOf(name, laneNames...)
		}
	case "store":
		f.Store = StoreState(s.oneOf(value, storeNames...))
	case "role":
		f.Role = Role(s.oneOf(value, "follows", "waits", "leads"))
	case "epoch":
		f.Writer.LeaderEpoch = model.LeaderEpoch(s.number(value))
	case "prefix":
		f.Prefix = value
	case "token":
		f.Token = value
	case "purges":
		s.purges.Purges = values
	default:
		s.oneOf(key, "lane", "generation", "garbage", "expired", "first", "at", "left", "before", "of", "found")
	}
}

func (s *story) run(d *datadriven.TestData) string {
	f, r := &s.facts, s.replica
	value := func(key string) string {
		var text string
		d.ScanArgs(s, key, &text)
		return text
	}
	switch d.Cmd {
	case "next":
		return s.next()
	case "done": // of the latest action in a lane, which is the only one of the story unless lane= names it
		lane := s.lanes
		if d.HasArg("lane") {
			lane = 1 << s.oneOf(value("lane"), laneNames...)
		}
		r.Done(s.given[lane], s.outcome(d), s.now)
		return s.next()
	case "cut":
		s.node.CutTails([]*Replica{r}, s.now)
		return s.next()
	case "vouched":
		s.voucher = &Voucher{Vouch: s.given[VouchLane].(Vouch), Token: f.Token, At: s.now}
		fallthrough
	case "droppable":
		return fmt.Sprint("below ", r.Droppable(f, s.voucher, s.now))
	case "may-restart":
		return fmt.Sprint(f.MayRestart(s.given[UploadLane].(CatchUp)))
	case "command":
		start, isKnown := f.CommandStart(model.Offset(s.number(value("before"))))
		if !isKnown {
			return "not known yet"
		}
		return fmt.Sprint("the head starts at ", start)
	case "fails": // the store does, to give a record
		return fmt.Sprint("news: ", r.NoteDamage(model.Offset(s.number(value("at"))), "unreadable"))
	case "repaired":
		r.Repaired(r.Repairable(f.Head), f.Place, f.Start, s.faults(d))
		fallthrough
	case "damage":
		return s.damage()
	case "audited":
		r.Audited(StoreState(s.oneOf(value("found"), storeNames...)), s.now)
		fallthrough
	case "fetch":
		o := s.follower(2, value("of"))
		if admission := r.Admit(f, o, s.now); admission != Serve {
			return []string{Hold: "hold", Audit: "audit"}[admission]
		}
		if to := r.SkipTo(f, o); to > 0 {
			return fmt.Sprint("skip to ", to)
		}
		return "copy"
	case "cleaned":
		for _, c := range s.due {
			s.node.Done(c, s.outcome(d), s.now)
		}
		fallthrough
	case "cleanups":
		s.purges.Store = f.Store
		s.due = s.node.Next(s.purges, s.now)
		return describeAll(s.due)
	}
	s.Fatalf("unknown command %s", d.Cmd)
	return ""
}

func (s *story) next() string {
	actions := s.replica.Next(&s.facts, s.lanes, s.now)
	for _, a := range actions {
		s.given[a.Lane()] = a
	}
	return describeAll(actions)
}

func (s *story) outcome(d *datadriven.TestData) Outcome {
	out := Outcome{IsDamage: d.HasArg("damaged"), IsComplete: d.HasArg("complete")}
	if d.HasArg("failed") || out.IsDamage {
		out.Err = errors.New("the store is newer")
	}
	var expired int64
	d.MaybeScanArgs(s, "generation", &out.Generation)
	d.MaybeScanArgs(s, "garbage", &out.Garbage)
	d.MaybeScanArgs(s, "expired", &expired)
	d.MaybeScanArgs(s, "first", &out.Expiry.First.AtMs, &out.Expiry.First.Bytes)
	out.Expiry.To = model.Offset(expired)
	return out
}

// faults reads left=(FROM..TO[/manifest],...).
func (s *story) faults(d *datadriven.TestData) (faults []Fault) {
	arg, _ := d.Arg("left")
	for _, text := range arg.Vals {
		from, to, words := s.span(text)
		faults = append(faults, Fault{From: from, To: to, IsOfChunk: len(words) == 0, Message: "lost " + text})
	}
	return faults
}

func (s *story) damage() string {
	d, holder := s.replica.LedDamage(&s.facts)
	if d == nil {
		return "none"
	}
	if d.Partition != s.facts.Writer.Partition {
		s.Errorf("got the damage of %v", d.Partition)
	}
	text := fmt.Sprintf("from %d: %s", d.From, d.Cause)
	if holder.Node != model.NoNode {
		text += fmt.Sprintf("\nnode %d has the records", holder.Node)
	}
	if d.Awaits != model.NoNode {
		text += fmt.Sprintf("\nawaits node %d", d.Awaits)
	}
	if d.GiveUpTo > 0 {
		text += fmt.Sprintf("\na person may give up the records before %d", d.GiveUpTo)
	}
	return text
}

func describeAll[T any](actions []T) string {
	if len(actions) == 0 {
		return "nothing"
	}
	var lines []string
	for _, a := range actions {
		lines = append(lines, describe(a))
	}
	return strings.Join(lines, "\n")
}

func describe(action any) string {
	either := func(condition bool, text string) string { return map[bool]string{true: text}[condition] }
	switch a := action.(type) {
	case Roll:
		return fmt.Sprintf("roll at %d ms or %d bytes", a.Bound.Ms, a.Bound.Bytes)
	case Vouch:
		return fmt.Sprintf("vouch for %d..%d", a.From, a.To)
	case Expire:
		return fmt.Sprintf("expire by %+v", a.Rule)
	case Raise:
		return fmt.Sprintf("raise to %d by %s", a.To, []string{"retention", "the recorded start", "vacancy"}[a.Cause])
	case Find:
		return "find" + either(a.TrustsLogEpoch, " from the log's epoch on")
	case CatchUp:
		return "catch up" + either(a.IsShort, " at the head's end")
	case Upload:
		return fmt.Sprintf("upload below %d%s", a.UpTo, either(a.CutsTail, " with the tail"))
	case Rebuild:
		return fmt.Sprint("rebuild below ", a.UpTo)
	case Yield:
		return fmt.Sprint("yield to node ", a.To)
	case DeleteGarbage:
		return fmt.Sprint("delete ", a.Names)
	case Purge:
		return "purge " + a.Prefix
	case EndPurge:
		return "end the purge of " + a.Prefix
	}
	return strings.ToLower(strings.TrimPrefix(fmt.Sprintf("%T", action), "tiering."))
}
