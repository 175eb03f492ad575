package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/schema"
)

// saveSchemas must run after the backup has fixed its log end offsets, so that it saves the schema of every record.
func (o Options) saveSchemas(ctx context.Context, m *Manifest) error {
	all, err := o.Admin.Schemas().Export(ctx)
	if err != nil {
		return fmt.Errorf("read the schema registry: %w", err)
	}
	m.keepSchemas(all)
	return nil
}

func (m *Manifest) keepSchemas(all client.SchemaExport) {
	m.lacks.hiddenSubjects = all.Hidden
	if len(m.Only) > 0 {
		m.Schemas = schemasOf(all, m.Topics)
		m.OtherSchemas = versionsBeside(m.Schemas, all.Versions)
	} else if all.NextID > 1 || len(all.Settings) > 0 {
		m.Schemas = &all
	}
}

// schemasOf selects the schemas that the records of some topics may need: the topics' own subjects, the subjects that
// are not named after any topic, and everything that these reference. It returns nil if there are none.
func schemasOf(all client.SchemaExport, topics []Topic) *client.SchemaExport {
	some := all.Only(func(subject string) bool {
		if strings.HasSuffix(subject, "-key") || strings.HasSuffix(subject, "-value") {
			name := subject[:strings.LastIndex(subject, "-")]
			return slices.ContainsFunc(topics, func(t Topic) bool { return t.KafkaName == name })
		}
		return subject != ""
	})
	if len(some.Versions) == 0 {
		return nil
	}
	return &some
}

// versionsBeside returns the versions that are in all but not in some.
func versionsBeside(some *client.SchemaExport, all []client.Schema) []client.Schema {
	has := map[client.SchemaReference]bool{}
	for i := 0; some != nil && i < len(some.Versions); i++ {
		has[client.SchemaReference{Subject: some.Versions[i].Subject, Version: some.Versions[i].Version}] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(v client.Schema) bool {
		return has[client.SchemaReference{Subject: v.Subject, Version: v.Version}]
	})
}

// allSchemas is all that the backup has of the registry.
func (m *Manifest) allSchemas() (all client.SchemaExport) {
	if m.Schemas != nil {
		all = *m.Schemas
	}
	all.Versions = slices.Concat(all.Versions, m.OtherSchemas)
	for _, v := range m.OtherSchemas {
		all.NextID = max(all.NextID, v.ID+1)
	}
	return all
}

// wantedSchemas returns the schemas that the restored records may need, or nil. Subject names are not enough to find
// them, because the records of a dead-letter topic or a standby were written for another topic. So it also takes the
// ids that the records name.
func (r *restore) wantedSchemas(ctx context.Context, ids map[int32]bool) *client.SchemaExport {
	if len(r.what.Topics) == 0 && len(r.manifest.Only) == 0 {
		return r.manifest.Schemas
	}
	all := r.manifest.allSchemas()
	byName := schemasOf(all, topicsOf(r.targets))
	others := versionsBeside(byName, all.Versions)
	if len(others) == 0 {
		return byName
	}
	if lacking, err := r.Admin.Schemas().Import(ctx, client.SchemaExport{Versions: all.Versions}, true); err == nil &&
		lacking == 0 {
		return byName
	}
	isWanted := map[string]bool{}
	for i := 0; byName != nil && i < len(byName.Versions); i++ {
		isWanted[byName.Versions[i].Subject] = true
		delete(ids, byName.Versions[i].ID)
	}
	if others = slices.DeleteFunc(others, func(v client.Schema) bool { return !ids[v.ID] }); len(others) == 0 {
		return byName
	}
	for _, v := range others {
		isWanted[v.Subject] = true
	}
	return new(all.Only(func(subject string) bool { return isWanted[subject] }))
}

// savedAs is the topic of the backup that t restores, maybe under another name.
func (m *Manifest) savedAs(t Topic) Topic {
	return m.Topics[slices.IndexFunc(m.Topics, func(saved Topic) bool { return saved.ID == t.ID })]
}

// nameSubjects copies the subjects of a topic that is restored under another name to that new name. Without them, the
// topic's schema validation would refuse records that the original topic accepted. A subject that already has other
// versions is left alone.
func (r *restore) nameSubjects(ctx context.Context) error {
	if r.what.As == "" || r.what.WithoutSchemas || len(r.pending()) == 0 {
		return nil
	}
	t := r.pending()[0]
	saved := r.manifest.savedAs(t.Topic)
	for _, part := range []string{"key", "value"} {
		from, to := saved.KafkaName+"-"+part, t.KafkaName+"-"+part
		if cmp.Or(t.Config[part+".schema.validation"], "off") == "off" {
			continue
		}
		var renamed client.SchemaExport
		for _, v := range r.manifest.allSchemas().Versions {
			if v.Subject == from {
				v.Subject = to
				renamed.Versions = append(renamed.Versions, v)
			}
		}
		added, err := r.Admin.Schemas().Import(ctx, renamed, false)
		if err != nil && !client.IsReason(err, client.ReasonSchemaConflict) {
			return fmt.Errorf("give subject %s the versions of %s: %w", to, from, err)
		}
		r.schemas += added
	}
	return nil
}

// beginSchemas runs before all other changes, and finish before the first record is written. So no record is read while
// its schema id means another schema.
//
// Looking for the ids reads all records, which takes long. If the cluster has schemas, that comes first, since a clash
// has to be refused before anything is changed. Without schemas nothing can clash, and it waits until the topics are
// closed, so that applications which start meanwhile cannot create them and write to them.
func (r *restore) beginSchemas(ctx context.Context) (finish func(context.Context) error, _ error) {
	here, err := r.Admin.Schemas().Export(ctx)
	if isEmpty := err == nil && len(here.Versions) == 0; isEmpty && !r.what.DryRun {
		return r.restoreSchemas, r.importSchemas(ctx, &idSurvey{})
	}
	return func(context.Context) error { return nil }, r.restoreSchemas(ctx)
}

