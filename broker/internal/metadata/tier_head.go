package metadata

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&CommitHead{}, "commit_head", Repeatable)
	registerCommand(&RaiseHead{}, "raise_head", Repeatable)
	registerRecord(&HeadChanged{}, "head_changed")
}

// Head says which records of a partition are in the store. Start and End only grow. Start is the log start that
// clients see, and no replica deletes a record at or above End.
type Head struct {
	Start model.Offset `json:"start"`
	End   model.Offset `json:"end"`
	// Epoch is the leader epoch of the record before End; NoEpoch if the head is empty.
	Epoch model.LeaderEpoch `json:"epoch"`
	// Bytes counts the batches of all chunks in the manifest, which may begin before Start.
	Bytes int64 `json:"bytes,omitempty"`
	// MaxTimestamp is the largest in those chunks.
	MaxTimestamp int64 `json:"max_timestamp,omitempty"`
	// Generation grows with every new Manifest, and when the head becomes empty.
	Generation uint64 `json:"generation,omitempty"`
	Manifest   string `json:"manifest,omitempty"`
	// AtMs is no earlier than the commit of the manifest, by Tier.ClockMs.
	AtMs int64 `json:"at_ms,omitempty"`
	// Unsure marks a head from before the cluster was recovered: the store may have a newer manifest.
	Unsure bool `json:"unsure,omitempty"`
	// IsForeign marks a manifest that was restored from the store, or was found there after a recovery. This cluster
	// does not know that it has given out the manifest's producer ids and epochs. Level 4.
	IsForeign bool `json:"is_foreign,omitempty"`
}

// IsEmpty reports that the store has no record that counts.
func (h *Head) IsEmpty() bool { return h.Start >= h.End }

// Raised is the head without the records below an offset.
func (h Head) Raised(to model.Offset) *Head {
	switch {
	case to <= h.Start:
	case to < h.End:
		h.Start = to
	default:
		h = Head{Start: to, End: to, Epoch: model.NoEpoch, Generation: h.Generation + 1}
	}
	return &h
}

func (im *Image) storedTopic(id model.TopicID) *StoredTopic {
	if im.Tier == nil {
		return nil
	}
	return im.Tier.Topics.Get(id)
}

// Head is nil unless a partition is tiered, and its leader has begun to upload or to delete.
func (im *Image) Head(id model.Partition) *Head {
	if s := im.storedTopic(id.Topic); s != nil && id.Index >= 0 && int(id.Index) < len(s.Heads) {
		return s.Heads[id.Index]
	}
	return nil
}

// StorePrefix begins the names of a partition's objects. It is empty unless the partition is tiered.
func (im *Image) StorePrefix(id model.Partition) string {
	if s := im.storedTopic(id.Topic); s != nil {
		return s.prefix(id.Topic) + strconv.Itoa(int(id.Index)) + "/"
	}
	return ""
}

// ManifestsDigest is a checksum of the manifests that the heads name, and of whether each head is sure. It is never
// empty.
func (im *Image) ManifestsDigest() string {
	var list []byte
	for _, p := range im.SortedPartitions() {
		if head := im.Head(p.ID); head != nil && !head.IsEmpty() {
			list = fmt.Appendln(list, im.StorePrefix(p.ID)+head.Manifest, head.Unsure)
		}
	}
	sum := sha256.Sum256(list)
	return hex.EncodeToString(sum[:])
}

// HeadWriter is the leader that asks for the change of a head.
type HeadWriter struct {
	Partition   model.Partition   `json:"partition"`
	LeaderEpoch model.LeaderEpoch `json:"leader_epoch"`
	// Prefix is Image.StorePrefix, and Lineage that of the image, as the leader knows them.
	Prefix  string        `json:"prefix"`
	Lineage model.Lineage `json:"lineage,omitempty"`
}

func (w HeadWriter) judge(im *Image) error {
	switch p := im.Partition(w.Partition); {
	case p == nil:
		return refusal.New(refusal.PartitionNotFound, w.Partition.String(), "the partition does not exist", "")
	case p.LeaderEpoch != w.LeaderEpoch || im.Lineage != w.Lineage:
		return refusal.New(refusal.NotLeader, w.Partition.String(),
			fmt.Sprintf("leader epoch is %d, got %d", p.LeaderEpoch, w.LeaderEpoch), "ask the new leader")
	case w.Prefix == "" || w.Prefix != im.StorePrefix(w.Partition):
		return w.stale("tiered storage was switched off meanwhile")
	}
	return nil
}

func (w HeadWriter) stale(why string) error {
	return refusal.New(refusal.NotLeader, w.Partition.String(), why, "retry")
}

