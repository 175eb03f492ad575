package realnode

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// The simulator reads manifests by the format in the documentation of package tier, and not with that package's code.

// sweepBound is how long objects that no manifest names may stay in the store of a settled cluster.
const sweepBound = time.Minute

// storedList is a manifest or a page.
type storedList struct {
	Start  model.Offset  `json:"start"`
	Pages  []storedEntry `json:"pages"`
	Chunks []storedEntry `json:"chunks"`
}

type storedEntry struct {
	Name        string       `json:"name"`
	Start       model.Offset `json:"start"`
	End         model.Offset `json:"end"`
	Bytes       int          `json:"bytes"`
	FooterBytes int          `json:"footer_bytes"`
}

func readList(objects map[string][]byte, name string) (list storedList, _ error) {
	const magicBytes, checksumBytes = 4, 4
	data := objects[name]
	if len(data) < magicBytes+checksumBytes {
		return list, fmt.Errorf("the store lacks %s", name)
	}
	return list, json.Unmarshal(data[magicBytes:len(data)-checksumBytes], &list)
}

// namedObjects are all that the head of a partition leads to. The error says what of that is missing among the objects.
func namedObjects(objects map[string][]byte, prefix string, head *metadata.Head) ([]string, error) {
	if head == nil || head.Manifest == "" && head.Start >= head.End {
		return nil, nil
	}
	names := []string{prefix + head.Manifest}
	manifest, err := readList(objects, names[0])
	if err != nil {
		return nil, err
	}
	var chunks []storedEntry
	for _, entry := range manifest.Pages {
		if entry.End <= head.Start {
			continue
		}
		page, err := readList(objects, prefix+entry.Name)
		if err != nil {
			return nil, err
		}
		names = append(names, prefix+entry.Name)
		isDropped := func(chunk storedEntry) bool { return chunk.End <= entry.Start }
		chunks = append(chunks, slices.DeleteFunc(page.Chunks, isDropped)...)
	}
	next := head.Start
	for _, chunk := range append(chunks, manifest.Chunks...) {
		name := prefix + chunk.Name
		if chunk.End <= head.Start {
			continue // Its records are deleted, so it has to go as well.
		}
		if chunk.Start > next || next > head.Start && chunk.Start != next {
			return nil, fmt.Errorf("%s begins at offset %d, expected %d", name, chunk.Start, next)
		}
		if size := chunk.Bytes + chunk.FooterBytes; len(objects[name]) != size {
			return nil, fmt.Errorf("the store has %d of the %d bytes of %s", len(objects[name]), size, name)
		}
		names, next = append(names, name), chunk.End
	}
	if next != head.End {
		return nil, fmt.Errorf("the chunks of %s end at offset %d", names[0], next)
	}
	return names, nil
}

// isOutrun reports that a head is from metadata that a recovery has brought back, and that the store has a newer
// manifest with all its chunks. The lost cluster may have deleted what the head names. The next leader takes the newest.
func isOutrun(objects map[string][]byte, prefix string, head *metadata.Head) bool {
	if head == nil || !head.Unsure {
		return false
	}
	newest, newestEpoch := metadata.Head{Generation: head.Generation + 1}, -1
	for name := range objects {
		var generation uint64
		var epoch int
		name, isOfPartition := strings.CutPrefix(name, prefix)
		if _, err := fmt.Sscanf(name, "m/%d-%d-", &generation, &epoch); err != nil || !isOfPartition {
			continue
		}
		if cmp.Or(cmp.Compare(generation, newest.Generation), cmp.Compare(epoch, newestEpoch)) > 0 {
			newest.Manifest, newest.Generation, newestEpoch = name, generation, epoch
		}
	}
	manifest, err := readList(objects, prefix+newest.Manifest)
	if err != nil {
		return false
	}
	newest.Start = max(head.Start, manifest.Start)
	newest.End = newest.Start
	if entries := slices.Concat(manifest.Pages, manifest.Chunks); len(entries) > 0 {
		newest.Start = max(newest.Start, entries[0].Start)
		newest.End = max(newest.Start, entries[len(entries)-1].End)
	}
	_, err = namedObjects(objects, prefix, &newest)
	return err == nil
}

