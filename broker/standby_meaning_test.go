package broker

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
)

func (c *testCluster) produceAll(records ...*kgo.Record) {
	c.t.Helper()
	producer := c.eagerClient()
	for _, r := range records {
		c.mustNot(producer.ProduceSync(c.context(), r).FirstErr())
	}
}

// expectSameSchemas compares what ids stand for in two clusters.
func (c *testCluster) expectSameSchemas(source *testCluster, ids ...int32) {
	c.t.Helper()
	for _, id := range ids {
		want, err := source.admin.Schemas().ByID(c.context(), id)
		c.mustNot(err)
		if got, err := c.admin.Schemas().ByID(c.context(), id); err != nil || got.Text != want.Text {
			c.t.Errorf("id %d is %s, at the source %s: %v", id, got.Text, want.Text, err)
		}
	}
}

// A record names a schema by its own subject, with a reference, by the subject of another topic, in its key, or in a
// header. Each kind of copy gets another name than its source, and each of these schema ids must mean the same schema
// in the copy.
func TestCopiedRecordsKeepTheirSchemas(t *testing.T) {
	t.Parallel()
	source := newTestCluster(t, 1)
	source.register("inner-value", numbered(1))
	own := source.register("orders-value", client.Schema{
		Text: `["null","R"]`, References: []client.SchemaReference{{Name: "R", Subject: "inner-value", Version: 1}},
	})
	foreign, inKey := source.register("other-value", numbered(2)), source.register("other-key", numbered(3))
	inHeader, unused := source.register("third-value", numbered(4)), source.register("unused-value", numbered(5))
	source.createTopic("orders")
	source.produceAll(
		&kgo.Record{Topic: "orders", Value: withID(own)},
		&kgo.Record{Topic: "orders", Key: withID(inKey), Value: append(withID(foreign), make([]byte, 500)...)},
		&kgo.Record{
			Topic: "orders", Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: withID(inHeader)[:5]}},
		},
	)
	validation := &adminv1.AlterTopicRequest{Name: "orders", Config: map[string]string{"value.schema.validation": "id"}}
	source.mustNot(ignoreResult(source.admin.Topics.AlterTopic(source.context(), validation)))
	restore := func(topics ...string) func(*testCluster) {
		return func(c *testCluster) {
			store, _ := newStore(t)
			made, err := backup.Create(c.context(), source.backupOptions(store), topics)
			c.mustNot(err)
			what := backup.What{Topics: []string{"orders"}, As: "/default/copy"}
			c.mustNot(ignoreResult(backup.Restore(c.context(), c.backupOptions(store), made.Manifest, what)))
		}
	}
	promote := func(c *testCluster) {
		s := standbyPair{c.t, source, c}
		s.follow(nil)
		s.shows("3+0")
		c.mustNot(s.promote(&adminv1.PromoteTopicRequest{Force: true}))
	}
	check := func(c *testCluster) {
		c.expectSameSchemas(source, own, foreign, inKey, inHeader)
		if id := c.register("new-value", numbered(6)); id <= unused {
			c.t.Errorf("id %d was given to another schema", id)
		}
		c.produceAll(&kgo.Record{Topic: "copy", Value: withID(own)})
		if c.eagerClient().ProduceSync(c.context(), &kgo.Record{Topic: "copy", Value: []byte("x")}).FirstErr() == nil {
			c.t.Error("the copy takes a record that its source refuses")
		}
	}
	for name, copyTo := range map[string]func(*testCluster){
		"a standby": promote, "from a full backup": restore(), "from a backup of one topic": restore("orders"),
	} {
		t.Run(name, func(t *testing.T) {
			c := newTestCluster(t, 1)
			copyTo(c)
			check(c)
		})
	}
	promote(source)
	check(source)
}

