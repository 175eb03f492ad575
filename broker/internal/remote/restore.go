package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/internal/leaf/parallel"
)

// StoreVisit is a store that the controller has opened for one admin request. It need not be the cluster's store.
type StoreVisit struct {
	node     *Manager
	store    *tier.Store
	close    func()
	location string
	owners   []model.ClusterID
	// token is the cluster's at the start of the visit, if the store had its marker; otherwise it is empty. Commands
	// carry it, since the cluster may change its store during the visit. A copy has the marker too: see inUse.
	token string
}

// VisitStore opens the store at a location, or the cluster's for "". The caller closes it.
func (nt *Manager) VisitStore(ctx context.Context, location string) (*StoreVisit, error) {
	im := nt.control.Image()
	location = cmp.Or(location, nt.storeLocation(im))
	if location == "" {
		return nil, refusal.New(refusal.InvalidArgument, "location", "the cluster has no remote store",
			"give the location of one: a directory, or s3://BUCKET/PREFIX")
	}
	v := &StoreVisit{node: nt, location: location}
	var err error
	if v.store, v.close, err = nt.newStore(location); err != nil {
		return nil, refusal.New(refusal.InvalidArgument, "location", err.Error(), "correct it")
	}
	if v.owners, err = v.store.Visit(ctx); err == nil && im.Tier != nil && len(v.owners) == 1 {
		var hasMarker bool
		if hasMarker, err = v.store.HasMarker(ctx, im.Cluster, im.Tier.Token); hasMarker {
			v.token = im.Tier.Token
		}
	}
	if err != nil {
		v.Close()
		return nil, v.failed(err)
	}
	return v, nil
}

// Identity says where the store is, which clusters have markers in it, and whether this cluster uses it.
func (v *StoreVisit) Identity() (location string, owners []model.ClusterID, isOwn bool) {
	return v.location, v.owners, v.isOwn()
}

func (v *StoreVisit) isOwn() bool { return v.token != "" }

// inUse returns a visit of the place where the cluster uses this store, or of the same place if the store is not the
// cluster's. The marker cannot tell another path to the store from a copy of it, whose heads may name objects that the
// store lacks. The caller closes the visit.
func (v *StoreVisit) inUse(ctx context.Context) (*StoreVisit, error) {
	nt, t := v.node, v.node.control.Image().Tier
	location := v.location
	if v.isOwn() && t.HasToken(v.token) {
		location = t.Location
		if proven := nt.proven.Load(); proven != nil && *proven == v.token {
			location = nt.cfg.Location
		}
	}
	if location == v.location {
		same := *v
		same.close = func() {}
		return &same, nil
	}
	used, err := nt.VisitStore(ctx, location)
	if err != nil {
		return nil, err
	}
	if used.token != v.token {
		used.Close()
		return nil, refusal.New(refusal.StoreUnavailable, v.location,
			"it has the cluster's marker, but the controller does not see the cluster's store at "+location,
			"see `ister admin cluster health`; to use a copy, start all brokers with it as --remote-store")
	}
	return used, nil
}

// Close ends the visit.
func (v *StoreVisit) Close() { v.close() }

func (v *StoreVisit) failed(err error) error {
	switch {
	case err == nil || refusal.As(err) != nil:
		return err
	case errors.Is(err, tier.ErrDamaged):
		return refusal.New(refusal.StoreDamaged, v.location, err.Error(), "put the object back, or try again")
	case tier.IsPermanent(err):
		return refusal.New(refusal.InvalidArgument, v.location, err.Error(), tier.Advice(err))
	}
	return refusal.New(refusal.StoreUnavailable, v.location, err.Error(), tier.Advice(err))
}

// Topics lists the topics in the store by name, without those that the cluster is purging there.
func (v *StoreVisit) Topics(ctx context.Context) ([]tier.Topic, error) {
	topics, err := storedTopics(ctx, v.store, func(prefix string) bool {
		return !v.node.control.Image().Tier.IsPurgedIn(v.token, prefix)
	})
	return topics, v.failed(err)
}

