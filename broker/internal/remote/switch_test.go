package remote

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	memory "github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/internal/objectstore"
)

// These tests change the cluster's store between two steps of a Manager. No loop runs, so the order is the test's.

const ordersPrefix = "topics/orders-1/"

var orders = &metadata.TopicDescription{
	Name: model.TopicName{Namespace: model.DefaultNamespace, Topic: "orders"}, Replicas: 1,
	RetentionMs: -1, RetentionBytes: -1, Starts: []model.Offset{0},
}

// controller is the Control of node 1, in a cluster whose node 2 is fenced. It decides with the real metadata.
type controller struct {
	t       *testing.T
	image   *metadata.Image
	manager *Manager
	uuids   byte
}

func newController(t *testing.T) *controller {
	c := &controller{t: t, image: metadata.Empty()}
	cfg := Config{Open: objectstore.OpenRemote, Memory: memory.New(16 << 20)}
	c.manager = NewManager(t.Context(), cfg, Host{
		Metrics:     telemetry.NewMetrics(),
		AwaitImages: func(context.Context, time.Duration, int, func(int) bool) {},
	})
	c.manager.control = c
	first := metadata.NewNode{
		ID: 1, Incarnation: "first", Endpoints: metadata.Endpoints{Kafka: "a:1", Admin: "a:2", Raft: "a:3"},
	}
	c.must(&metadata.FormCluster{Cluster: "new", Nodes: []metadata.NewNode{first, {ID: 2}}})
	c.must(&metadata.RegisterNode{
		Levels: metadata.Supported, ID: 1, Cluster: "new", Incarnation: first.Incarnation, Endpoints: first.Endpoints,
	})
	c.must(&metadata.UnfenceNode{ID: 1, Epoch: c.image.Nodes[1].Epoch})
	return c
}

func (c *controller) Image() *metadata.Image                { return c.image }
func (c *controller) Self() (model.NodeID, model.NodeEpoch) { return 1, c.image.Nodes[1].Epoch }
func (c *controller) LeaseValid() bool                      { return true }
func (c *controller) Controller() (model.NodeID, bool)      { return 1, true }

// Propose encodes the command first, as when it is forwarded.
func (c *controller) Propose(_ context.Context, cmd metadata.Command) (any, error) {
	sent, err := metadata.EncodeCommand(cmd)
	c.check(err)
	cmd, err = metadata.DecodeCommand(sent)
	c.check(err)
	newUUID := func() [16]byte {
		c.uuids++
		return [16]byte{15: c.uuids}
	}
	d, err := metadata.Decide(c.image, cmd, metadata.Env{NewUUID: newUUID})
	if len(d.Records) > 0 {
		c.image, _ = c.image.Apply(metadata.Batch{Base: c.image.Revision, Records: d.Records})
	}
	return d.Result, err
}

func (c *controller) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *controller) must(cmd metadata.Command) {
	c.t.Helper()
	_, err := c.Propose(c.t.Context(), cmd)
	c.check(err)
}

func (c *controller) open(location string) *tier.Store {
	s, closeStore, err := c.manager.newStore(location)
	c.check(err)
	c.t.Cleanup(closeStore)
	return s
}

// lostStore makes the store of another cluster, which describes orders.
func (c *controller) lostStore() (location string) {
	location = c.t.TempDir()
	s := c.open(location)
	_, err := s.TakeOver(c.t.Context(), "lost")
	c.check(err)
	c.check(s.Describe(c.t.Context(), nil, ordersPrefix, orders))
	return location
}

// takeOver is StoreVisit.TakeOver without the wait for silence.
func (c *controller) takeOver(location string) *tier.Store {
	s := c.open(location)
	token, err := s.TakeOver(c.t.Context(), c.image.Cluster)
	c.check(err)
	c.check(c.manager.switchStore(c.t.Context(), c.image, &metadata.ReachStore{Location: location, Token: token}))
	return s
}

func (c *controller) visit(location string) *StoreVisit {
	v, err := c.manager.VisitStore(c.t.Context(), location)
	c.check(err)
	c.t.Cleanup(v.Close)
	return v
}