func TestAStandbyNamesTheSchemaIDsThatDoNotKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	s := standbyPair{t, newTestCluster(t, 1), newTestCluster(t, 1)}
	const ofAnotherRegistry = 77
	id := s.source.register("orders-value", numbered(1))
	s.standby.register("weather-value", numbered(2))
	s.source.createTopic("orders", string(withID(id)), string(withID(ofAnotherRegistry)))
	s.follow(nil)
	problem := func() string {
		r, err := s.standby.admin.Topics.GetStandby(s.standby.context(), &adminv1.GetStandbyRequest{Name: "copy"})
		s.must(r, err)
		return r.GetStandby().GetSchemasProblem()
	}
	// The standby says that a registry is slow, until it has tried again.
	var told string
	eventually(t, "both registries have answered in time", func() bool {
		told = problem()
		return told != "" && !slices.ContainsFunc([]string{"may give the ids", "have not all arrived", "could not be read"},
			func(late string) bool { return strings.Contains(told, late) })
	})
	for _, want := range []string{"ids 1, which stand for other schemas", "delete weather-value", "ids 77,", "import"} {
		if !strings.Contains(told, want) {
			t.Errorf("got %q, expected %q in it", told, want)
		}
	}
	s.shows("0+2")
	if given := s.standby.register("new-value", numbered(3)); given <= ofAnotherRegistry {
		t.Errorf("id %d was given", given)
	}

	for _, isPermanent := range []bool{false, true} {
		s.must(s.standby.admin.Schemas().Delete(s.standby.context(), "weather-value", 0, isPermanent))
	}
	theirs := numbered(4)
	theirs.Subject, theirs.Version, theirs.ID = "R", 1, ofAnotherRegistry
	export := client.SchemaExport{Versions: []client.Schema{theirs}}
	s.must(s.standby.admin.Schemas().Import(s.standby.context(), export, false))
	eventually(t, "doing as advised ends the problem", func() bool { return problem() == "" })
	s.standby.expectSameSchemas(s.source, id)
	s.shows("2+0")
}

func TestAGroupThatHasMovedToTheStandbyStaysWhereItIs(t *testing.T) {
	t.Parallel()
	s := standbyPair{t, newTestCluster(t, 1), newTestCluster(t, 1)}
	s.create(1, nil)
	s.write(100)
	s.commit("moved", "", 40)
	s.commit("reset", "", 40)
	s.follow(nil)
	eventually(t, "the positions arrive", func() bool { return s.positions("moved")+s.positions("reset") == "4040" })
	s.standby.setPosition("moved", "copy", 100, "")
	s.standby.restartAfter(func(string) { s.commit("reset", "", 10) })
	eventually(t, "the standby is promoted", func() bool {
		return s.promote(&adminv1.PromoteTopicRequest{Force: true}) == nil
	})
	if moved, reset := s.positions("moved"), s.positions("reset"); moved != "100" || reset != "10" {
		t.Errorf("the group that has moved is at %s, and the one that was reset at the source at %s", moved, reset)
	}
}

func (c *testCluster) setShareStart(group, topic string, offset int64) {
	c.t.Helper()
	var start kadm.Offsets
	start.AddOffset(topic, 0, offset, -1)
	altered, err := c.kadm().AlterShareGroupOffsets(c.context(), group, start)
	c.mustNot(errors.Join(err, altered.Error()))
}

func TestShareGroupsGoOnInAPromotedStandbyAndNeverBack(t *testing.T) {
	t.Parallel()
	source := newTestCluster(t, 1)
	standbyPair{t, source, source}.create(1, nil)
	standbyPair{t, source, source}.write(100)
	for _, group := range []string{"stays", "moved", "behind"} {
		source.setShareStart(group, "orders", 40)
	}
	for _, c := range []*testCluster{newTestCluster(t, 1), source} {
		s := standbyPair{t, source, c}
		s.follow(nil)
		s.shows("100+0")
		c.setShareStart("moved", "copy", 90)
		c.setShareStart("behind", "copy", 10)
		c.mustNot(s.promote(&adminv1.PromoteTopicRequest{Force: true}))
		described, err := c.kadm().DescribeShareGroupOffsets(c.context(), "stays", "moved", "behind")
		c.mustNot(err)
		for group, want := range map[string]int64{"stays": 40, "moved": 90, "behind": 40} {
			if got := described[group].Offsets["copy"][0].StartOffset; got != want {
				t.Errorf("group %s is at %d, expected %d", group, got, want)
			}
		}
	}
}

