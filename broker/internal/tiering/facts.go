package tiering

import (
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Facts is what one replica of a tiered partition knows at one moment.
type Facts struct {
	// Place, RecordedStart, Token and ClockMs are from one image. That must be no older than Start, since a log
	// start follows the head.
	Place
	// RecordedStart is metadata.Partition.LogStart: the records before it were deleted while the topic was not tiered.
	RecordedStart model.Offset
	// Token and ClockMs are those of metadata.Tier.
	Token   string
	ClockMs int64

	Settings Settings
	Store    StoreState

	Log Log
	// Start and End are those of the local log. While it IsChanging, Log may already show others.
	Start, End                model.Offset
	HighWatermark, LastStable model.Offset
	// IsChanging reports that the log is being cut or emptied at this moment.
	IsChanging bool

	Role Role
	// The fields below are set unless the role is Follows.
	Writer   metadata.HeadWriter
	HasLease bool
	// IsLeaseAwaited reports that an earlier leader may still give clients the start that it knows.
	IsLeaseAwaited bool
	// IsShort reports that the log does not go on where the head ends. It is set only if the role is Waits.
	IsShort   bool
	Followers []Follower
}

// Place is a partition in the store, by one image.
type Place struct {
	Prefix string
	// Head is nil until a leader has begun to upload or to delete.
	Head *metadata.Head
}

// PlaceOf returns the place of a partition in an image.
func PlaceOf(im *metadata.Image, id model.Partition) Place {
	return Place{Prefix: im.StorePrefix(id), Head: im.Head(id)}
}

// isSure reports a head that the store cannot be ahead of.
func (p Place) isSure() bool { return p.Head != nil && !p.Head.Unsure }

// isUnsure reports a head from before the cluster was recovered.
func (p Place) isUnsure() bool { return p.Head != nil && p.Head.Unsure }

// hasRecords reports that the head lists records.
func (p Place) hasRecords() bool { return p.Head != nil && !p.Head.IsEmpty() }

// equals reports that two places have the same prefix and equal heads.
func (p Place) equals(other Place) bool {
	return p.Prefix == other.Prefix && p.Head != nil && other.Head != nil && *p.Head == *other.Head
}

// Settings are those of the topic.
type Settings struct {
	metadata.Tiering
	Retention Bound
	// IsRestoring keeps retention away until a restore has compared the topic with its backup.
	IsRestoring bool
}

// Bound limits records by their age, and by the bytes that follow them. A negative number is no limit.
type Bound struct {
	Ms, Bytes int64
}

// local is the local retention.
func (s Settings) local() Bound { return Bound{Ms: s.LocalMs, Bytes: s.LocalBytes} }

// StoreState is how the remote store answers a node.
type StoreState uint8

// The states of the store.
const (
	// StoreUntried is the state of a node that has just started, and has had no answer yet.
	StoreUntried StoreState = iota
	// StoreUsable means that it is the cluster's store, and that the latest requests have worked.
	StoreUsable
	// StoreAway means that it does not answer. It is taken to have its records still.
	StoreAway
	// StoreLost means that it is missing or refuses requests. It may never give its records again.
	StoreLost
)

// Spans tells where the segments of a log end, and how large its parts are. It does no I/O.
type Spans interface {
	// SegmentEnd is the end of the segment that has an offset, or of the active one.
	SegmentEnd(off model.Offset) (end model.Offset, isClosed bool)
	// BytesBetween is the size of the batches in [from, to).
	BytesBetween(from, to model.Offset) int64
}

// Log is a replica's log, as far as the rules read it.
type Log interface {
	Spans
	// ClosedBeyond is the end of the closed segments that exceed a bound, or 0 if none does. The log start
	// would not do for that: it can move while the rules read, and would then pass for the end of expired records.
	ClosedBeyond(Bound) model.Offset
}

// Role is what a replica does for its partition.
type Role uint8

// The roles.
const (
	// Follows is the role of every replica that does not lead in the newest leader epoch, and is not about to.
	Follows Role = iota
	// Waits is the role of a replica that is elected, and for which MustWait holds.
	Waits
	// Leads is the role of the replica that serves clients.
	Leads
)

// Follower is another replica, as its leader knows it.
type Follower struct {
	Node model.NodeID
	// HasFetched reports a fetch in the present leader epoch. Without one, Start and End are 0.
	HasFetched bool
	Start, End model.Offset
	IsInSync   bool
	// IsElectable reports a member of the ISR, or an eligible replica outside it.
	IsElectable bool
	IsFenced    bool
}