func (r *restore) restoreSchemas(ctx context.Context) error {
	survey, err := r.surveyIDs(ctx)
	if err != nil {
		return err
	}
	return r.importSchemas(ctx, survey)
}

// importSchemas brings back the schemas that the topics and the ids of a survey need, and reserves the other ids.
func (r *restore) importSchemas(ctx context.Context, survey *idSurvey) error {
	var wanted *client.SchemaExport
	if !r.what.WithoutSchemas {
		if err := r.judgeClash(ctx, survey.clash); err != nil {
			return err
		}
		wanted = r.wantedSchemas(ctx, survey.named)
	}
	if wanted == nil {
		return r.reserveIDs(ctx, survey)
	}
	export := *wanted
	export.NextID = schema.NextIDAfter(max(export.NextID, survey.highest))
	added, err := r.Admin.Schemas().Import(ctx, export, r.what.DryRun)
	r.schemas += added
	refused := client.AsRefusal(err)
	if refused == nil || refused.Kind == adminv1.Refusal_UNAVAILABLE {
		return err
	}
	refused.Message = "the schemas of the backup cannot come back: " + refused.Message
	if refused.Reason == client.ReasonSchemaConflict {
		refused.Advice = "the cluster has other schemas under these numbers: stop the applications that registered them " +
			"and delete those subjects permanently"
	}
	refused.Advice = strings.TrimPrefix(refused.Advice+", or restore with --without-schemas", ", or ")
	return refused
}

// judgeClash returns a clash of ids, unless the backup is of this cluster. A restore then changes no meaning.
func (r *restore) judgeClash(ctx context.Context, clash error) error {
	if clash == nil {
		return nil
	}
	status, err := r.Admin.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
	if err != nil || status.GetClusterId() == r.manifest.Cluster {
		return err
	}
	return clash
}

// reserveIDs makes the registry skip the ids of records that come back without schemas.
func (r *restore) reserveIDs(ctx context.Context, survey *idSurvey) error {
	next := schema.NextIDAfter(survey.highest)
	if survey.highest == 0 || survey.hereNext >= next {
		return nil
	}
	_, err := r.Admin.Schemas().Import(ctx, client.SchemaExport{NextID: next}, r.what.DryRun)
	if err != nil && !r.what.WithoutSchemas { // That flag is the way past a registry that fails or is not allowed.
		return fmt.Errorf("reserve the schema ids in the records, or restore with --without-schemas: %w", err)
	}
	return nil
}

// salvageSchemas reads the registry from the best replica of its topic, since that topic may have no leader without a
// quorum.
func (m *Manifest) salvageSchemas(ctx context.Context, topics []*adminv1.Topic, best map[replicaKey]heldBy) error {
	i := slices.IndexFunc(topics, func(t *adminv1.Topic) bool { return t.GetKafkaName() == schemasTopic })
	if i < 0 {
		return nil
	}
	replica, exists := best[replicaKey{topics[i].GetTopicId(), 0}]
	if !exists {
		return nil // takeHoldings has noted it.
	}
	last, err := lastRecords(ctx, topics[i], replica)
	var all client.SchemaExport
	if err == nil {
		all, err = exportOf(last)
	}
	if err != nil {
		m.lacks.lost = append(m.lacks.lost, fmt.Sprintf("the schemas, which could not be read (%v)", err))
		return ctx.Err()
	}
	m.keepSchemas(all)
	return nil
}

// lastRecords returns the last value of each key in a replica.
func lastRecords(ctx context.Context, t *adminv1.Topic, replica heldBy) (map[string][]byte, error) {
	last := map[string][]byte{}
	for at := replica.GetLogStart(); at < replica.GetLogEnd(); {
		got, err := replica.broker.read(ctx, t.GetName(), t.GetTopicId(), 0, at)
		if err != nil {
			return nil, err
		}
		read, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: at},
			&kmsg.FetchResponseTopicPartition{RecordBatches: got.GetBatches()}, kgo.DefaultDecompressor(), nil)
		if read.Err != nil || next == at || got.GetLogStart() > at {
			return nil, cmp.Or(read.Err, fmt.Errorf("the replica has no record at offset %d", at))
		}
		for _, r := range read.Records {
			last[string(r.Key)] = r.Value
		}
		at = next
	}
	return last, nil
}

// exportOf reads the records of a registry, which docs/formats/schemas.md describes.
func exportOf(last map[string][]byte) (all client.SchemaExport, err error) {
	for _, key := range slices.Sorted(maps.Keys(last)) {
		kind, rest, _ := strings.Cut(key, "/")
		switch value := last[key]; {
		case string(value) == "null":
		case kind == "next-id":
			err = json.Unmarshal(value, &all.NextID)
		case kind == "settings":
			settings := client.SubjectSettings{Subject: rest}
			err = json.Unmarshal(value, &settings)
			all.Settings = append(all.Settings, settings)
		case kind == "version":
			var v client.Schema
			number, subject, _ := strings.Cut(rest, "/")
			version, notNumber := strconv.ParseInt(number, 10, 32)
			if err = errors.Join(notNumber, json.Unmarshal(value, &v)); err == nil {
				err = json.Unmarshal(last[fmt.Sprint("schema/", v.ID)], &v)
			}
			v.Subject, v.Version = subject, int32(version)
			all.Versions = append(all.Versions, v)
		}
		if err != nil {
			return all, fmt.Errorf("record %q: %w", key, err)
		}
	}
	return all, nil
}
