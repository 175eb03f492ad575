package standby

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/registry"
	"github.com/ister-mq/ister/broker/internal/statemachine"
	"github.com/ister-mq/ister/broker/internal/trie"
	"github.com/ister-mq/ister/internal/schema"
)

// fakeCluster has a standby topic and a registry, and counts what is appended.
type fakeCluster struct {
	statemachine.Control
	statemachine.Log
	topic    metadata.Topic
	state    *registry.State
	onChange func()
	appends  int
}

func (c *fakeCluster) Image() *metadata.Image {
	t := c.topic
	return &metadata.Image{Level: metadata.Level4, Topics: trie.From(map[model.TopicID]*metadata.Topic{{}: &t})}
}

func (c *fakeCluster) Produce(_ *dataapi.ProduceRequest, done func()) { c.appends++; done() }

func (c *fakeCluster) State(context.Context) (*registry.State, error) { return c.state.Clone(), nil }

func (c *fakeCluster) Change(ctx context.Context, command registry.Command) (registry.Result, error) {
	c.onChange()
	if err := ctx.Err(); err != nil {
		return registry.Result{}, err
	}
	records, result, err := c.state.Decide(command)
	for i := 0; err == nil && i < len(records); i++ {
		err = c.state.Apply(records[i])
	}
	return result, err
}

func version(subject string, number, id int32, refers ...string) registry.ExportedVersion {
	v := registry.ExportedVersion{SubjectVersion: registry.SubjectVersion{Subject: subject, Version: number}, ID: id}
	v.Text = fmt.Sprintf(`{"type":"fixed","name":"F%d","size":1}`, id)
	for _, to := range refers {
		at := registry.SubjectVersion{Subject: to, Version: 2}
		v.References = append(v.References, registry.Reference{Name: "F2", SubjectVersion: at})
	}
	return v
}

func newFakeCluster(t *testing.T, versions ...registry.ExportedVersion) *fakeCluster {
	c := &fakeCluster{state: registry.New(noCache{}), onChange: func() {}}
	c.topic.Name, _ = model.ParseTopicName("copy")
	c.topic.Follows = &metadata.Source{Cluster: "east", Topic: "orders"}
	command := registry.Command{Import: &registry.Import{Export: registry.Export{Versions: versions}}}
	if _, err := c.Change(t.Context(), command); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *fakeCluster) following(theirs *registry.State) *Standbys {
	s := &Standbys{cfg: Config{Control: c, Log: c}, states: states{all: map[model.Partition]*state{}}}
	s.UseRegistry(c)
	s.registries.of("east").known.state = theirs
	return s
}

func TestSubjectWithOtherVersionsHereIsLeftAlone(t *testing.T) {
	theirs := newFakeCluster(t, version("shared", 1, 1), version("shared", 2, 2), version("user", 1, 3, "shared"),
		version("orders-value", 1, 4), version("orders-value", 2, 5)).state
	for name, c := range map[string]struct {
		here   registry.ExportedVersion
		id     int32 // in the records
		latest int32 // the id that the subject ends with
	}{
		"it agrees":           {version("shared", 1, 1), 2, 2},
		"it differs":          {version("shared", 1, 50), 2, 50},
		"it is referred to":   {version("shared", 1, 50), 3, 50},
		"the topic's agrees":  {version("copy-value", 1, 4), 5, 5},
		"the topic's differs": {version("copy-value", 1, 50), 5, 50},
	} {
		own := newFakeCluster(t, c.here)
		problem := own.following(theirs).copySchemas(t.Context(), &own.topic, map[int32]bool{c.id: true}, time.Time{}).problem
		latest, err := own.state.Get(c.here.Subject, registry.Latest, false)
		isReported := strings.Contains(problem, "schemas delete "+c.here.Subject)
		if err != nil || latest.ID != c.latest || isReported != (c.latest == c.here.ID) {
			t.Errorf("%s: the latest version has id %d (%v), and the problem is %q", name, latest.ID, err, problem)
		}
		if !isReported {
			continue
		}
		whole := registry.SubjectVersion{Subject: c.here.Subject}
		for _, isPermanent := range []bool{false, true} {
			advised := registry.Command{Delete: &registry.Delete{SubjectVersion: whole, IsPermanent: isPermanent}}
			if _, err := own.Change(t.Context(), advised); err != nil {
				t.Fatal(err)
			}
		}
		problem = own.following(theirs).copySchemas(t.Context(), &own.topic, map[int32]bool{c.id: true}, time.Time{}).problem
		if problem != "" || len(own.state.Users(c.id)) == 0 {
			t.Errorf("%s: without the subject, the problem is %q", name, problem)
		}
	}
}