// unknownTopics lists the topics that the cluster's store describes and the metadata lacks. Only the controller knows.
func (nt *Manager) unknownTopics(ctx context.Context, s *tier.Store) ([]tier.Topic, error) {
	if !nt.auditsTopics() {
		return nil, nil
	}
	var known map[string]*metadata.Topic
	return storedTopics(ctx, s, func(prefix string) bool {
		if known == nil { // The image must be newer than the listing.
			known = nt.control.Image().TopicsByPrefix()
		}
		return known[prefix] == nil && !nt.control.Image().Tier.IsPurged(prefix)
	})
}

func storedTopics(ctx context.Context, s *tier.Store, isWanted func(string) bool) ([]tier.Topic, error) {
	catalog, err := s.Catalog(ctx, "")
	if err != nil {
		return nil, err
	}
	isUnwanted := func(prefix string) bool { return !isWanted(prefix) }
	prefixes := slices.DeleteFunc(slices.Sorted(maps.Keys(catalog)), isUnwanted)
	topics, errs := make([]tier.Topic, len(prefixes)), make([]error, len(prefixes))
	parallel.Each(ReadsMax, len(prefixes), func(i int) {
		d, err := s.Description(ctx, catalog, prefixes[i])
		if errors.Is(err, tier.ErrDamaged) { // It may have been replaced since the listing.
			d, err = Description(ctx, s, prefixes[i])
		}
		topics[i], errs[i] = tier.Topic{Prefix: prefixes[i], TopicDescription: d}, err
	})
	topics = slices.DeleteFunc(topics, func(t tier.Topic) bool { return t.TopicDescription == nil })
	slices.SortStableFunc(topics, func(a, b tier.Topic) int { return cmp.Compare(a.Name.String(), b.Name.String()) })
	return topics, cmp.Or(errs...)
}

// LastHeartbeat is when the store's cluster last showed that it runs; zero if it never did.
func (v *StoreVisit) LastHeartbeat(ctx context.Context) (time.Time, error) {
	last, err := v.store.LastHeartbeat(ctx)
	return last.At, v.failed(err)
}

// TakeOver makes the store of a cluster that is gone this cluster's.
func (v *StoreVisit) TakeOver(ctx context.Context, isDryRun bool) error {
	nt, im := v.node, v.node.control.Image()
	if v.isOwn() {
		return nil
	}
	if len(v.owners) == 0 {
		return refusal.New(refusal.InvalidArgument, v.location, "it is no remote store: it has no object under owner/",
			"give the location that the lost cluster had as --remote-store")
	}
	if err := v.judgeFlag(); err != nil {
		return err
	}
	if im.Tier != nil && im.Tier.Topics.Len() > 0 {
		return refusal.New(refusal.StoreInUse, v.location,
			fmt.Sprintf("a cluster has one remote store, and this one has tiered topics in %s", im.Tier.Location),
			"restore into a new cluster")
	}
	// Only a cluster that describes topics writes heartbeats, so the silence of any other proves nothing.
	if catalog, err := v.store.Catalog(ctx, ""); err != nil {
		return v.failed(err)
	} else if len(catalog) == 0 {
		return refusal.New(refusal.StoreInUse, v.location,
			fmt.Sprintf("it describes no topic, and does not show whether cluster %s is running", v.owners[0]),
			"there is nothing to restore; give this cluster a bucket, prefix or directory of its own")
	}
	last, err := v.store.AwaitSilence(ctx)
	if errors.Is(err, tier.ErrAlive) {
		return refusal.New(refusal.StoreInUse, v.location,
			fmt.Sprintf("cluster %s is running, and has just written to this store", v.owners[0]),
			"stop all of its brokers for good, and try again; to copy its topics, use a backup or a standby")
	}
	if err != nil || isDryRun {
		return v.failed(err)
	}
	token, err := v.store.TakeOver(ctx, im.Cluster)
	if err != nil {
		return v.failed(err)
	}
	return nt.switchStore(ctx, im, &metadata.ReachStore{Location: v.location, Token: token, ClockMs: last.ClockMs})
}

