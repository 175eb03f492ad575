package standby

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/registry"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/schema"
)

// A record names its schema by an id from the source's registry. Before the first record with a given id is appended,
// this cluster's registry reserves the id, and imports the schema if the source's registry can be read. The record
// waits while this cluster's registry fails, and while its id stands for another schema here.

const (
	// idsMax bounds the ids that are remembered for one topic. Binary keys can look like any number of ids, so they
	// may fill only half of it.
	idsMax = 2048
	// schemasTimeout bounds one step: reading the source's registry, or changing the one here.
	schemasTimeout = 2 * time.Second
	idsShownMax    = 10
)

// Registry is the schema registry of this cluster.
type Registry interface {
	State(ctx context.Context) (*registry.State, error)
	Change(ctx context.Context, command registry.Command) (registry.Result, error)
}

// UseRegistry must be called once the registry has started, which is after the standbys.
func (s *Standbys) UseRegistry(r Registry) { s.registry.Store(&r) }

// ownRegistry returns this cluster's registry, or nil while there is none.
func (s *Standbys) ownRegistry() Registry {
	if r := s.registry.Load(); r != nil {
		return *r
	}
	return nil
}

// schemaIDs are the ids in the records that a follower has seen.
type schemaIDs struct {
	mu sync.Mutex // guards all fields
	// isValue has an entry for each id. It is false for an id that appeared only in keys, since keys are often binary
	// numbers.
	isValue map[int32]bool
	// highest leaves out unlikely ids, which reserveUnlikely handles.
	highest int32
	// reserved is the next id that the registry is known to have reached.
	reserved int32
	// version rises with each id that needs new work in the registry. tried is the newest version for which a copier
	// has done that work.
	version, tried int
	// found is from the last successful look at the registries, which knew the ids of foundAt.
	found   meanings
	foundAt int
}

// note records the schema ids in whole batches, and returns them.
func (s *schemaIDs) note(batches []byte) []int32 {
	isValue := map[int32]bool{}
	registry.EachMention(batches, func(m schema.Mention) {
		if wasValue, isSeen := isValue[m.ID]; !isSeen || !wasValue && !m.IsKey {
			isValue[m.ID] = !m.IsKey
			s.add(m.ID, !m.IsKey)
		}
	})
	return slices.Sorted(maps.Keys(isValue))
}

func (s *schemaIDs) add(id int32, isValue bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isValue == nil {
		s.isValue = map[int32]bool{}
	}
	isNew := false
	wasValue, isKnown := s.isValue[id]
	hasRoom := len(s.isValue) < idsMax/2 || isValue && len(s.isValue) < idsMax
	if isKnown || hasRoom {
		s.isValue[id], isNew = wasValue || isValue, !isKnown
	}
	if schema.IsLikelyID(id) && (id > s.highest+schema.IDGap/2 || s.highest == 0) {
		s.highest, isNew = id, true
	}
	if isNew {
		s.version++
	}
}

func (s *schemaIDs) versions() (newest, tried int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.version, s.tried
}

func (s *schemaIDs) markTried(version int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tried = max(s.tried, version)
}

// remember keeps the result of a look, unless a look that knew more ids has overtaken it.
func (s *schemaIDs) remember(found meanings, version int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if version >= s.foundAt {
		s.found, s.foundAt = found, version
	}
}

func (s *schemaIDs) meanings() meanings {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.found
}

func (s *schemaIDs) all() map[int32]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[int32]bool{}
	maps.Copy(out, s.isValue)
	return out
}

// reserve makes the registry skip the ids that were seen, and the ids that the source will assign next.
func (s *schemaIDs) reserve(ctx context.Context, own Registry) error {
	s.mu.Lock()
	next := schema.NextIDAfter(s.highest)
	isDone := s.highest == 0 || s.reserved >= next
	s.mu.Unlock()
	if isDone {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, schemasTimeout)
	defer cancel()
	_, err := own.Change(ctx, registry.Reserve(next))
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.reserved = max(s.reserved, next)
	}
	return err
}

// reserveUnlikely is reserve for the high ids that a registry gives after a loss or a restore. It returns the state
// afterwards. Most such ids are binary data, so they count only where this registry could get to them.
func reserveUnlikely(ctx context.Context, own Registry, ids map[int32]bool) (*registry.State, error) {
	here, err := own.State(ctx)
	if err != nil {
		return nil, err
	}
	highest := int32(0)
	for id := range ids {
		if !schema.IsLikelyID(id) && schema.IsWithinReach(id, here.MaxID()) {
			highest = max(highest, id)
		}
	}
	if highest == 0 || schema.NextIDAfter(highest)-1 <= here.MaxID() {
		return here, nil
	}
	if _, err := own.Change(ctx, registry.Reserve(schema.NextIDAfter(highest))); err != nil {
		return nil, err
	}
	return own.State(ctx)
}

