package metadata

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/trie"
)

// checkDigest holds a digest that was kept over changes against that of the image's snapshot.
func checkDigest(t testing.TB, im *Image, kept Digest) {
	t.Helper()
	snapshot, err := im.Encode()
	if err != nil {
		t.Fatal(err)
	}
	restored, err := DecodeImage(snapshot)
	if err != nil {
		t.Fatal(err)
	}
	if kept != im.Digest() || kept != restored.Digest() {
		t.Fatalf("kept the digest %v; the image has %v, its snapshot %v", kept, im.Digest(), restored.Digest())
	}
}

// filler makes an image in which every field has a value. The value with the number odd is different.
type filler struct {
	odd        int
	paths      []string // of the values so far
	unexported []string
}

func filled[T any](f *filler, path string) (value T) {
	f.fill(reflect.ValueOf(&value).Elem(), path)
	return value
}

func filledTrie[V any](f *filler, path string) trie.Map[model.TopicID, V] {
	return trie.From(filled[map[model.TopicID]V](f, path))
}

func (f *filler) fill(v reflect.Value, path string) {
	switch to := v.Addr().Interface().(type) {
	case *time.Time:
		*to = time.Unix(filled[int64](f, path), filled[int64](f, path+".nanoseconds"))
	case *model.TopicID:
		to[15] = filled[byte](f, path)
	case *trie.Map[model.TopicID, *Topic]:
		*to = filledTrie[*Topic](f, path)
	case *trie.Map[model.TopicID, *StoredTopic]:
		*to = filledTrie[*StoredTopic](f, path)
	case *trie.Map[model.TopicID, []model.NodeID]:
		*to = filledTrie[[]model.NodeID](f, path)
	case *[]*Receipt: // Their order does not count.
		*to = []*Receipt{filled[*Receipt](f, path)}
	case *MoveList:
		*to = NewMoveList(filled[*Move](f, path))
	case *access.State:
		*to = *access.New()
		f.fillKind(v, path)
		to.Add(filled[access.Rule](f, path+".rules"))
	default:
		f.fillKind(v, path)
	}
}

func (f *filler) fillKind(v reflect.Value, path string) {
	made := func(t reflect.Type, path string) reflect.Value {
		value := reflect.New(t).Elem()
		f.fill(value, path)
		return value
	}
	switch t := v.Type(); t.Kind() {
	case reflect.Pointer:
		v.Set(made(t.Elem(), path).Addr())
	case reflect.Slice:
		v.Set(reflect.Append(v, made(t.Elem(), path+"[0]"), made(t.Elem(), path+"[1]")))
	case reflect.Map:
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(made(t.Key(), path+".key"), made(t.Elem(), path))
	case reflect.Struct:
		for i := range t.NumField() {
			if field := t.Field(i); field.IsExported() {
				f.fill(v.Field(i), path+"."+field.Name)
			} else {
				f.unexported = append(f.unexported, t.Name()+"."+field.Name)
			}
		}
	case reflect.String:
		v.SetString(fmt.Sprint(f.next(path)))
	case reflect.Bool:
		v.SetBool(f.next(path) == 1)
	default:
		v.Set(reflect.ValueOf(f.next(path)).Convert(t))
	}
}

func (f *filler) next(path string) int {
	f.paths = append(f.paths, path)
	if len(f.paths) == f.odd {
		return 2
	}
	return 1
}

func TestDigestCoversEveryField(t *testing.T) {
	all := &filler{}
	plain := filled[*Image](all, "Image")
	seen := map[Digest]string{plain.Digest(): "nothing"}
	for i, path := range all.paths {
		changed := filled[*Image](&filler{odd: i + 1}, "Image")
		digest := changed.Digest()
		if other, isSeen := seen[digest]; isSeen {
			t.Errorf("a change of %s gives the same digest as a change of %s", path, other)
		}
		seen[digest] = path
		if kept := changed.DigestSince(plain, plain.Digest()); kept != digest {
			t.Errorf("over a change of %s the digest is kept as %v, want %v", path, kept, digest)
		}
	}
	// All but the rules are derived from other fields.
	known := []string{
		"Image.topicByKafka", "Image.topicByLooks", "Image.partitions", "Image.loads", "Image.held", "Image.topicsIn",
		"Image.untiered", "Image.defaults", "Topic.rules", "Topic.nodeRules", "Topic.defaults", "Topic.node",
		"Tier.byPrefix", "State.rules", "State.found", "State.lengths",
	}
	for _, name := range all.unexported {
		if !slices.Contains(known, name) {
			t.Errorf("the digest leaves %s out: list it here if it is derived, or give it a case in deltaOf", name)
		}
	}
}

// Brokers of different releases compare their digests whenever they have the same DigestScheme.
func TestDigestOfAStoredSnapshotNeverChanges(t *testing.T) {
	const id = `"00000000000000000000000000000001"`
	const partition = `"00000000000000000000000000000001-0"`
	im, err := DecodeImage(frame(imageMagic, []byte(`{"cluster":"c","revision":9,"level":6,
		"nodes":{"1":{"id":1,"fenced":true,"key":"AQI=","endpoints":{"raft":"a:1"}}},
		"topics":{`+id+`:{"id":`+id+`,"name":"/default/orders","created_at":"2026-01-02T03:04:05.6+01:00",
			"config":{"retention.ms":"1000"},"partitions":[{"id":`+partition+`,"replicas":[1,2],"isr":[1]}]}},
		"operations":{"1":{"id":1,"moves":[{"partition":`+partition+`,"state":"planned"}]}},
		"deleted":{`+id+`:[2]},"tier":{"topics":{`+id+`:{"era":3,"heads":[null,{"end":5}]}}},
		"receipts":{"kept":[{"key":"k","sealed":"Aw=="}]},"access":{"enabled":true,"users":{"u":{"name":"u"}}}}`)))
	if err != nil {
		t.Fatal(err)
	}
	// These have no JSON names, so the digest depends on their Go names.
	im.Access.Add(filled[access.Rule](&filler{}, ""))
	im.Access.Quotas[filled[access.Entity](&filler{}, "")] = map[string]float64{"producer_byte_rate": 1.5}
	if got, want := fmt.Sprint(DigestScheme, " ", im.Digest()), "1 8f3e1d99eabe85d1"; got != want {
		t.Errorf("scheme and digest are %s, want %s: another digest needs another DigestScheme", got, want)
	}
}

func BenchmarkDigest(b *testing.B) {
	const topics, partitions = 100, 1000
	im := Empty()
	var last *Partition
	for i := range topics {
		topic := &Topic{ID: model.TopicID{byte(i + 1)}}
		for index := range int32(partitions) {
			nodes := []model.NodeID{1, 2, 3}
			id := model.Partition{Topic: topic.ID, Index: index}
			last = &Partition{ID: id, Replicas: nodes, ISR: nodes, Leader: 1}
			topic.Partitions = append(topic.Partitions, last)
		}
		im.Topics = im.Topics.With(topic.ID, topic)
	}
	changed, _ := im.Apply(Batch{Records: []Record{&PartitionChanged{Partition: last.clone()}}})
	for name, old := range map[string]*Image{"whole": nil, "one partition": im} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				changed.DigestSince(old, 0)
			}
		})
	}
}
