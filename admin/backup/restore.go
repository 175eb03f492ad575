package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
)

const (
	// restoreClientID is how brokers tell a restore from the applications, which a topic under restore shuts out.
	restoreClientID = "__ister_restore"
	// chunksHeldMax is how many chunks a restore has in memory, and so how many partitions it writes at the same time.
	chunksHeldMax = 8
)

// What says which topics come back.
type What struct {
	Topics []string // by either name; none: all
	// As gives the one topic of Topics another name, so that it comes back beside the live one.
	// Offsets of groups stay away then.
	As string
	// Access has users, rules and quotas come back, too.
	Access bool
	// SetAside replaces a topic that has the name of one in the backup, and records of its own. These are kept in
	// another topic.
	SetAside bool
	DryRun   bool
	// WithoutSchemas brings no schemas back. The ids in the records are still reserved.
	WithoutSchemas bool
}

// Restored is what a restore did, or would do.
type Restored struct {
	Backup string          `json:"backup"`
	Topics []RestoredTopic `json:"topics"`
	Groups int             `json:"groups"`
	// Occupied are the topics that did not come back, because another topic with records has their name.
	Occupied []string        `json:"occupied_topics,omitempty"`
	Access   *AccessRestored `json:"access,omitempty"`
	DryRun   bool            `json:"dry_run,omitempty"`
	// LeftOut names what the restore was asked for and the backup lacks. See Result.
	LeftOut []string `json:"left_out,omitempty"`
	// ConfigLeftOut names the settings of brokers that were not set, because the cluster has topics of its own.
	ConfigLeftOut []string `json:"broker_config_left_out,omitempty"`
	// Schemas counts the versions that the schema registry did not have.
	Schemas int `json:"schema_versions,omitempty"`
	// WithoutRemoteStore reports that the backup uses tiered storage and the cluster has no remote store. Its topics
	// are local, and new ones are not tiered by default.
	WithoutRemoteStore bool `json:"without_remote_store,omitempty"`
}

// RestoredTopic is one of them.
type RestoredTopic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Offsets    int64  `json:"offsets"` // how many its logs span
	// Continued: an earlier restore had begun.
	Continued bool `json:"continued,omitempty"`
	// Finished reports that an earlier restore had brought it back whole. It was not touched.
	Finished bool `json:"finished,omitempty"`
	// Replaced reports that another topic had its name. If that had records, SetAside names the topic that has them.
	Replaced bool   `json:"replaced,omitempty"`
	SetAside string `json:"set_aside,omitempty"`
	// Untiered reports that it was a tiered topic and is a local one now: every replica holds all of its records.
	Untiered bool `json:"untiered,omitempty"`
}

// Restore brings topics of a backup back, with the positions of groups. Applications may run meanwhile: they wait
// until a topic is whole. A restore that failed or was interrupted at any step goes on when it is called again.
//
// No record that the cluster has is deleted. Where a topic of the backup itself still exists, nothing is changed and
// the error is TOPIC_EXISTS. Where another topic with records has the name of one, the rest comes back, and the
// result is returned together with that error.
func Restore(ctx context.Context, o Options, m *Manifest, what What) (Restored, error) {
	topics, err := m.choose(what)
	if err != nil {
		return Restored{}, err
	}
	if what.Access && m.Access == nil {
		return Restored{}, notFound(fmt.Sprintf("backup %s has no users and ACLs", m.ID),
			"leave --access out, or use a backup that an admin made of all topics")
	}
	if o.Kafka, err = kgo.NewClient(append(slices.Clone(o.Kafka.Opts()), kgo.ClientID(restoreClientID))...); err != nil {
		return Restored{}, err
	}
	defer o.Kafka.Close()
	r := &restore{Options: o, cluster: o.cluster(), manifest: m, what: what}
	if err := r.plan(ctx, topics); err != nil {
		return Restored{}, err
	}
	if err := r.run(ctx); err != nil {
		return Restored{Access: r.access}, err
	}
	out := r.result()
	if len(out.Occupied) > 0 {
		return out, occupiedTopics(out.Occupied)
	}
	return out, nil
}