// prepareSchemas does the registry's work for batches. After an error they must not be appended.
func (f *follower) prepareSchemas(ctx context.Context, batches []byte) error {
	if f.follows.Cluster == "" {
		return nil
	}
	ids := f.schemaIDs.note(batches)
	if len(ids) == 0 || f.ownRegistry() == nil {
		return nil
	}
	// An id may be known, and its work not be done: the copier that saw it first is still at it, or was stopped.
	if version, tried := f.schemaIDs.versions(); version != tried {
		if err := f.secureSchemas(ctx, time.Now()); err != nil {
			return err
		}
		f.schemaIDs.markTried(version)
		if _, err := f.topic(); err != nil { // It may have been promoted meanwhile.
			return err
		}
	}
	return f.schemaIDs.meanings().admit(batches, ids)
}

// followSchemas repeats secureSchemas until ctx ends. It goes on while the source is lost.
func (f *follower) followSchemas(ctx context.Context) {
	unread := slices.Clone(f.parts)
	for retry := 0; sleep.For(ctx, sleep.Backoff(retry, retryPause, lookInterval)) == nil; retry++ {
		// Earlier leaders have seen schema ids too, and leaders of an older release did nothing about them.
		unread = slices.DeleteFunc(unread, func(p *part) bool {
			return f.follows.Cluster == "" || f.noteLastIDs(ctx, p.led) == nil
		})
		_ = f.secureSchemas(ctx, time.Now().Add(-lookInterval)) // It has recorded what failed.
	}
}

func (f *follower) noteLastIDs(ctx context.Context, l led) error {
	own := f.ownOffsets(ctx, l.id)
	if own.err != nil {
		return own.err
	}
	last, err := f.lastBatch(ctx, &part{led: l, end: own.end})
	f.schemaIDs.note(last)
	return err
}