// The deletions end inside a batch. The first deletion comes before the standby, the second after its records.
func TestAStandbyTakesNoDeletedRecordAndNamesThoseThatItKeeps(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	s := standbyPair{t, c, c}
	s.create(1, nil)
	s.write(10)
	deleteBefore := func(offset int64) {
		var before kadm.Offsets
		before.AddOffset("orders", 0, offset, -1)
		s.must(c.kadm().DeleteRecords(c.context(), before))
	}
	deleteBefore(3)
	s.follow(nil)
	eventually(t, "the standby begins where its source does", func() bool {
		p := s.status()[0]
		return p.GetStartOffset().GetValue() == 3 && p.SourceStartOffset == nil
	})
	deleteBefore(6)
	eventually(t, "it names the deletion", func() bool { return s.status()[0].GetSourceStartOffset() == 6 })
}

func TestADelayedStandbyHoldsOldTimestampsBackAndSavesItsMarks(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	s := standbyPair{t, c, c}
	s.create(1, nil)
	c.produceAll(&kgo.Record{Topic: "orders", Timestamp: fixedTime})
	source := &adminv1.Source{Topic: "orders", Delay: durationpb.New(time.Hour)}
	s.must(c.admin.Topics.FollowTopic(c.context(), &adminv1.FollowTopicRequest{Name: "copy", Source: source}))
	eventually(t, "a mark is saved", func() bool {
		marks := c.nodes[0].broker.Image().TopicByKafkaName("copy").Follows.MarksOf(0)
		return len(marks) == 1 && marks[0].End == 1
	})
	s.shows("0+1")
}

// The standby's source has other records too, the last of them with the largest timestamp. Its twin has only the
// records that match, at offsets of its own.
func TestAFilteredStandbyShowsOnlyTheRecordsThatMatch(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	c.createTopic("orders")
	keys := []string{"us", "eu", "us", "eu", "us", "us"}
	follow := &adminv1.FollowTopicRequest{Name: "copy", Source: &adminv1.Source{Topic: "orders", Keys: "eu"}}
	c.mustNot(ignoreResult(c.admin.Topics.FollowTopic(c.context(), follow)))
	for i, key := range keys {
		at := fixedTime.Add(time.Duration(i) * time.Hour)
		c.produceAll(&kgo.Record{Topic: "orders", Key: []byte(key), Timestamp: at})
		c.arrived("copy", int64(i+1))
		for _, version := range []int16{4, 10} {
			for from := range i + 1 {
				var want []int64
				for offset := from; offset <= i; offset++ {
					if keys[offset] == "eu" {
						want = append(want, int64(offset))
					}
				}
				if got := c.readKnowingNoMarkers("copy", version, int64(from), int64(i+1)); !slices.Equal(got, want) {
					t.Errorf("version %d, offsets %d to %d: got %v, expected %v", version, from, i, got, want)
				}
			}
		}
	}
	if got := c.listed(kadm.NewClient(c.client()).ListMaxTimestampOffsets, "copy"); got != 3 {
		t.Errorf("the largest timestamp is at offset %d, expected 3", got)
	}
}

// readKnowingNoMarkers reads as kafka-python 2.0 does: it shows every record from the offset that it asked for on, goes
// on after the last batch, and fails on an answer that has batches and no record.
func (c *testCluster) readKnowingNoMarkers(topic string, version int16, from, end int64) (shown []int64) {
	c.t.Helper()
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), version)
	reader := c.client(kgo.MaxVersions(versions))
	defer reader.Close()
	for from < end {
		request, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		partition.FetchOffset, partition.PartitionMaxBytes = from, 1<<20
		request.Topics = []kmsg.FetchRequestTopic{
			{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}},
		}
		answer, err := request.RequestWith(c.context(), reader.SeedBrokers()[0])
		c.mustNot(err)
		// This checks the checksums, and drops the records before the offset.
		read, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from, KeepControlRecords: true},
			&answer.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		var first kmsg.RecordBatch
		_ = first.ReadFrom(answer.Topics[0].Partitions[0].RecordBatches) // More batches may follow it.
		if read.Err != nil || next <= from || first.NumRecords == 0 {
			c.t.Fatalf("a fetch at %d got %d records, and goes on at %d: %v", from, first.NumRecords, next, read.Err)
		}
		for _, r := range read.Records {
			shown = append(shown, r.Offset)
		}
		from = next
	}
	return shown
}
