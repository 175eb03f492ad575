package backup

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// Pruned is what Prune removed.
type Pruned struct {
	Backups []string `json:"backups"`
	Chunks  int      `json:"chunks"`
	Bytes   int64    `json:"bytes"`
	// Postponed reports that unused chunks were left for the next pruning, since a backup was being made or read.
	Postponed bool `json:"postponed,omitempty"`
}

// Prune removes all but the newest backups of each series, and the chunks that no remaining backup needs. A series is
// the backups of one cluster and one schedule with one choice of topics. So the backups of a new, empty cluster never
// displace the backups of the lost cluster that it replaces, and backups of one topic never displace full backups.
//
// A backup also stays as long as every newer one of its series lacks a kind of thing that it has. So the newest
// complete backup stays, and so does the best one of a series that never had a complete backup.
//
// Prune may run concurrently with Create, Restore, Verify and itself, in any process. A backup that is being read
// stays, and so does every object that this package did not write. Prune fails while it may not read a JSON file beside
// the manifests, since that may be a copy of one.
func Prune(ctx context.Context, store Store, keep int) (Pruned, error) {
	p := &pruning{
		store:       store,
		isSpared:    func(*Manifest) bool { return false },
		isRestoring: func(context.Context, string) (bool, error) { return false, nil },
	}
	return p.run(ctx, keep)
}

// PruneSeries is Prune for the backups that Create makes with the same arguments, so that schedules which share a store
// leave each other's backups alone. A backup also stays while a restore from it into this cluster is unfinished.
func PruneSeries(ctx context.Context, o Options, topics []string, keep int) (Pruned, error) {
	status, err := o.Admin.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
	if err != nil {
		return Pruned{}, err
	}
	listed, err := o.Admin.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{})
	if err != nil {
		return Pruned{}, err
	}
	own := &Manifest{Cluster: status.GetClusterId(), Only: slices.Clone(topics), Schedule: o.Schedule}
	for _, t := range listed.GetTopics() {
		for i, name := range topics {
			if name == t.GetKafkaName() {
				own.Only[i] = t.GetName()
			}
		}
	}
	slices.Sort(own.Only)
	own.Only = slices.Compact(own.Only)
	p := &pruning{
		store:       o.Store,
		isSpared:    func(m *Manifest) bool { return m.series() != own.series() },
		isRestoring: o.isRestoring,
	}
	return p.run(ctx, keep)
}

// isRestoring reports whether the cluster has a topic whose restore from a backup is unfinished.
func (o Options) isRestoring(ctx context.Context, id string) (bool, error) {
	listed, err := o.Admin.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{})
	needsBackup := func(t *adminv1.Topic) bool {
		origin, _, _ := strings.Cut(t.GetConfig()[settingBackup], " ")
		return origin == id
	}
	return slices.ContainsFunc(listed.GetTopics(), needsBackup), err
}

// series returns a key that is the same for backups that replace each other.
func (m *Manifest) series() string {
	return m.Cluster + " " + strconv.Quote(m.Schedule) + " " + strings.Join(m.Only, " ")
}

// addChunks adds the names of the objects that hold the backup's records.
func (m *Manifest) addChunks(to map[string]bool) {
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			for _, name := range p.Chunks {
				to[place(t.ID, int32(i))+name] = true
			}
		}
	}
}

// pruning is one run of Prune.
type pruning struct {
	store Store
	// isSpared reports a backup that this run may not remove, however old it is.
	isSpared func(*Manifest) bool
	// isRestoring reports a backup whose restore is unfinished, whether it runs or not.
	isRestoring func(ctx context.Context, id string) (bool, error)

	// seen has the file names of the manifests that were read. needed has the chunks of the backups that stay.
	seen   map[string]bool
	needed map[string]bool
	// staying has the ids of the backups whose chunks are in needed.
	staying map[string]bool
	out     Pruned
}

func (p *pruning) run(ctx context.Context, keep int) (Pruned, error) {
	if keep < 1 {
		return Pruned{}, invalid("backups to keep", strconv.Itoa(keep), "1 or more")
	}
	p.seen, p.needed, p.staying = map[string]bool{}, map[string]bool{}, map[string]bool{}
	p.out.Backups = []string{}
	found, err := listCatalog(ctx, p.store)
	if err != nil {
		return p.out, err
	}
	old, err := p.choose(ctx, found, keep)
	if err != nil {
		return p.out, err
	}
	for _, id := range old {
		if err := p.remove(ctx, id); err != nil {
			return p.out, err
		}
	}
	for _, e := range found.leases {
		if time.Now().After(e.expires) {
			if err := p.store.Delete(ctx, e.name()); err != nil {
				return p.out, err
			}
		}
	}
	if len(p.staying) == 0 {
		// The chunks belong to a first backup that was interrupted, or the listing does not show their manifests.
		return p.out, nil
	}
	err = p.sweep(ctx)
	return p.out, err
}

// choose returns the backups that newer ones replace, oldest first, and records the chunks that the other backups need.
func (p *pruning) choose(ctx context.Context, found catalog, keep int) ([]string, error) {
	var old []string
	newer := map[string][]extent{} // of the backups that stay, by series
	for i, id := range slices.Backward(found.ids) {
		p.seen[id] = true
		m, err := load(ctx, p.store, id)
		switch {
		case errors.Is(err, ErrNotFound): // Another schedule was faster.
		case client.IsReason(err, ReasonDamaged) && i < len(found.ids)-keep:
			// Nothing can be restored from this manifest. It is deleted only if its text still shows that this package
			// wrote it.
			whole, err := p.store.Get(ctx, manifests+id+suffix, nil)
			if err == nil && bytes.Contains(whole, []byte(strconv.Quote(formatName))) {
				old = append(old, id)
			}
		case err != nil:
			return nil, err // What it needs is not known, so nothing may go.
		case m.ID != id: // Somebody copied it, in order to keep it.
			p.stays(m)
		case len(newer[m.series()]) < keep || p.isSpared(m) || !m.extent().isReplacedBy(newer[m.series()]):
			newer[m.series()] = append(newer[m.series()], m.extent())
			p.stays(m)
		default:
			old = append(old, id)
		}
	}
	slices.Reverse(old)
	return old, p.readNew(ctx, found)
}