// CommitHead makes an uploaded manifest count.
type CommitHead struct {
	HeadWriter
	// After is the generation that the manifest builds on.
	After uint64 `json:"after"`
	Head  Head   `json:"head"`
	// IsFound says that the leader has searched the store for the newest manifest. Head is then that one, or the
	// present head if there is no newer.
	IsFound bool `json:"is_found,omitempty"`
	// Token is that of the store which has the manifest. Builds of level 3 give none.
	Token string `json:"token,omitempty"`
}

func (c *CommitHead) decide(im *Image, _ Env) (Decision, error) {
	if err := c.judge(im); err != nil {
		return Decision{}, err
	}
	old, head := im.Head(c.Partition), c.Head
	switch {
	case c.Token != "" && c.Token != im.Tier.Token:
		return Decision{}, c.stale("the manifest is in a store that the cluster has left")
	case old == nil || old.Unsure && !c.IsFound:
		return Decision{}, c.stale("the manifest builds on no known head")
	case old.Generation == head.Generation && old.Manifest == head.Manifest:
		if !old.Unsure {
			return Decision{}, nil // The answer to the first request was lost.
		}
		head = *old
	case old.Generation != c.After || head.Generation <= old.Generation || head.End < old.End:
		return Decision{}, c.stale(fmt.Sprintf("the head has generation %d, got %d", old.Generation, c.After))
	default:
		head.AtMs = im.Tier.ClockMs + max(im.Tier.StepMs, 1)
		// The transaction coordinators may be as old as the metadata was, and give out the producer epochs of this
		// manifest again. A new batch would then be taken for a retry, and acknowledged without being written.
		head.IsForeign = old.Unsure
	}
	head.Unsure = false
	raised := head.Raised(max(old.Start, c.Head.Start))
	d := Decision{Records: []Record{&HeadChanged{Partition: c.Partition, Head: raised}}}
	if p := im.Partition(c.Partition); c.IsFound && head.Epoch >= p.LeaderEpoch {
		// The lost metadata has given out epochs that records in the store have.
		renewed := p.clone()
		renewed.LeaderEpoch = head.Epoch + 1
		d.Records = append(d.Records, &PartitionChanged{Partition: renewed})
	}
	return d, nil
}

// RaiseHead deletes the records of a tiered partition below an offset. It gives a partition its first head, too.
type RaiseHead struct {
	HeadWriter
	To model.Offset `json:"to"`
}

func (c *RaiseHead) decide(im *Image, _ Env) (Decision, error) {
	if err := c.judge(im); err != nil {
		return Decision{}, err
	}
	head := &Head{Start: max(c.To, 0), End: max(c.To, 0), Epoch: model.NoEpoch}
	switch old := im.Head(c.Partition); {
	case old == nil:
	case old.Unsure:
		return Decision{}, c.stale("the store has not been searched since the cluster was recovered")
	case c.To <= old.Start:
		return Decision{}, nil
	default:
		head = old.Raised(c.To)
	}
	return Decision{Records: []Record{&HeadChanged{Partition: c.Partition, Head: head}}}, nil
}

// HeadChanged is a partition's new head.
type HeadChanged struct {
	Partition model.Partition `json:"partition"`
	Head      *Head           `json:"head"`
}

func (r *HeadChanged) apply(d *draft) {
	old := d.image.storedTopic(r.Partition.Topic)
	if old == nil || d.image.Partition(r.Partition) == nil {
		return
	}
	heads := make([]*Head, max(len(old.Heads), int(r.Partition.Index)+1))
	copy(heads, old.Heads)
	heads[r.Partition.Index] = r.Head
	d.ownTier().setTopic(r.Partition.Topic, &StoredTopic{Era: old.Era, Prefix: old.Prefix, Heads: heads})
}

// doubted is a partition's head, marked as one that the store may be ahead of.
func (im *Image) doubted(id model.Partition) *Head {
	head := Head{Epoch: model.NoEpoch}
	if known := im.Head(id); known != nil {
		head = *known
	}
	head.Unsure = true
	return &head
}

// doubtHeads returns the tier of an image that may lack the latest changes.
func (im *Image) doubtHeads() *Tier {
	if im.Tier == nil || im.Tier.Topics.Len() == 0 {
		return im.Tier
	}
	t := *im.Tier
	for id, old := range im.Tier.Topics.All() {
		s := &StoredTopic{Era: old.Era, Prefix: old.Prefix}
		for _, p := range im.Topics.Get(id).Partitions {
			s.Heads = append(s.Heads, im.doubted(p.ID))
		}
		t.setTopic(id, s)
	}
	return &t
}
