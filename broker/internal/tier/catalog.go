package tier

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/record"
)

const (
	topicsFolder, catalogFolder = "topics/", "catalog/"
	descriptionMagic            = "ISTD"
)

// Catalog lists the description objects of each topic in the store, keyed by the topic's prefix. The last object of a
// topic is its current description.
type Catalog map[string][]string

// Topic is a topic of which a store has a description or objects.
type Topic struct {
	Prefix string
	// TopicDescription is nil if the store has only objects.
	*metadata.TopicDescription
}

// Catalog lists the descriptions of all topics, or of the one topic whose prefix is given.
func (s *Store) Catalog(ctx context.Context, prefix string) (Catalog, error) {
	objects, err := s.list(ctx, catalogFolder+strings.TrimPrefix(prefix, topicsFolder))
	out := Catalog{}
	for _, o := range objects {
		prefix := topicsFolder + strings.TrimPrefix(path.Dir(o.Name), catalogFolder) + "/"
		out[prefix] = append(out[prefix], o.Name)
	}
	for _, names := range out {
		slices.Sort(names)
	}
	return out, err
}

// Prefixes lists the folders of topics, described or not, in order. Its cost does not grow with their objects, and a
// folder may have none.
func (s *Store) Prefixes(ctx context.Context) ([]string, error) { return s.folders(ctx, topicsFolder) }

// HasObjects reports whether a topic's folder has an object that this package has written.
func (s *Store) HasObjects(ctx context.Context, prefix string) (bool, error) {
	partitions, err := s.folders(ctx, prefix)
	if err != nil {
		return false, err
	}
	for _, partition := range partitions {
		for _, kind := range []string{manifests, pages, chunks} { // The shortest listing comes first.
			objects, err := s.list(ctx, partition+kind)
			if err != nil {
				return false, err
			}
			for _, o := range objects {
				if _, isOurs := writerOf(strings.TrimPrefix(o.Name, partition)); isOurs {
					return true, nil
				}
			}
		}
	}
	return false, nil
}

// Description reads a topic's current description. It returns nil if the catalog does not have the topic.
func (s *Store) Description(ctx context.Context, c Catalog, prefix string) (*metadata.TopicDescription, error) {
	names := c[prefix]
	if len(names) == 0 {
		return nil, nil
	}
	name := names[len(names)-1]
	b, err := s.get(ctx, name)
	if err != nil {
		return nil, err
	}
	d := &metadata.TopicDescription{}
	if body, isWhole := unframe(descriptionMagic, b); !isWhole || json.Unmarshal(body, d) != nil || len(d.Starts) == 0 {
		return nil, damaged(name, "it is no description of a topic that this build reads")
	}
	return d, nil
}

// MorePartitionsError says that the store describes a topic with more partitions than the metadata has. Partitions are
// never removed, so the metadata must have been restored from an older state.
type MorePartitionsError struct{ Partitions int }

func (e *MorePartitionsError) Error() string {
	return fmt.Sprintf("the store describes the topic with %d partitions", e.Partitions)
}

// Describe makes d the topic's current description, and deletes the other descriptions that the catalog lists. At
// worst, a deposed controller can thus make an old description current, which the present controller replaces at its
// next check. A description with more partitions is kept, since nothing else leads to the objects of those partitions.
// The error is then a *MorePartitionsError.
func (s *Store) Describe(ctx context.Context, c Catalog, prefix string, d *metadata.TopicDescription) error {
	body, err := json.Marshal(d)
	if err != nil {
		return err
	}
	hash := sha256.Sum256(body)
	names, suffix, sequence := c[prefix], fmt.Sprintf("-%x", hash[:12]), 0
	if n := len(names); n > 0 {
		if strings.HasSuffix(names[n-1], suffix) {
			return s.discard(ctx, names[:n-1]...)
		}
		switch old, err := s.Description(ctx, c, prefix); {
		case errors.Is(err, ErrDamaged):
		case err != nil:
			return err
		case len(old.Starts) > len(d.Starts):
			return &MorePartitionsError{len(old.Starts)}
		}
		_, _ = fmt.Sscanf(path.Base(names[n-1]), "%d-", &sequence) // Another name is replaced by the first.
	}
	name := fmt.Sprintf("%s%s%012d%s", catalogFolder, strings.TrimPrefix(prefix, topicsFolder), sequence+1, suffix)
	if err := s.put(ctx, name, frame(descriptionMagic, body)); err != nil {
		return err
	}
	return s.discard(ctx, names...)
}

func frame(magic string, body []byte) []byte {
	b := append([]byte(magic), body...)
	return le.AppendUint32(b, record.CRC32C(0, b))
}

func unframe(magic string, b []byte) (body []byte, isWhole bool) {
	end := len(b) - 4
	if end < len(magic) || record.CRC32C(0, b[:end]) != le.Uint32(b[end:]) || string(b[:len(magic)]) != magic {
		return nil, false
	}
	return b[len(magic):end], true
}
