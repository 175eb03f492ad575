package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/recordage"
)

const (
	manifests = "backups/" // the names of manifests begin so, then the id follows
	suffix    = ".json"

	formatName    = "ister-backup"
	formatVersion = 1

	offsetsTopic      = "__consumer_offsets"
	transactionsTopic = "__transaction_state"
	schemasTopic      = "__ister_schemas"
)

// Manifest says what one backup consists of.
type Manifest struct {
	Format  string `json:"format"`
	Version int    `json:"version"`

	// ID is the time at which the backup began: ids sort by age.
	ID      string    `json:"id"`
	Cluster string    `json:"cluster"`
	Began   time.Time `json:"began"`
	Ended   time.Time `json:"ended"`
	// Consistent reports that each transaction is in the backup as a whole or not at all, and that compacted topics
	// lack no key. It is false when the maker of the backup was not allowed to hold commits and compaction, or when
	// a leader did not know how much of its log was committed.
	Consistent bool `json:"consistent"`

	// Only has the full names of the topics that were asked for, sorted. It is empty in a backup of a whole cluster.
	Only []string `json:"only,omitempty"`

	// Schedule names the schedule that made the backup, which alone prunes it. It is empty in a backup that was made by
	// hand, or by an older release.
	Schedule string `json:"schedule,omitempty"`

	// LeftOut names what was asked for and is not in the backup, each with the reason.
	LeftOut []string `json:"left_out,omitempty"`
	// Whole reports that every topic of the cluster is in it. The release before did not write this.
	Whole bool `json:"whole,omitempty"`
	// WithoutQuorum reports that it was read from the replicas that were left of a cluster without a controller.
	WithoutQuorum bool `json:"without_quorum,omitempty"`
	// Compared reports that its maker compared the chunks that it built on with the topics. Older releases did not.
	Compared bool `json:"compared,omitempty"`

	Topics []Topic `json:"topics"`
	Groups []Group `json:"groups,omitempty"`
	// GroupSettings are those that are not at their defaults, by group.
	GroupSettings map[string]map[string]string `json:"group_settings,omitempty"`
	// BrokerConfig has the settings that were set for all brokers, in a backup of a whole cluster.
	BrokerConfig map[string]string `json:"broker_config,omitempty"`
	// Namespaces are those without topics.
	Namespaces []string `json:"namespaces,omitempty"`
	// Access is missing in a backup of some topics only, and where its maker may not see it.
	Access *Access `json:"access,omitempty"`
	// Schemas is the schema registry, or in a backup of some topics the part that they may need.
	Schemas *client.SchemaExport `json:"schemas,omitempty"`
	// OtherSchemas are the other versions, in a backup of some topics. A record may have been written for another topic.
	OtherSchemas []client.Schema `json:"other_schemas,omitempty"`

	// These are known only while the backup is made. They go into Created.
	moment time.Time
	lacks  lacks
}

// isWhole reports that a restore of all topics needs no other backup. The release before saved Access only with all
// topics.
func (m *Manifest) isWhole() bool { return m.Whole || m.Access != nil && len(m.LeftOut) == 0 }

// Topic is one topic with its settings.
type Topic struct {
	Name              string            `json:"name"` // /namespace/topic
	KafkaName         string            `json:"kafka_name"`
	ID                string            `json:"id"`
	Reliable          bool              `json:"reliable"`
	ReplicationFactor int32             `json:"replication_factor"`
	Config            map[string]string `json:"config,omitempty"`
	Partitions        []Partition       `json:"partitions"` // in order
	// Inherited names the settings in Config that the topic took from its cluster's defaults. A program that does not
	// know this field gives them to the topic as its own, so that it keeps the same records.
	Inherited []string `json:"inherited,omitempty"`
	// CompactionStops counts how often compaction had been switched off for the topic.
	CompactionStops int32 `json:"compaction_stops,omitempty"`

	kafkaID [16]byte // is ID as fetches need it; it is known only while the backup is made
}

// isInternal reports a topic that the cluster writes for itself.
func (t Topic) isInternal() bool {
	return t.KafkaName == offsetsTopic || t.KafkaName == transactionsTopic || t.KafkaName == schemasTopic
}

func (t Topic) isNamed(name string) bool { return t.Name == name || t.KafkaName == name }

