package shape_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/admin/kafkaops"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/command"
	"github.com/ister-mq/ister/scenarios/internal/shape"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

var (
	awkwardTopics = []string{
		"true", "No", "null", "007", "1e3", "0x10", "1.50", "-", "-a", ".inf", "a.b.c", "2027-01-08", "_x", "10s",
		"others-rf3", "others-rf3-merged", "weight", strings.Repeat("long", 62),
	}
	awkwardRacks = []string{
		"us-east-1a", "1", "007", "null", "~", "${params.rate}", "${", "a, b", "a: b", "#x", `"q"`, `back\slash`, "é",
		"two\nlines", "a\u2028b", "\xff", "[x]", "*y", " z ",
	}
	kinds = []string{
		kafkaops.GroupEager, kafkaops.GroupCooperative, kafkaops.GroupStatic, kafkaops.GroupConsumer, kafkaops.GroupShare,
	}
)

// drawSurvey draws clusters from one broker with one topic to hundreds of brokers with thousands.
func drawSurvey(seed uint64, hasUnknown bool) *kafkaops.Survey {
	r := rand.New(rand.NewPCG(seed, 1))
	spread := func(most float64) float64 { return math.Pow(most, r.Float64()) } // from 1, evenly by magnitude
	s := &kafkaops.Survey{Racks: make([]string, int(spread(400))), InternalTopics: r.IntN(3)}
	if racks := r.IntN(7); racks > 0 {
		order := r.Perm(len(awkwardRacks))
		for i := range s.Racks {
			s.Racks[i] = awkwardRacks[order[i%racks]]
		}
	}
	names := r.Perm(len(awkwardTopics))
	busiest, idleShare := spread(1e6), r.Float64()*1.1
	for i := range int(spread(5000)) {
		t := kafkaops.SurveyedTopic{
			Name: fmt.Sprint("topic-", i), Partitions: int(spread(2000)), ReplicationFactor: 1 + r.IntN(min(len(s.Racks), 5)),
			RecordsPerSecond: spread(busiest) / 10, RecordBytes: spread(3e6), StoredBytes: math.Floor(spread(1e13)) - 1,
		}
		if i < len(names) {
			t.Name = awkwardTopics[names[i]]
		}
		if r.Float64() < idleShare {
			t.RecordsPerSecond, t.RecordBytes = 0, kafkaops.Unmeasured
		}
		for _, figure := range []*float64{&t.RecordsPerSecond, &t.RecordBytes, &t.StoredBytes} {
			if hasUnknown && r.IntN(3) == 0 {
				*figure = kafkaops.Unmeasured
			}
		}
		s.Topics = append(s.Topics, t)
	}
	for range int(spread(500)) - 1 {
		s.Groups = append(s.Groups, kafkaops.SurveyedGroup{
			Kind: kinds[r.IntN(len(kinds))], Members: int(spread(300)),
			Topics: []string{s.Topics[r.IntN(len(s.Topics))].Name},
		})
	}
	if hasUnknown {
		s.Unknown = []string{"the members of the group a\nsteps: ${b}\u2028c: it is rebalancing"}
	}
	return s
}

// written is what a file says, as YAML reads it.
type written struct {
	Params  struct{ Rate float64 }
	Cluster struct{ Brokers int }
	Topics  map[string]struct {
		Partitions int
		Replicas   int `yaml:"replication_factor"`
	}
	Load struct {
		PerTopic map[string]struct {
			Weight, Size float64
			Stored       float64 `yaml:"stored_bytes"`
		} `yaml:"per_topic"`
	}
}

func read(t *testing.T, s *shape.Shape) (w written) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(s.File("like", "here")), &w); err != nil {
		t.Fatal(err)
	}
	return w
}

// The rule: whatever the cluster, the file passes lint, is short, fits a small machine, and keeps names as text.
func TestEveryShapeIsASmallValidScenario(t *testing.T) {
	t.Parallel()
	for seed := range uint64(120) {
		survey := drawSurvey(seed, seed%2 == 0)
		s := shape.Of(survey)
		file := s.File("like", "host\n:9092")
		if _, problems := command.LintSource("like/scenario.yaml", []byte(file)); len(problems) > 0 {
			t.Fatalf("seed %d: %v\n%s", seed, problems, file)
		}
		w := read(t, s)
		var partitions int
		var records, bytes, stored float64
		for name, topic := range w.Topics {
			traffic := w.Load.PerTopic[name]
			partitions += topic.Partitions
			records += w.Params.Rate * traffic.Weight
			bytes += w.Params.Rate * traffic.Weight * traffic.Size
			stored += traffic.Stored
			if topic.Replicas < 1 || topic.Replicas > w.Cluster.Brokers {
				t.Errorf("seed %d: %s has %d replicas on %d brokers", seed, name, topic.Replicas, w.Cluster.Brokers)
			}
		}
		isSmall := w.Cluster.Brokers <= 4 && len(w.Topics) <= 14 && partitions <= 170 && strings.Count(file, "\n") < 100
		isLight := records > 0 && records < 1010 && bytes < 1.01*(1<<20) && stored < 1.01*(64<<20)
		if !isSmall || !isLight {
			t.Fatalf("seed %d is too large:\n%s", seed, file)
		}
		racks, topics := evaluated(t, file)
		if !slices.Equal(racks, s.Racks) || !slices.Equal(topics, xslices.Map(s.Topics, nameOf)) {
			t.Fatalf("seed %d: a run gets the racks %q and the topics %q of\n%s", seed, racks, topics, file)
		}
		for _, rack := range racks {
			if !slices.Contains(xslices.Map(survey.Racks, text.Line), rack) {
				t.Errorf("seed %d: the cluster has no rack %q", seed, rack)
			}
		}
	}
}

