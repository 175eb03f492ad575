package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/client"
)

const (
	// idLayout is the form of a backup's id.
	idLayout = "20060102T150405.000Z"
	// A file with an unexpected name is read to see whether it is a renamed manifest. If it is larger than
	// renamedBytesMax, its first headBytes have to name the format first, as those of a manifest do.
	renamedBytesMax = 2 * chunkBytes
	headBytes       = 128
)

// catalog is one listing of the folder that holds the manifests. The folder may be shared with other programs.
type catalog struct {
	ids    []string // of manifests that are named as Create names them, the oldest first
	others []Object // other JSON files: foreign ones, or manifests that somebody renamed; named as ids are
	leases []leaseEntry
}

func listCatalog(ctx context.Context, store Store) (catalog, error) {
	objects, err := store.List(ctx, manifests)
	if err != nil {
		return catalog{}, err
	}
	var out catalog
	for _, o := range sortedByName(objects) {
		id, isJSON := strings.CutSuffix(strings.TrimPrefix(o.Name, manifests), suffix)
		if e, ok := parseLease(o.Name); ok {
			out.leases = append(out.leases, e)
		} else if _, ok := parseID(id); ok && isJSON {
			out.ids = append(out.ids, id)
		} else if isJSON && !strings.Contains(id, "/") {
			out.others = append(out.others, Object{Name: id, Bytes: o.Bytes})
		}
	}
	return out, nil
}

func sortedByName(objects []Object) []Object {
	return slices.SortedFunc(slices.Values(objects), func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
}

func parseID(id string) (time.Time, bool) {
	t, err := time.Parse(idLayout, id)
	return t, err == nil && t.Format(idLayout) == id
}

// nextID is the id of a backup that begins now. It sorts after all others even if this machine's clock is behind:
// otherwise the newest backup would be the first to be pruned.
func (c catalog) nextID(now time.Time) string {
	taken := slices.Clone(c.ids)
	for _, e := range c.live(leaseBackup) {
		taken = append(taken, e.backup)
	}
	now = now.UTC().Truncate(time.Millisecond)
	for _, id := range taken {
		if t, ok := parseID(id); ok && !t.Before(now) {
			now = t.Add(time.Millisecond)
		}
	}
	return now.Format(idLayout)
}

// live gives the leases of a kind that have not expired.
func (c catalog) live(kind leaseKind) []leaseEntry {
	return slices.DeleteFunc(slices.Clone(c.leases), func(e leaseEntry) bool {
		return e.kind != kind || time.Now().After(e.expires)
	})
}

// liveOn gives those of them that name a backup, or that name none if id is empty.
func (c catalog) liveOn(kind leaseKind, id string) []leaseEntry {
	return slices.DeleteFunc(c.live(kind), func(e leaseEntry) bool { return e.backup != id })
}

// renamed returns the files in c.others that are really manifests. It skips those that this user may not read, which
// pruning must not do.
func (c catalog) renamed(ctx context.Context, store Store) ([]string, error) {
	var out []string
	for _, other := range c.others {
		isCopy, err := isManifest(ctx, store, other)
		if err != nil && !client.IsReason(err, ReasonStoreDenied) {
			return nil, err
		}
		if isCopy {
			out = append(out, other.Name)
		}
	}
	return out, nil
}

// isManifest reports whether one of the other JSON files is a manifest. A file that is gone is none.
func isManifest(ctx context.Context, store Store, other Object) (bool, error) {
	name := manifests + other.Name + suffix
	if s, ok := store.(headReader); ok && other.Bytes > renamedBytesMax {
		head, err := s.head(ctx, name, headBytes)
		if err == nil && !bytes.Contains(head, []byte(formatName)) {
			return false, nil
		}
		if err != nil && !errors.Is(err, ErrNotFound) {
			return false, err
		}
	}
	whole, err := store.Get(ctx, name, nil)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	var head struct{ Manifest struct{ Format string } }
	return json.Unmarshal(whole, &head) == nil && head.Manifest.Format == formatName, nil
}

// IDs lists the backups at a backup location, oldest first. It ignores the files of other programs.
func IDs(ctx context.Context, store Store) ([]string, error) {
	found, err := listCatalog(ctx, store)
	if err != nil {
		return nil, err
	}
	renamed, err := found.renamed(ctx, store)
	if err != nil {
		return nil, err
	}
	// A name that a person chose says nothing about age, so renamed backups come first and never count as the newest.
	return append(renamed, found.ids...), nil
}

// checkExists refuses a backup whose manifest is gone.
func checkExists(ctx context.Context, store Store, id string) error {
	if _, ok := parseID(id); !ok {
		return nil // Create did not make it, so Prune does not remove it.
	}
	found, err := listCatalog(ctx, store)
	if err != nil || slices.Contains(found.ids, id) {
		return err
	}
	renamed, err := found.renamed(ctx, store)
	if err != nil {
		return err
	}
	for _, name := range renamed {
		if m, err := load(ctx, store, name); err == nil && m.ID == id {
			return nil
		}
	}
	return notFound(fmt.Sprintf("backup %s has just been removed", id), "use one that `ister admin backup list` shows")
}