// Replace switches the tiered topics to this store, even if it lacks their records.
func (v *StoreVisit) Replace(ctx context.Context, isDryRun bool) error {
	nt, im := v.node, v.node.control.Image()
	if v.isOwn() && v.location == im.Tier.Location {
		return nil
	}
	if im.Tier.IsUsed() {
		switch max(nt.reachesNow(ctx), nt.othersReach(im)) {
		case undecided:
			return refusal.New(refusal.StoreUnavailable, v.location,
				"it is not known yet whether the cluster's store "+im.Tier.Location+" is lost: "+
					"a broker has had no answer from it since its start, or does not answer itself", "try again in a moment")
		case reached:
			return refusal.New(refusal.StoreInUse, v.location, "the cluster's store "+im.Tier.Location+" is not lost",
				"to move it, stop the brokers, copy it, and start them with the new --remote-store")
		}
	}
	if i := slices.IndexFunc(v.owners, func(id model.ClusterID) bool { return id != im.Cluster }); i >= 0 {
		return refusal.New(refusal.StoreInUse, v.location, fmt.Sprintf("it belongs to cluster %s", v.owners[i]),
			"give this cluster a bucket, prefix or directory of its own")
	}
	if err := v.judgeFlag(); err != nil || isDryRun {
		return err
	}
	token, err := v.store.Claim(ctx, im.Cluster)
	if err != nil {
		return v.failed(err)
	}
	return nt.switchStore(ctx, im, &metadata.ReachStore{Location: v.location, Token: token, KeepsTopics: true})
}

// judgeFlag refuses a store that this node would not use.
func (v *StoreVisit) judgeFlag() error {
	if own := v.node.cfg.Location; own != "" && own != v.location {
		return refusal.New(refusal.StoreInUse, v.location, "the controller was started with --remote-store "+own,
			"start the brokers without --remote-store, and try again")
	}
	return nil
}

func (nt *Manager) switchStore(ctx context.Context, im *metadata.Image, entry *metadata.ReachStore) error {
	if entry.Node, _ = nt.control.Self(); im.Tier != nil {
		entry.Replaces = im.Tier.Token
	}
	if _, err := nt.control.Propose(ctx, entry); err != nil {
		return err
	}
	if !nt.control.Image().Tier.HasToken(entry.Token) {
		return refusal.New(refusal.StaleRevision, entry.Location, "the cluster's remote store has changed", "try again")
	}
	return nil
}