func nameOf(t shape.Topic) string { return t.Name }

// evaluated returns the names that the steps of a run get.
func evaluated(t *testing.T, file string) (racks, topics []string) {
	t.Helper()
	s, err := spec.Parse("like/scenario.yaml", []byte(file), verb.Registry{})
	if err != nil {
		t.Fatal(err)
	}
	eval := func(input *spec.Template) any {
		value, err := input.Eval(spec.Values{})
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	for _, step := range s.AllSteps() {
		if step.Use == "topic.create" {
			topics = append(topics, eval(step.With["name"]).(string))
		}
		if step.Use == "cluster.start" && step.With["racks"] != nil {
			racks = xslices.Map(eval(step.With["racks"]).([]any), func(rack any) string { return rack.(string) })
		}
	}
	return racks, topics
}

// The rule: a figure of the file times the stated factor is that of the cluster, for each topic and for their sum.
func TestTheFactorsKeepTheRatios(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		survey := drawSurvey(seed, false)
		s := shape.Of(survey)
		w := read(t, s)
		expect := func(what string, got, want, slack float64) {
			if math.Abs(got-want) > want/100+slack {
				t.Fatalf("seed %d: %s is %g, expected %g\n%s", seed, what, got, want, s.File("like", "here"))
			}
		}
		isIdle := !slices.ContainsFunc(survey.Topics, func(t kafkaops.SurveyedTopic) bool { return t.RecordsPerSecond > 0 })
		var records, stored float64
		for _, topic := range survey.Topics {
			records += topic.RecordsPerSecond
			stored += topic.StoredBytes
			traffic, isNamed := w.Load.PerTopic[topic.Name]
			if !isNamed {
				continue
			}
			expect(topic.Name+"'s stored bytes", traffic.Stored, topic.StoredBytes/s.StoredFactor, 1)
			partitions := max(float64(topic.Partitions)/s.PartitionFactor, float64(min(topic.Partitions, s.Brokers+1)))
			expect(topic.Name+"'s partitions", float64(w.Topics[topic.Name].Partitions), partitions, 0.5)
			if !isIdle {
				expect(topic.Name+"'s rate", w.Params.Rate*traffic.Weight, topic.RecordsPerSecond/s.TrafficFactor, 0)
			}
			if topic.RecordsPerSecond > 0 {
				expect(topic.Name+"'s size", traffic.Size, min(topic.RecordBytes, 900_000), 0.5)
			}
		}
		var gotRecords, gotStored float64
		for _, traffic := range w.Load.PerTopic {
			gotRecords += w.Params.Rate * traffic.Weight
			gotStored += traffic.Stored
		}
		expect("all stored bytes", gotStored, stored/s.StoredFactor, float64(len(w.Topics)))
		if !isIdle {
			expect("the whole rate", gotRecords, records/s.TrafficFactor, 0)
		}
	}
}

func topic(name string, rate, size, stored float64) kafkaops.SurveyedTopic {
	return kafkaops.SurveyedTopic{
		Name: name, Partitions: 6, ReplicationFactor: 3, RecordsPerSecond: rate, RecordBytes: size, StoredBytes: stored,
	}
}

func TestWhatIsUnknownIsGuessedAndNamed(t *testing.T) {
	t.Parallel()
	const unknown = kafkaops.Unmeasured
	file := shape.Of(&kafkaops.Survey{
		Racks: make([]string, 3), Unknown: []string{"the rate of dark: no leader"},
		Topics: []kafkaops.SurveyedTopic{
			topic("busy", 100, 300, 4000), topic("dark", unknown, unknown, unknown), topic("idle", 0, unknown, 2000),
		},
	}).File("like", "here")
	for _, want := range []string{
		"dark: {weight: 0.5, size: 300, stored_bytes: 3000} # guessed: rate, size, stored bytes\n",
		"idle: {weight: 0, stored_bytes: 2000} # idle\n", " 150? ", "# Unknown: the rate of dark: no leader.\n",
	} {
		if !strings.Contains(file, want) {
			t.Errorf("no %q in\n%s", want, file)
		}
	}
}

func TestRacksStayEven(t *testing.T) {
	t.Parallel()
	for racks, want := range map[string]string{
		"aab": "aab", "abcabcabc": "abc", "ababab": "abab", "aaaaaa": "aaaa", "abcdeebbcd": "bcde",
	} {
		survey := &kafkaops.Survey{Racks: strings.Split(racks, ""), Topics: []kafkaops.SurveyedTopic{topic("a", 1, 1, 1)}}
		if got := strings.Join(shape.Of(survey).Racks, ""); got != want {
			t.Errorf("%s became %s, expected %s", racks, got, want)
		}
	}
}

func TestGroupsKeepTheFanOut(t *testing.T) {
	t.Parallel()
	group := func(kind string, members int, topics ...string) kafkaops.SurveyedGroup {
		return kafkaops.SurveyedGroup{Kind: kind, Members: members, Topics: topics}
	}
	s := shape.Of(&kafkaops.Survey{
		Racks:  make([]string, 3),
		Topics: []kafkaops.SurveyedTopic{topic("large", 90, 100, 0), topic("small", 10, 100, 0)},
		Groups: []kafkaops.SurveyedGroup{
			group("eager", 1, "large"), group("consumer", 2, "large", "small"), group("consumer", 2, "small"),
			group("consumer", 2, "small"), group("share", 40, "small", "gone"),
		},
	})
	if !slices.Equal(s.GroupKinds, []string{"consumer", "eager"}) || s.Members != 2 {
		t.Errorf("groups that read each byte 2.2 times became %v with %d members", s.GroupKinds, s.Members)
	}
}