// strayObjects are the objects of topics that no head leads to, sorted.
func (c *cluster) strayObjects(im *metadata.Image) ([]string, error) {
	objects := c.store.contents(storedTopics)
	for _, p := range im.SortedPartitions() {
		prefix, head := im.StorePrefix(p.ID), im.Head(p.ID)
		names, err := namedObjects(objects, prefix, head)
		if isWaiting := p.Leader == model.NoNode && isOutrun(objects, prefix, head); err != nil && !isWaiting {
			return nil, fmt.Errorf("%v: %w", p.ID, err)
		}
		for _, name := range names {
			delete(objects, name)
		}
		if prefix != "" && p.Leader == model.NoNode && im.Lineage != "" {
			// The recovered cluster waits for `topics recover`, and only leaders sweep.
			maps.DeleteFunc(objects, func(name string, _ []byte) bool { return strings.HasPrefix(name, prefix) })
		}
	}
	return slices.Sorted(maps.Keys(objects)), nil
}

// unawareLeader is the leader of a stray object's partition, if that cannot know of it: the object is from an earlier
// leader, and has landed after the latest sweep. Otherwise it is nil.
func (c *cluster) unawareLeader(im *metadata.Image, name string) *machine {
	c.store.mu.Lock()
	_, isUnlisted := c.store.unlisted[name]
	c.store.mu.Unlock()
	for _, p := range im.SortedPartitions() {
		if prefix := im.StorePrefix(p.ID); prefix != "" && strings.HasPrefix(name, prefix) && isUnlisted {
			if strings.Split(path.Base(name), "-")[1] != fmt.Sprint(p.LeaderEpoch) {
				return c.machineOf(p.Leader)
			}
		}
	}
	return nil
}

// removeOverdue takes away the objects of a deleted topic that landed after its last purge, and more than three grace
// periods after its deletion. Brokers count on that being longer than any request, which it is not here.
func (s *remoteStore) removeOverdue(prefix string, deleted time.Time) (count int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, landed := range s.unlisted {
		if strings.HasPrefix(name, prefix) && landed.Sub(deleted) > 3*tieredGrace && s.data[name] != nil {
			delete(s.data, name)
			count++
		}
	}
	return count
}

// judgeObjects waits until the store holds exactly what the manifests name. What no leader can know of is left to a
// sweep that comes too seldom to be simulated, so that leader is restarted: each begins with a sweep.
func (c *cluster) judgeObjects() {
	for began := time.Now(); c.ctx.Err() == nil; _ = sleep.For(c.ctx, tieredPause) {
		im := c.image()
		if len(im.Tier.Purges) == 0 && c.tiering.deletedPrefix != "" {
			if n := c.store.removeOverdue(c.tiering.deletedPrefix, c.tiering.deletedAt); n > 0 {
				c.count("objects that outlasted a purge", n)
			}
		}
		strays, err := c.strayObjects(im)
		if err == nil && len(strays)+len(im.Tier.Purges) == 0 {
			return
		}
		if time.Since(began) > sweepBound {
			c.fail("store-swept", "after %v the store has the stray objects %v, and the purges %v are open (error: %v): %s",
				sweepBound, strays, im.Tier.Purges, err, describeHeads(im))
		}
		if len(strays) == 0 || time.Since(began) < 2*c.plan.retiredGrace {
			continue
		}
		if m := c.unawareLeader(im, strays[0]); m != nil {
			c.sayf("%v is restarted for %s", m, strays[0])
			c.count("restarts for a sweep", 1)
			m.off(true)
			m.on()
			c.until("come back", healBound, c.allReady)
			began = time.Now()
		}
	}
}

func describeHeads(im *metadata.Image) string {
	var heads []string
	for _, p := range im.SortedPartitions() {
		if head := im.Head(p.ID); head != nil {
			heads = append(heads, fmt.Sprintf("%s in epoch %d has %+v", im.StorePrefix(p.ID), p.LeaderEpoch, *head))
		}
	}
	return strings.Join(heads, "; ")
}