// Restore creates the topic that the store has under a prefix, with its own name unless one is given. It returns the
// topic, and the head of each partition. admit is called before the topic exists, and may refuse it.
func (v *StoreVisit) Restore(
	ctx context.Context, prefix string, name *model.TopicName, isDryRun bool, admit func(StoredRecords) error,
) (*metadata.Topic, []metadata.Head, error) {
	v, err := v.inUse(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer v.Close()
	nt, im := v.node, v.node.control.Image()
	d, err := v.description(ctx, prefix)
	if err != nil {
		return nil, nil, err
	}
	command := &metadata.RestoreFromStore{
		Token: v.token, Prefix: prefix, Topic: *d, Heads: make([]metadata.Head, len(d.Starts)), ValidateOnly: isDryRun,
	}
	if name != nil {
		command.Topic.Name = *name
	}
	mayWrite := !isDryRun && im.Tier.HasToken(v.token) && im.TopicAt(prefix) == nil && !im.Tier.IsPurged(prefix)
	errs := make([]error, len(d.Starts))
	parallel.Each(ReadsMax, len(d.Starts), func(i int) {
		place := tier.Place{Prefix: fmt.Sprintf("%s%d/", prefix, i), Head: &metadata.Head{Epoch: model.NoEpoch}}
		command.Heads[i], errs[i] = nt.NewestHead(ctx, v.store, place, d, i, tier.Search{MayWrite: mayWrite})
	})
	if err := cmp.Or(errs...); err != nil {
		return nil, nil, v.failed(err)
	}
	records := StoredRecords{Name: command.Topic.Name, StoredAs: d.Name, visit: v, command: command}
	if err := admit(records); err != nil {
		return nil, nil, err
	}
	result, err := nt.control.Propose(ctx, command)
	if created, isTopic := result.(*metadata.TopicResult); isTopic {
		return created.Topic, command.Heads, err
	}
	return nil, nil, err
}

// StoredRecords are those of a topic that is about to be restored.
type StoredRecords struct {
	Name, StoredAs model.TopicName
	visit          *StoreVisit
	command        *metadata.RestoreFromStore
}

const (
	// A topic is read whole up to sampleBytes. Of a larger one, sampleReads blocks are read, and at least the first and
	// the last of each partition.
	sampleBytes = 16 << 20
	sampleReads = 32
	// sampleReadBytes bounds one of those reads.
	sampleReadBytes = 1 << 20
)

// Sample calls look, from several goroutines, with batches that are spread over each partition. It passes over objects
// that are damaged or refused, since the topic is restored with those too.
func (r StoredRecords) Sample(ctx context.Context, look func(batches []byte)) error {
	type span struct {
		place    tier.Place
		from, to model.Offset
	}
	var spans []span
	heads := r.command.Heads
	for i := range heads {
		h := &heads[i]
		place := tier.Place{Prefix: fmt.Sprintf("%s%d/", r.command.Prefix, i), Head: h}
		switch {
		case h.IsEmpty():
		case h.Bytes <= sampleBytes/int64(len(heads)):
			spans = append(spans, span{place, h.Start, h.End})
		default:
			steps := model.Offset(max(sampleReads/len(heads), 2) - 1)
			for step := range steps + 1 {
				from := h.Start + (h.End-1-h.Start)*step/steps
				spans = append(spans, span{place, from, from + 1})
			}
		}
	}
	errs := make([]error, len(spans))
	parallel.Each(ReadsMax, len(spans), func(i int) {
		err := r.visit.readSpan(ctx, spans[i].place, spans[i].from, spans[i].to, look)
		// A dry run has not written the manifests that it had to rebuild.
		if !errors.Is(err, tier.ErrDamaged) && !tier.MayBeLoss(err) && !r.command.ValidateOnly {
			errs[i] = err
		}
	})
	return r.visit.failed(cmp.Or(errs...))
}

// readSpan calls look with the batches of a partition from an offset on, at least up to another.
func (v *StoreVisit) readSpan(ctx context.Context, p tier.Place, from, to model.Offset, look func([]byte)) error {
	for from < to {
		var found tier.Found
		err := tier.Wait(ctx, func(wake chan<- struct{}) (err error) {
			found, err = v.store.Read(p, tier.Want{
				From: from, UpTo: p.Head.End, MaxBytes: sampleReadBytes, AtLeastOne: true, Wake: wake,
			})
			return err
		})
		if err != nil || len(found.Records) == 0 {
			return err
		}
		look(found.Records)
		for rest := found.Records; len(rest) > 0; {
			batch, after, h, err := record.Next(rest)
			if err != nil || len(batch) == 0 {
				return err
			}
			from, rest = h.NextOffset(), after
		}
	}
	return nil
}

// Purge begins to delete the objects of a topic that the cluster does not know.
func (v *StoreVisit) Purge(ctx context.Context, prefix string, isDryRun bool) (tier.Topic, error) {
	if !v.isOwn() {
		return tier.Topic{}, refusal.New(refusal.StoreUnavailable, v.location,
			"the controller does not see the cluster's store there", "see `ister admin cluster health`")
	}
	v, err := v.inUse(ctx)
	if err != nil {
		return tier.Topic{}, err
	}
	defer v.Close()
	d, err := v.description(ctx, prefix)
	if refusal.Is(err, refusal.TopicNotFound) {
		// Objects without a description are purged by their prefix alone.
		switch hasObjects, failure := v.store.HasObjects(ctx, prefix); {
		case failure != nil:
			err = v.failed(failure)
		case hasObjects:
			err = nil
		}
	}
	if err == nil {
		err = v.beginPurge(ctx, prefix, isDryRun)
	}
	return tier.Topic{Prefix: prefix, TopicDescription: d}, err
}

func (v *StoreVisit) description(ctx context.Context, prefix string) (*metadata.TopicDescription, error) {
	d, err := Description(ctx, v.store, prefix)
	if err == nil && d == nil {
		err = refusal.New(refusal.TopicNotFound, prefix, "the store "+v.location+" describes no such topic",
			"see `ister admin store list`")
	}
	return d, v.failed(err)
}