func (c *controller) restore(v *StoreVisit, isDryRun bool) error {
	_, _, err := v.Restore(c.t.Context(), ordersPrefix, nil, isDryRun, func(StoredRecords) error { return nil })
	return err
}

func (c *controller) purge(v *StoreVisit) error {
	_, err := v.Purge(c.t.Context(), ordersPrefix, false)
	return err
}

// forget does what the catalog loop does for a prefix that it has seen among the purges.
func (c *controller) forget(s *tier.Store) error {
	catalog, err := s.Catalog(c.t.Context(), "")
	c.check(err)
	return c.manager.forgetPurged(s, catalog, ordersPrefix)
}

func (c *controller) isDescribed(s *tier.Store) bool {
	d, err := Description(c.t.Context(), s, ordersPrefix)
	c.check(err)
	return d != nil
}

func TestVisitOfAStoreThatWasLeftChangesNothing(t *testing.T) {
	for name, act := range map[string]func(*controller, *StoreVisit) error{
		"restore": func(c *controller, v *StoreVisit) error { return c.restore(v, false) },
		"purge":   (*controller).purge,
	} {
		t.Run(name, func(t *testing.T) {
			c := newController(t)
			c.takeOver(c.lostStore())
			v := c.visit("")
			c.takeOver(c.lostStore())
			if err := act(c, v); !refusal.Is(err, refusal.StaleRevision) || c.image.Tier.IsUsed() {
				t.Errorf("got %v, with %d topics and the purges %v", err, c.image.Tier.Topics.Len(), c.image.Tier.Purges)
			}
			c.check(act(c, c.visit("")))
		})
	}
}

func TestPurgeHidesATopicOnlyInItsOwnStore(t *testing.T) {
	c := newController(t)
	own, other := c.lostStore(), c.lostStore()
	c.takeOver(own)
	c.check(c.purge(c.visit(own)))
	for location, isShown := range map[string]bool{own: false, other: true} {
		v := c.visit(location)
		topics, err := v.Topics(t.Context())
		c.check(err)
		if err := c.restore(v, true); (len(topics) == 1) != isShown || (err == nil) != isShown {
			t.Errorf("own store: %v; it lists %d topics, and a dry run gives %v", location == own, len(topics), err)
		}
	}
}

func TestDescriptionGoesOnlyFromTheStoreOfItsPurge(t *testing.T) {
	c := newController(t)
	left := c.takeOver(c.lostStore())
	present := c.takeOver(c.lostStore())
	c.check(c.purge(c.visit("")))
	c.check(c.forget(left))
	c.check(c.forget(present))
	if !c.isDescribed(left) || c.isDescribed(present) {
		t.Errorf("described in the store that was left: %v; in the present one: %v",
			c.isDescribed(left), c.isDescribed(present))
	}

	// Another store is put at the same location, and no probe has noticed that yet.
	location := c.image.Tier.Location
	c.check(os.RemoveAll(location))
	c.check(os.CopyFS(location, os.DirFS(c.lostStore())))
	if err := c.forget(present); !errors.Is(err, tier.ErrOtherStore) || !c.isDescribed(present) {
		t.Errorf("got %v; still described: %v", err, c.isDescribed(present))
	}
}