// isAmong reports whether names choose the topic. No names choose all.
func (t Topic) isAmong(names []string) bool {
	return len(names) == 0 || slices.ContainsFunc(names, t.isNamed)
}

func (t Topic) isCompacted() bool { return strings.Contains(t.Config["cleanup.policy"], "compact") }

// offsets is how many offsets the logs of the topic span.
func (t Topic) offsets() (n int64) {
	for _, p := range t.Partitions {
		n += p.End - p.Start
	}
	return n
}

// Offsets is how many offsets the logs of the backup span. It has at most so many records.
func (m *Manifest) Offsets() (n int64) {
	for _, t := range m.Topics {
		n += t.offsets()
	}
	return n
}

// Partition is one log: the offsets from Start to before End, in chunks that follow each other.
type Partition struct {
	Start  int64    `json:"start"`
	End    int64    `json:"end"`
	Chunks []string `json:"chunks,omitempty"`
	// Lost reports that no replica answered, so that the backup has nothing of this partition.
	Lost bool `json:"lost,omitempty"`
	// Ages say how old the records were when the backup ended, at least.
	Ages recordage.Ages `json:"ages,omitempty"`

	// stable is where the first open transaction begins, or about End. It is known only while the backup is made.
	stable int64
	// laterEpoch is the first leader epoch after the backup's moment, or 0 if that is unknown. A batch of it before End
	// has taken the offsets of records that were lost.
	laterEpoch int32
	// isTailUnknown says that End is only what the leader knew to be committed.
	isTailUnknown bool
}

// Group is a consumer group or a share group, and where it was.
type Group struct {
	Name    string     `json:"name"`
	Share   bool       `json:"share,omitempty"`
	Offsets []Position `json:"offsets"`
}

// Position is what a group committed in one partition. For a share group it is the first record that is not done.
type Position struct {
	Topic     string `json:"topic"` // the name that Kafka clients use
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Note      string `json:"metadata,omitempty"`
}

// sealed is a manifest as it is stored: the checksum is over the bytes of the manifest.
type sealed struct {
	Manifest json.RawMessage `json:"manifest"`
	SHA256   string          `json:"sha256"`
}

func (m *Manifest) save(ctx context.Context, store Store) error {
	body, err := text.Marshal(m) // Group ids and their metadata need not be UTF-8.
	if err != nil {
		return fmt.Errorf("encode manifest: %w", err)
	}
	sum := sha256.Sum256(body)
	whole, err := json.Marshal(sealed{Manifest: body, SHA256: hex.EncodeToString(sum[:])})
	if err != nil {
		return fmt.Errorf("encode manifest: %w", err)
	}
	return store.Put(ctx, manifests+m.ID+suffix, whole)
}

// Load reads the manifest of a backup; "latest" stands for the newest.
func Load(ctx context.Context, store Store, id string) (*Manifest, error) {
	ids, err := IDs(ctx, store)
	switch {
	case err != nil:
		return nil, err
	case len(ids) == 0:
		return nil, notFound("there is no backup at this location", "make one with `ister admin backup create`")
	case id == "latest":
		id = ids[len(ids)-1]
	case !slices.Contains(ids, id):
		return nil, notFound(fmt.Sprintf("there is no backup %q at this location", id), "give latest, or one of "+strings.Join(ids, ", "))
	}
	return load(ctx, store, id)
}

func load(ctx context.Context, store Store, id string) (*Manifest, error) {
	whole, err := store.Get(ctx, manifests+id+suffix, nil)
	if err != nil {
		return nil, err
	}
	var s sealed
	var m Manifest
	if err := json.Unmarshal(whole, &s); err != nil {
		return nil, damaged(id, fmt.Sprintf("the manifest of backup %s cannot be read: %v", id, err))
	}
	if sum := sha256.Sum256(s.Manifest); hex.EncodeToString(sum[:]) != s.SHA256 {
		return nil, damaged(id, fmt.Sprintf("the manifest of backup %s is damaged: its checksum differs", id))
	}
	if err := text.Unmarshal(s.Manifest, &m); err != nil {
		return nil, damaged(id, fmt.Sprintf("the manifest of backup %s cannot be read: %v", id, err))
	}
	if m.Format != formatName || m.Version != formatVersion {
		return nil, fmt.Errorf("backup %s has format %q version %d, this build reads %q version %d: use a newer build",
			id, m.Format, m.Version, formatName, formatVersion)
	}
	return &m, nil
}
