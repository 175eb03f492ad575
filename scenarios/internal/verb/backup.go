package verb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type wipeInputs struct {
	Broker string `json:"broker" doc:"name of a broker that does not run; default: all of them"`
}

type wipeOutputs struct {
	Brokers []string `json:"brokers" doc:"names of the brokers whose data is gone"`
	Count   int64    `json:"count" doc:"how many"`
}

type backupOutputs struct {
	Backup     string  `json:"backup" doc:"its id"`
	Topics     int64   `json:"topics" doc:"topics in it"`
	Groups     int64   `json:"groups" doc:"consumer groups in it"`
	Copied     int64   `json:"bytes_copied" doc:"bytes that were copied"`
	Reused     int64   `json:"bytes_reused" doc:"bytes that an earlier backup had copied"`
	Consistent bool    `json:"consistent" doc:"each transaction is in it as a whole or not at all"`
	MomentNS   int64   `json:"moment_ns" doc:"time of the history before which every acknowledged record is in it"`
	Acked      int64   `json:"acked" doc:"records of all loads that were acknowledged while it was made"`
	Faults     int64   `json:"faults" doc:"partitions that are damaged or incomplete when it is read back"`
	Fault      string  `json:"fault" doc:"what is wrong with the first of them"`
	TookMS     float64 `json:"took_ms" doc:"until it was written, not counting the verification"`
}

type restoreInputs struct {
	Topic string `json:"applications_on" doc:"topic that two producers and a member of the group use during the restore"`
	Group string `json:"group" doc:"consumer group with committed offsets in that topic"`
}

type restoreOutputs struct {
	Topics int64   `json:"topics" doc:"topics that came back"`
	Groups int64   `json:"groups" doc:"consumer groups whose offsets were restored"`
	Bytes  int64   `json:"bytes" doc:"bytes of records"`
	TookMS float64 `json:"took_ms" doc:"until all was there"`

	Written   int64 `json:"written" doc:"records that the applications sent during the restore, and were acknowledged"`
	Displaced int64 `json:"displaced" doc:"those of them that took the offset of a record in the backup"`
	Read      int64 `json:"read" doc:"records that the member was given"`
	Misread   int64 `json:"misread" doc:"times that it got a record other than the next after its offset"`
}

type positionInputs struct {
	Group  string   `json:"group" required:"true" doc:"consumer group without members"`
	Topics []string `json:"topics" required:"true" doc:"topics"`
	Commit bool     `json:"commit" doc:"first commit an offset in the middle of each partition"`
}

type positionOutputs struct {
	Partitions int64 `json:"partitions" doc:"partitions in which the group has a committed offset"`
	Sum        int64 `json:"sum" doc:"sum of the committed offsets"`
}

func init() {
	define(meta{
		name: "broker.wipe", main: "broker", needs: []setups.Ability{setups.AbilityWipe}, risk: spec.Destructive,
		doc:     "Delete the data of a stopped broker, as if its disk were lost.",
		command: "rm -r <data directory of {broker}>", note: "brokers {count}",
	}, wipe, nil)
	define(meta{
		name: "backup.create", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.Additive, disturbs: true,
		doc: "Back up all topics and groups into the run's directory, and verify the backup. A later one copies " +
			"only what is new.",
		command: "ister admin backup create <run>/backups; ister admin backup verify <run>/backups", note: "backup {backup}, {bytes_copied} bytes copied",
		done: outcomes{isZero("faults", "fault"), isTrue("consistent", "")},
	}, createBackup, nil)
	define(meta{
		name: "backup.restore", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.Additive,
		doc:     "Restore the topics and groups of the run's last backup.",
		command: "ister admin backup restore <run>/backups", note: "topics {topics}, groups {groups}, {took_ms} ms",
		done: areZero("", "displaced", "misread"),
	}, restoreBackup, nil)
	define(meta{
		name: "groups.position", risk: spec.Additive,
		doc:     "Report the committed offsets of a consumer group that has no members.",
		command: "ister admin groups describe {group}", note: "partitions {partitions}",
	}, groupPosition, nil)
}

func wipe(ctx context.Context, env *ProcessEnv, in wipeInputs) (wipeOutputs, error) {
	wiper, ok := setups.As[setups.Wiper](env.Cluster)
	if !ok {
		return wipeOutputs{}, &EnvironmentError{errors.New("this setup cannot delete the data of a broker")}
	}
	out := wipeOutputs{Brokers: []string{}}
	for _, b := range env.Cluster.Brokers() {
		if in.Broker != "" && !slices.Contains(splitBrokers(in.Broker), b.Name) {
			continue
		}
		if err := env.inTurn(ctx, func() error { return wiper.Wipe(ctx, b.Name) }); err != nil {
			return out, err
		}
		env.noteWiped(b.Name)
		out.Brokers, out.Count = append(out.Brokers, b.Name), out.Count+1
	}
	if out.Count == 0 {
		return out, fmt.Errorf("no broker is called %s", in.Broker)
	}
	env.forgetNodes()
	return out, nil
}