// choose gives the topics that are wanted, each once.
func (m *Manifest) choose(what What) ([]Topic, error) {
	if what.As != "" && len(what.Topics) != 1 {
		return nil, invalid("another name", fmt.Sprintf("%d topics", len(what.Topics)), "one topic for it")
	}
	for _, name := range what.Topics {
		if !slices.ContainsFunc(m.Topics, func(t Topic) bool { return t.isNamed(name) }) {
			return nil, notFound(fmt.Sprintf("backup %s has no topic %s", m.ID, name),
				"leave the topic out, or use another backup")
		}
	}
	return slices.DeleteFunc(slices.Clone(m.Topics), func(t Topic) bool { return !t.isAmong(what.Topics) }), nil
}

// restore is one call of Restore. All that the next call needs to know is in the settings of the topics.
type restore struct {
	Options
	cluster  *cluster
	manifest *Manifest
	what     What

	targets []*target
	access  *AccessRestored
	schemas int
	// configLeftOut becomes Restored.ConfigLeftOut.
	configLeftOut []string
	// lacksStore becomes Restored.WithoutRemoteStore.
	lacksStore bool
}

// plan looks at what the cluster has of each topic. It changes nothing.
func (r *restore) plan(ctx context.Context, topics []Topic) error {
	for _, t := range topics {
		if r.what.As != "" {
			t.Name = r.what.As
		}
		one, err := r.look(ctx, t)
		if err != nil {
			return err
		}
		r.targets = append(r.targets, one)
	}
	isLeft := func(t *target) bool { return t.found != finished }
	if len(r.targets) > 0 && !slices.ContainsFunc(r.targets, isLeft) && !r.what.Access {
		return restoredAlready(r.manifest.ID, r.targets[0].Name, len(r.targets))
	}
	if err := r.planTiering(ctx, topics); err != nil {
		return err
	}
	if r.what.SetAside {
		return r.findSetAside(ctx)
	}
	return nil
}

// findSetAside names the topics in which an interrupted restore has kept records, since that one could not report them.
func (r *restore) findSetAside(ctx context.Context) error {
	listed, err := r.Admin.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{})
	byName := map[string]*target{}
	for _, t := range r.targets {
		byName[t.Name] = t
	}
	for _, aside := range listed.GetTopics() {
		name, _, isAside := strings.Cut(aside.GetName(), asideInfix)
		if t := byName[name]; isAside && t != nil && t.found == begun &&
			strings.HasPrefix(aside.GetRestoredFrom(), r.manifest.ID+" ") {
			t.setAside = aside.GetName()
		}
	}
	return err
}

// pending are the targets that this call has to fill and to open.
func (r *restore) pending() []*target {
	return slices.DeleteFunc(slices.Clone(r.targets), func(t *target) bool {
		return t.found == finished || t.found == occupied
	})
}

// groups are the positions in the pending topics. Those in a topic that is open again belong to its consumers.
func (r *restore) groups() []Group {
	if r.what.As != "" {
		return nil
	}
	return within(r.manifest.Groups, topicsOf(r.pending()))
}