// Node 1 is given a copy. While it asks the silent node 2, a drawn change commits. The move must take place unless that
// change is an upload, whose manifest only the original has.
func TestMoveCommitsOnlyOnTheHeadsThatWereChecked(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			c := newController(t)
			original, copied := c.lostStore(), t.TempDir()
			c.takeOver(original)
			c.must(&metadata.CreateTopic{
				Name: orders.Name, Partitions: 1 + random.IntN(4), DesiredReplicas: 1,
				Config: map[string]string{metadata.KeyRemoteStorage: "true"},
			})
			var writers []metadata.HeadWriter
			for _, p := range c.image.SortedPartitions() {
				w := metadata.HeadWriter{
					Partition: p.ID, LeaderEpoch: p.LeaderEpoch,
					Prefix: c.image.StorePrefix(p.ID), Lineage: c.image.Lineage,
				}
				c.must(&metadata.RaiseHead{HeadWriter: w})
				writers = append(writers, w)
			}
			c.check(os.CopyFS(copied, os.DirFS(original)))

			w := writers[random.IntN(len(writers))]
			changes := []metadata.Command{
				&metadata.CommitHead{HeadWriter: w, Head: metadata.Head{End: 9, Generation: 1, Manifest: "m/late"}},
				&metadata.RaiseHead{HeadWriter: w, To: 5},
				&metadata.AdvanceTierClock{ByMs: 1, StepMs: 1},
			}
			change := changes[random.IntN(len(changes))]
			c.manager.host.Call = func(context.Context, model.NodeID, string, any, any) error {
				c.must(change)
				return errors.New("no answer")
			}
			err := c.manager.prove(t.Context(), c.image, &reaching{location: copied}, c.open(copied))
			_, isUpload := change.(*metadata.CommitHead)
			if isMoved := c.image.Tier.Location == copied; !errors.Is(err, errUndecided) || isMoved == isUpload {
				t.Errorf("after a %T: got %v; moved: %v", change, err, isMoved)
			}
		})
	}
}

// copyWithTwoPartitions copies a store with its markers. The copy describes orders differently.
func (c *controller) copyWithTwoPartitions(original string) (location string) {
	location = c.t.TempDir()
	c.check(os.CopyFS(location, os.DirFS(original)))
	s, wider := c.visit(location).store, *orders
	wider.Starts = []model.Offset{0, 0}
	catalog, err := s.Catalog(c.t.Context(), "")
	c.check(err)
	c.check(s.Describe(c.t.Context(), catalog, ordersPrefix, &wider))
	return location
}

func TestRestoreAndPurgeReadOnlyTheStoreInUse(t *testing.T) {
	for name, given := range map[string]func(c *controller, own, link, copied string) string{
		"copy":           func(_ *controller, _, _, copied string) string { return copied },
		"trailing slash": func(_ *controller, own, _, _ string) string { return own + "/" },
		"symbolic link":  func(_ *controller, _, link, _ string) string { return link },
		"node was started with a copy": func(c *controller, _, _, copied string) string {
			c.manager.cfg.Location = copied
			return ""
		},
		"node has proven another path": func(c *controller, own, link, copied string) string {
			c.check(os.Remove(link))
			c.check(os.Rename(own, link))
			c.manager.cfg.Location = link
			c.manager.proven.Store(&c.image.Tier.Token)
			return copied
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newController(t)
			own, link := c.lostStore(), filepath.Join(t.TempDir(), "link")
			c.takeOver(own)
			c.check(os.Symlink(own, link))
			v := c.visit(given(c, own, link, c.copyWithTwoPartitions(own)))
			c.check(v.TakeOver(t.Context(), false))
			purged, err := v.Purge(t.Context(), ordersPrefix, true)
			c.check(err)
			c.check(c.restore(v, false))
			if restored := len(c.image.SortedPartitions()); restored != 1 || len(purged.Starts) != 1 {
				t.Errorf("got %d partitions restored and %d to purge, expected 1", restored, len(purged.Starts))
			}
		})
	}
}

func TestWhatOnlyACopyHasIsNotRestored(t *testing.T) {
	c := newController(t)
	own := c.lostStore()
	c.takeOver(own)
	v := c.visit(c.copyWithTwoPartitions(own))
	expect := func(code refusal.Reason) {
		t.Helper()
		if err := c.restore(v, false); !refusal.Is(err, code) || !strings.Contains(err.Error(), own) {
			t.Errorf("got %v, expected %s with the location %s", err, code, own)
		}
	}
	described, err := filepath.Glob(filepath.Join(own, "*", "*orders-1*"))
	c.check(err)
	for _, name := range described {
		c.check(os.RemoveAll(name))
	}
	expect(refusal.TopicNotFound)
	c.check(os.RemoveAll(filepath.Join(own, "owner")))
	expect(refusal.StoreUnavailable)
}