// withBackups calls do with what backups need, and a store in the run's directory.
func withBackups(env *ClusterEnv, do func(backup.Options) error) error {
	store, err := backup.Open(filepath.Join(env.Dir, "backups"))
	if err != nil {
		return err
	}
	admin, err := env.Admin()
	if err != nil {
		return err
	}
	client, err := env.kafka("")
	if err != nil {
		return err
	}
	defer client.Close()
	return do(backup.Options{Admin: admin, Kafka: client, Store: store})
}

func createBackup(ctx context.Context, env *ClusterEnv, _ none) (out backupOutputs, err error) {
	err = withBackups(env, func(with backup.Options) error {
		began, start := env.Recorder.Now(), time.Now()
		made, err := backup.Create(ctx, with, nil)
		if err != nil {
			return err
		}
		m, ended := made.Manifest, env.Recorder.Now()
		out = backupOutputs{
			Backup: m.ID, Topics: int64(len(m.Topics)), Groups: int64(len(m.Groups)),
			Copied: made.BytesCopied, Reused: made.BytesReused, Consistent: m.Consistent, TookMS: since(start),
			MomentNS: began + int64(made.Moment.Sub(start)),
		}
		for _, s := range env.Recorder.Snapshot().Sends {
			if s.Outcome == history.OK && began <= s.Return && s.Return <= ended {
				out.Acked++
			}
		}
		checked, err := backup.Verify(ctx, with, m)
		if out.Faults = int64(len(checked.Faults)); out.Faults > 0 {
			out.Fault = checked.Faults[0]
		}
		if err != nil || !m.Consistent { // The output consistent fails the step, unless the file expects that.
			return err
		}
		return made.Refusal()
	})
	return out, err
}

func restoreBackup(ctx context.Context, env *ClusterEnv, in restoreInputs) (out restoreOutputs, err error) {
	err = withBackups(env, func(with backup.Options) error {
		start := time.Now()
		m, err := backup.LoadToRestore(ctx, with.Store, "latest")
		if err != nil {
			return err
		}
		var apps *applications
		if in.Topic != "" {
			if apps, err = startApplications(ctx, env, m, in.Topic, in.Group); err != nil {
				return err
			}
			defer apps.close()
			with.Store = awaitedStore{with.Store, apps.joined}
		}
		with.Progress = func(p backup.Progress) { out.Bytes = p.Bytes }
		restored, err := backup.Restore(ctx, with, m, backup.What{})
		out.Topics, out.Groups, out.TookMS = int64(len(restored.Topics)), int64(restored.Groups), since(start)
		if err != nil || apps == nil {
			return cmp.Or(err, restored.Result().Err())
		}
		counts, err := apps.judge(ctx)
		out.Written, out.Displaced, out.Read, out.Misread = counts.written, counts.displaced, counts.read, counts.misread
		return cmp.Or(err, restored.Result().Err())
	})
	return out, err
}

func groupPosition(ctx context.Context, env *TrafficEnv, in positionInputs) (out positionOutputs, err error) {
	admin, err := env.kafkaAdmin()
	if err != nil {
		return out, err
	}
	defer admin.Close()
	if in.Commit {
		ends, err := admin.ListEndOffsets(ctx, in.Topics...)
		if err = errors.Join(err, ends.Error()); err != nil {
			return out, fmt.Errorf("look up the ends of the logs: %w", err)
		}
		var middle kadm.Offsets
		offsets := map[history.Slot]int64{}
		ends.Each(func(o kadm.ListedOffset) {
			middle.AddOffset(o.Topic, o.Partition, o.Offset/2, -1)
			offsets[history.Slot{Topic: o.Topic, Partition: o.Partition}] = o.Offset / 2
		})
		own := beginReset(ctx, env, func(id string) bool { return id == in.Group })
		if err := admin.CommitAllOffsets(ctx, in.Group, middle); err != nil {
			return out, fmt.Errorf("commit for group %s: %w", in.Group, err)
		}
		for _, g := range own {
			g.NoteReset(offsets)
		}
	}
	at, err := admin.FetchOffsets(ctx, in.Group)
	if err = errors.Join(err, at.Error()); err != nil {
		return out, fmt.Errorf("look up group %s: %w", in.Group, err)
	}
	for _, o := range at.Sorted() {
		if o.At >= 0 && slices.Contains(in.Topics, o.Topic) {
			out.Partitions, out.Sum = out.Partitions+1, out.Sum+o.At
		}
	}
	return out, nil
}