// secureSchemas makes the ids that were seen mean the same schemas here as they did at the source at the time asOf. If
// it cannot, it records why. After an error, the ids may be neither reserved nor compared.
func (f *follower) secureSchemas(ctx context.Context, asOf time.Time) error {
	version, _ := f.schemaIDs.versions() // before the ids, which are then at least as new
	own, ids := f.ownRegistry(), f.schemaIDs.all()
	t, err := f.topic()
	if own == nil || err != nil || len(ids) == 0 && len(validatedParts(t)) == 0 {
		return err
	}
	if !f.isFound.Load() {
		asOf = time.Time{} // What was read before is all there is.
	}
	err = f.schemaIDs.reserve(ctx, own)
	found := f.copySchemas(ctx, t, ids, asOf)
	if err != nil {
		found.failed = fmt.Errorf("the registry may give the ids in the records to other schemas: %w", err)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if found.failed == nil {
		f.schemaIDs.remember(found, version)
	} else {
		found.problem, found.hasClash = found.failed.Error(), f.schemaIDs.meanings().hasClash
	}
	f.states.note(f.parts[0].id, func(one *state) {
		if version >= f.judgedIDs { // Otherwise a call that knew more ids has overtaken this one.
			f.judgedIDs, one.SchemasProblem, one.HasSchemaClash = version, found.problem, found.hasClash
		}
	})
	return found.failed
}

// validatedParts lists which of "key" and "value" a topic validates against schemas.
func validatedParts(t *metadata.Topic) []string {
	return slices.DeleteFunc([]string{"key", "value"}, func(part string) bool {
		depth, _ := t.Setting(part + validationSuffix)
		return depth == "off"
	})
}

// copySchemas imports the source topic's subjects under the standby's name, and any other version whose id is in ids.
// It may add to ids. It returns what the ids mean afterwards.
func (s *Standbys) copySchemas(ctx context.Context, t *metadata.Topic, ids map[int32]bool, asOf time.Time) meanings {
	own := s.ownRegistry()
	if own == nil || t.Follows.Cluster == "" && len(validatedParts(t)) == 0 {
		return meanings{}
	}
	var theirs *registry.State
	var unread error
	parts := validatedParts(t) // Within one cluster the ids are the same, and only validation needs the name.
	if t.Follows.Cluster != "" {
		theirs, unread = s.registries.of(t.Follows.Cluster).read(ctx, s, asOf)
		if parts = []string{"key", "value"}; theirs == nil && len(ids) == 0 {
			return meanings{}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, schemasTimeout)
	defer cancel()
	here, err := own.State(ctx)
	if t.Follows.Cluster == "" {
		theirs = here
	}
	var kept []clash
	if err == nil && theirs != nil {
		versions := versionsFor(t, parts, ids, theirs)
		kept, err = importVersions(ctx, own, t, here, theirs, versions)
		for _, v := range versions { // A new leader has not seen the ids of earlier records.
			ids[v.ID] = true
		}
	}
	if err == nil {
		here, err = reserveUnlikely(ctx, own, ids)
	}
	if err != nil {
		return meanings{failed: fmt.Errorf("the schemas of the records have not all arrived: %w", err)}
	}
	found := meanings{here: here, from: originOf(t, theirs), unread: unread}
	if theirs != nil {
		found.hasClash = slices.ContainsFunc(versionsFor(t, parts, nil, theirs), func(v registry.Registered) bool {
			return here.Clashes(v.ID, found.from)
		})
	}
	problems := judgeClashes(t, kept, ids, here)
	if problem := judgeIDs(ids, found); problem != "" {
		problems = append(problems, problem)
	}
	found.problem = strings.Join(problems, ". ")
	return found
}

// versionsFor lists the versions of the source that a standby needs, under the subjects that they get.
func versionsFor(t *metadata.Topic, parts []string, ids map[int32]bool, theirs *registry.State) []registry.Registered {
	var out []registry.Registered
	isListed := map[int32]bool{}
	for _, part := range parts {
		versions, _ := theirs.Versions(t.Follows.Topic+"-"+part, true) // A subject that is not found has none.
		for _, v := range versions {
			v.Subject = t.Name.Kafka() + "-" + part
			out, isListed[v.ID] = append(out, v), true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		if !isListed[id] {
			out = append(out, theirs.Users(id)...)
		}
	}
	return out
}

// importVersions imports each version separately, so that a version whose id or number is taken does not block the
// others. It returns the versions that would change one of this cluster's own subjects. Those are not imported, and
// their ids are only reserved.
func importVersions(
	ctx context.Context, own Registry, t *metadata.Topic, here, theirs *registry.State, all []registry.Registered,
) (kept []clash, _ error) {
	for _, v := range all {
		if hasVersion(here, v) {
			continue
		}
		export := registry.Export{Versions: withReferences(nil, v, theirs)}
		if subject := clashingSubject(t, export.Versions, here, theirs); subject != "" {
			if kept = append(kept, clash{subject, v}); v.ID <= here.MaxID() {
				continue
			}
			export = registry.Export{NextID: v.ID + 1}
		}
		_, err := own.Change(ctx, registry.Command{Import: &registry.Import{Export: export}})
		refused, isRefused := errors.AsType[*registry.Error](err)
		if err != nil && (!isRefused || refused.Code == registry.OutcomeUnknown) {
			return nil, err
		}
	}
	return kept, nil
}

// withReferences appends a version, after the versions that it references.
func withReferences(
	out []registry.ExportedVersion, v registry.Registered, in *registry.State,
) []registry.ExportedVersion {
	for _, r := range v.References {
		isListed := slices.ContainsFunc(out, func(e registry.ExportedVersion) bool {
			return e.SubjectVersion == r.SubjectVersion
		})
		if referred, err := in.Get(r.Subject, r.Version, true); err == nil && !isListed {
			out = withReferences(out, referred, in)
		}
	}
	return append(out, registry.ExportedVersion{
		SubjectVersion: v.SubjectVersion, ID: v.ID, GUID: v.GUID, Definition: v.Definition, IsDeleted: v.IsDeleted,
	})
}

// judgeIDs describes the ids that do not mean the same schema here as at the source.
func judgeIDs(ids map[int32]bool, m meanings) string {
	var taken, doubtful, lacking []int32
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		isTheirs := len(m.from.Users(id)) > 0
		switch {
		case !isTheirs && !ids[id]:
		case len(m.here.Users(id)) == 0:
			lacking = append(lacking, id)
		case !m.here.Clashes(id, m.from):
		case isTheirs:
			taken = append(taken, id)
		default:
			doubtful = append(doubtful, id)
		}
	}
	var out []string
	if len(taken) > 0 {
		out = append(out, fmt.Sprintf("the source uses the schema ids %s, which stand for other schemas here, so "+
			"records that name them are not copied. %s", someIDs(taken), takenAdvice(m.here.Users(taken[0])[0].Subject)))
	}
	if len(doubtful) > 0 {
		out = append(out, fmt.Sprintf("the records seem to name the schema ids %s, which only subjects of other topics "+
			"have here", someIDs(doubtful)))
	}
	if len(lacking) > 0 {
		out = append(out, fmt.Sprintf("the records seem to name the schema ids %s, which this cluster's registry lacks "+
			"and gives to no other schema", someIDs(lacking)))
	}
	if len(doubtful)+len(lacking) > 0 {
		out = append(out, "If they have schemas, run ister admin schemas import --from URL, with the URL of their "+
			"registry; that of an Ister is http://HOST:ADMIN-PORT/schema-registry")
		if m.unread != nil {
			out = append(out, fmt.Sprintf("The source's own registry could not be read: %v", m.unread))
		}
	}
	return strings.Join(out, ". ")
}

func someIDs(ids []int32) string {
	words := strings.ReplaceAll(strings.Trim(fmt.Sprint(ids[:min(len(ids), idsShownMax)]), "[]"), " ", ", ")
	if more := len(ids) - idsShownMax; more > 0 {
		return fmt.Sprintf("%s and %d more", words, more)
	}
	return words
}