// oneRecord is a source whose record names a schema.
type oneRecord struct{ source }

func (oneRecord) fetch(context.Context, model.TopicID, model.NodeID, []want) ([]fetched, error) {
	batch := record.Build(record.BuildOptions{}, record.Rec{Value: []byte{0, 0, 0, 0, 1, 0}})
	return []fetched{{records: batch, end: 1, stable: 1}}, nil
}

func TestNothingIsAppendedAfterAPromotionDuringTheImportOfSchemas(t *testing.T) {
	for isPromoted, appends := range map[bool]int{false: 1, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			own := newFakeCluster(t)
			f := own.following(nil).newFollower(&own.topic, []led{{}})
			if isPromoted {
				own.onChange = func() { own.topic.Follows = nil }
			}
			(&copying{follower: f, from: oneRecord{}}).round(t.Context(), f.parts)
			if own.appends != appends {
				t.Errorf("promoted: %v; got %d appends, expected %d", isPromoted, own.appends, appends)
			}
		})
	}
}

// The rule: a record is appended only once its schema is here, whatever happens during any change of the registry.
func TestNoRecordOvertakesItsSchema(t *testing.T) {
	const changes = 2 // the reservation and the import
	for _, event := range []string{"the copier is restarted", "another copier gets the same id"} {
		for during := range changes {
			synctest.Test(t, func(t *testing.T) {
				own := newFakeCluster(t)
				s := own.following(newFakeCluster(t, version("orders-value", 1, 1)).state)
				copyRecord := func(ctx context.Context) {
					f := s.newFollower(&own.topic, []led{{}})
					(&copying{follower: f, from: oneRecord{}}).round(ctx, f.parts)
					if own.appends > 0 && (len(own.state.Users(1)) == 0 || own.state.MaxID() < schema.IDGap) {
						t.Errorf("%s during change %d: the record came before its schema", event, during)
					}
				}
				first, stop := context.WithCancel(t.Context())
				defer stop()
				change := -1
				own.onChange = func() {
					change++
					switch {
					case change != during:
					case event == "the copier is restarted":
						stop()
					default:
						copyRecord(t.Context())
					}
				}
				copyRecord(first)
				copyRecord(t.Context())
				if own.appends == 0 {
					t.Errorf("%s during change %d: nothing was appended", event, during)
				}
			})
		}
	}
}

func TestALateLookAtFewerIDsLeavesTheProblemAsItIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := newFakeCluster(t)
		f := own.following(newFakeCluster(t, version("orders-value", 1, 2)).state).newFollower(&own.topic, []led{{}})
		f.schemaIDs.add(2, true)
		own.onChange = func() {
			own.onChange = func() {}
			(&copying{follower: f, from: oneRecord{}}).round(t.Context(), f.parts)
		}
		if err := f.secureSchemas(t.Context(), time.Time{}); err != nil {
			t.Fatal(err)
		}
		if told := f.states.of(model.TopicID{}, time.Now())[0].SchemasProblem; !strings.Contains(told, "ids 1,") {
			t.Errorf("got %q, expected id 1 to be named", told)
		}
	})
}

func TestBinaryKeysLeaveRoomForTheIDsOfValues(t *testing.T) {
	var ids schemaIDs
	for id := range int32(3 * idsMax) {
		ids.add(2+id, false)
	}
	before, _ := ids.versions()
	ids.add(1, true)
	if after, _ := ids.versions(); after == before || !ids.all()[1] {
		t.Error("the value's id is ignored")
	}
}