func (r *restore) run(ctx context.Context) (err error) {
	if slices.ContainsFunc(r.pending(), func(t *target) bool { return t.hasChunks() }) {
		if !r.what.DryRun {
			lease, err := beginReading(ctx, r.Store, r.manifest.ID)
			if err != nil {
				return err
			}
			defer lease.release(ctx)
		}
		if err := checkChunks(ctx, r.Store, topicsOf(r.pending())); err != nil {
			return err
		}
	}
	finishSchemas, err := r.beginSchemas(ctx)
	if err != nil {
		return err
	}
	if r.what.Access { // before the topics, which are never there without their rules
		access, ambiguous, err := r.cluster.settlePatterns(ctx, r.manifest.Access)
		if err != nil {
			return err
		}
		if r.access, err = r.restoreAccess(ctx, access, r.what.DryRun); err != nil {
			return err
		}
		r.access.Ambiguous = ambiguous
	}
	if r.what.DryRun {
		return nil
	}
	// Groups are set before the records are written, so that their members need not wait with other topics, and again
	// afterwards, because their offsets may have been deleted in all that time.
	for _, step := range []func(context.Context) error{
		r.restoreSettings, r.createTopics, r.setPositions, finishSchemas, r.nameSubjects,
		r.writeTopics, r.setPositions, r.openTopics,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *restore) createTopics(ctx context.Context) error {
	for _, t := range r.pending() {
		if err := r.prepare(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

func (r *restore) setPositions(ctx context.Context) error {
	if plantForgetsGroups && slices.ContainsFunc(r.targets, func(t *target) bool { return t.found == begun }) {
		return nil
	}
	return r.cluster.commit(ctx, r.groups(), topicsOf(r.pending()))
}

// writeTopics brings back every partition, some at a time.
func (r *restore) writeTopics(ctx context.Context) error {
	topics := topicsOf(r.pending())
	t := newTally(r.Progress)
	var todo []func(context.Context) error
	for _, topic := range topics {
		for i, part := range topic.Partitions {
			todo = append(todo, func(ctx context.Context) error {
				w := &writing{
					cluster: r.cluster, store: r.Store, place: place(topic.ID, int32(i)), part: part, written: t.add,
					of: topic.partition(i), readsAhead: 2*len(todo) <= chunksHeldMax, agedAt: r.manifest.Ended,
				}
				err := w.run(ctx)
				if err == nil {
					t.done(func() {})
				}
				return err
			})
		}
	}
	t.now.Partitions = len(todo)
	if err := together(ctx, chunksHeldMax, todo); err != nil {
		return err
	}
	if err := r.cluster.setStarts(ctx, topics); err != nil {
		return err
	}
	return r.cluster.checkEnds(ctx, topics)
}

func (r *restore) openTopics(ctx context.Context) error {
	for _, t := range r.pending() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		// The call is not abandoned, so that a restore which has opened its last topic does not report a failure.
		if err := r.open(context.WithoutCancel(ctx), t.Topic); err != nil {
			return errors.Join(context.Cause(ctx), err)
		}
	}
	return nil
}

func (r *restore) result() Restored {
	out := Restored{Backup: r.manifest.ID, Groups: len(r.groups()), Access: r.access, DryRun: r.what.DryRun}
	out.Topics, out.ConfigLeftOut, out.Schemas = []RestoredTopic{}, r.configLeftOut, r.schemas
	out.WithoutRemoteStore, out.LeftOut = r.lacksStore, r.manifest.missingFor(r.what)
	for _, t := range r.targets {
		if t.found == occupied {
			out.Occupied = append(out.Occupied, t.Name)
			continue
		}
		out.Topics = append(out.Topics, RestoredTopic{
			Name: t.Name, Partitions: len(t.Partitions), Offsets: t.offsets(),
			Continued: t.found == begun, Finished: t.found == finished,
			Replaced: t.found == replaceable, SetAside: t.setAside, Untiered: r.isUntiered(t),
		})
	}
	return out
}

// checkChunks refuses a backup of which an object is missing, before any topic is closed for it.
func checkChunks(ctx context.Context, store Store, topics []Topic) error {
	objects, err := store.List(ctx, chunks)
	if err != nil {
		return err
	}
	isListed := make(map[string]bool, len(objects))
	for _, o := range objects {
		isListed[o.Name] = true
	}
	var buf []byte
	for _, t := range topics {
		for i, p := range t.Partitions {
			for _, chunk := range p.Chunks {
				name := place(t.ID, int32(i)) + chunk
				if isListed[name] {
					continue
				}
				// A listing may lag behind.
				if buf, err = store.Get(ctx, name, buf); errors.Is(err, ErrNotFound) {
					return damaged(name, fmt.Sprintf("the chunk %s of %s, partition %d is missing", name, t.Name, i))
				} else if err != nil {
					return err
				}
			}
		}
	}
	return nil
}