// remove deletes the manifest of an old backup, unless the backup is in use.
//
// A reader writes its lease and then lists, and so does this function. So either the listing here shows the reader's
// lease, or the reader sees this lease, waits for its end, and then finds out whether the manifest is still there.
func (p *pruning) remove(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, sweepLimit)
	defer cancel()
	l := newLease(p.store, leaseSweep, id)
	defer l.release(ctx)
	if err := l.renew(ctx); err != nil {
		return err
	}
	isUsed, err := p.isUsed(ctx, id)
	if err != nil {
		return err
	}
	if isUsed {
		// Nothing can be restored from a damaged manifest, so that goes all the same.
		if err := p.read(ctx, id); !client.IsReason(err, ReasonDamaged) {
			return err
		}
	}
	if err := context.Cause(ctx); err != nil {
		return err // This process stalled, and a reader may have stopped waiting for it.
	}
	if err := p.store.Delete(ctx, manifests+id+suffix); err != nil {
		l.abandon() // The request may still take effect, so readers have to go on waiting.
		return err
	}
	p.out.Backups = append(p.out.Backups, id)
	return nil
}

// isUsed reports whether a backup is being read, or has a restore that was interrupted.
func (p *pruning) isUsed(ctx context.Context, id string) (bool, error) {
	found, err := listCatalog(ctx, p.store)
	if err != nil {
		return false, err
	}
	if len(found.liveOn(leaseRead, id)) > 0 {
		return true, nil
	}
	// The order matters. A restore creates its topics before it releases its lease. So if the listing lacks the lease of
	// a restore that has failed, the cluster has its topics by now.
	return p.isRestoring(ctx, id)
}

func (p *pruning) stays(m *Manifest) {
	p.staying[m.ID] = true
	m.addChunks(p.needed)
}

// read records the chunks of a backup that stays, unless somebody has deleted it.
func (p *pruning) read(ctx context.Context, id string) error {
	m, err := load(ctx, p.store, id)
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	p.stays(m)
	return nil
}

// readNew records the chunks of the manifests that have not been read yet. All those backups stay.
func (p *pruning) readNew(ctx context.Context, found catalog) error {
	unread := slices.DeleteFunc(slices.Clone(found.ids), func(id string) bool { return p.seen[id] })
	// The other files are read each time, because a person may have written to them since.
	for _, other := range found.others {
		isCopy, err := isManifest(ctx, p.store, other)
		if client.IsReason(err, ReasonStoreDenied) {
			return mayBeManifest(manifests+other.Name+suffix, err)
		}
		if err != nil {
			return err
		}
		if isCopy {
			unread = append(unread, other.Name)
		}
	}
	for _, id := range unread {
		if err := p.read(ctx, id); err != nil {
			return err
		}
		p.seen[id] = true
	}
	return nil
}

// chunkObject matches the name of a chunk in the folder of a partition, and no folder of another depth or form.
var chunkObject = regexp.MustCompile(`^` + chunks + `[0-9a-f]{32}/\d+/\d{20}-\d{20}--?\d+-[0-9a-f]{32}(\.momentary)?$`)

// sweep deletes the chunks that no manifest names.
func (p *pruning) sweep(ctx context.Context) error {
	objects, err := p.store.List(ctx, chunks)
	if err != nil {
		return err
	}
	unused := map[string]int64{}
	for _, o := range objects {
		if chunkObject.MatchString(o.Name) && !p.needed[o.Name] {
			unused[o.Name] = o.Bytes
		}
	}
	for len(unused) > 0 && !p.out.Postponed {
		if err := p.sweepRound(ctx, unused); err != nil {
			return err
		}
	}
	if s, ok := p.store.(tidier); ok {
		return s.tidy(ctx)
	}
	return nil
}

// sweepRound deletes some of the unused chunks under one lease, and removes them from the map.
func (p *pruning) sweepRound(ctx context.Context, unused map[string]int64) error {
	names := slices.Sorted(maps.Keys(unused))
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, sweepLimit)
	defer cancel()
	l := newLease(p.store, leaseSweep, "")
	defer l.release(ctx)
	if err := l.renew(ctx); err != nil {
		return err
	}
	// A listing is not atomic, so two are needed. A backup saves its manifest before it releases its lease. So if the
	// first listing lacks a backup's lease, the second listing has its manifest.
	for range 2 {
		found, err := listCatalog(ctx, p.store)
		if err == nil {
			err = p.readNew(ctx, found)
		}
		if err != nil {
			return err
		}
		isUnknown := func(e leaseEntry) bool { return !p.staying[e.backup] }
		if len(found.live(leaseBackup)) > 0 || slices.ContainsFunc(found.live(leaseRead), isUnknown) {
			p.out.Postponed = true
			return nil
		}
	}
	for _, name := range names {
		if !p.needed[name] {
			if err := context.Cause(ctx); err != nil {
				return err // This process stalled, and a backup may have stopped waiting for it.
			}
			if err := p.store.Delete(ctx, name); err != nil {
				return err
			}
			p.out.Chunks, p.out.Bytes = p.out.Chunks+1, p.out.Bytes+unused[name]
		}
		delete(unused, name)
		if time.Since(began) >= sweepFor {
			break
		}
	}
	return nil
}
