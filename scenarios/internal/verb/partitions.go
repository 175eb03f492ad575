package verb

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/spotcheck"
)

// deniedNamed is how many unreadable topics a line names.
const deniedNamed = 3

type sampleInputs struct {
	Names string        `json:"names" default:"*" doc:"topics, comma-separated, in which * stands for any text; empty: none. Those of the run are left out. The offsets of groups in them count too, but for an entry except-group:ID"`
	Every time.Duration `json:"every" default:"2s" doc:"shortest pause between two polls of their end offsets"`
	Since string        `json:"since" doc:"directory of an earlier run: what its partitions.compare saw last has to be there too"`
}

type sampleOutputs struct {
	TookMS float64 `json:"took_ms" doc:"how long the first poll took"`
	Denied string  `json:"denied" doc:"which topics the login lacks the ACL Read for, in one line; empty: none"`
}

type compareSamplesInputs struct {
	Within time.Duration `json:"within" default:"30s" doc:"how long to retry a partition that is unavailable or whose end offset has gone back"`
}

type compareSamplesOutputs struct {
	Partitions int64  `json:"partitions" doc:"partitions that were watched"`
	Moved      int64  `json:"moved" doc:"those with another leader, epoch or replicas at some poll"`
	Same       int64  `json:"same" doc:"partitions that still have their end offset, and every sample that has not expired"`
	EndOnly    int64  `json:"end_only" doc:"partitions that still have their end offset, but no sample to compare"`
	Lost       int64  `json:"lost" doc:"partitions that lack a record which could be read before"`
	Unknown    int64  `json:"unknown" doc:"partitions that could not be read or compared; and groups whose committed offsets are gone, went back or could not be read"`
	NotRead    int64  `json:"not_read" doc:"those of the unknown partitions that could not be read, and did not move"`
	Doubt      string `json:"doubt" doc:"why the first is unknown"`
	Summary    string `json:"summary" doc:"what was compared and what was not, in one line"`

	OutageMS     int64  `json:"outage_ms" doc:"the longest time for which one was seen without a leader that answers, or below min.insync.replicas"`
	StillDown    int64  `json:"still_down" doc:"partitions whose outage was not seen to end"`
	Availability string `json:"availability" doc:"which outages were seen, in one line"`
}

func init() {
	define(meta{
		name: "partitions.sample", risk: spec.ReadOnly,
		doc: "Note the end offsets of the cluster's existing topics, checksums of some records, and the offsets of groups, for " +
			"partitions.compare. It follows their ends until then, only reads, and joins no group.",
		command: "<note the offsets and some records of {names}>", note: "{denied}",
	}, partitionsSample, nil)
	define(meta{
		name: "partitions.compare", risk: spec.ReadOnly,
		doc:     "Check that the offsets and records that partitions.sample saw are still there. " + spotcheck.File + " in the run's directory has every partition.",
		command: "<read the same offsets again, and compare>", note: "partitions {partitions}, moved {moved}, lost {lost}",
		done: outcomes{isZero("lost", "summary"), isZero("unknown", "doubt")},
	}, partitionsCompare, nil)
}

// sampled is the watch of a run. Without topics it has begun, but has no watch.
type sampled struct {
	hasBegun bool
	client   *kgo.Client
	watch    *spotcheck.Watch
}

func (s *sampled) close() {
	if s.watch != nil {
		s.watch.Close()
		s.client.Close()
	}
	*s = sampled{}
}

func partitionsSample(ctx context.Context, env *ClusterEnv, in sampleInputs) (sampleOutputs, error) {
	s, start := owned[sampled](env), time.Now()
	s.close()
	names := runfile.ParseCompared(in.Names)
	if s.hasBegun = len(names) == 0; s.hasBegun {
		return sampleOutputs{}, nil
	}
	if in.Every <= 0 {
		return sampleOutputs{}, fmt.Errorf("every: got %s, expected more than 0", in.Every)
	}
	config := spotcheck.Config{Topics: names, Except: env.Topics, Every: in.Every}
	if in.Since != "" {
		marks, err := spotcheck.LoadMarks(in.Since)
		if err != nil {
			return sampleOutputs{}, fmt.Errorf("since: expected the directory of a run that has compared partitions: %w", err)
		}
		config.Since = marks
	}
	client, err := env.bootstrap().Login().Connect(kgo.ClientID("ister-scenario"))
	if err != nil {
		return sampleOutputs{}, fmt.Errorf("bootstrap addresses: %w", err)
	}
	watch, err := spotcheck.Begin(ctx, client, config)
	if err != nil {
		client.Close()
		return sampleOutputs{}, err
	}
	*s = sampled{true, client, watch}
	out := sampleOutputs{TookMS: since(start)}
	if denied := watch.Denied; len(denied) > 0 {
		out.Denied = fmt.Sprintf("this login lacks the ACL Read on %s (%d in all), so the comparison will be inconclusive",
			strings.Join(denied[:min(len(denied), deniedNamed)], ", "), len(denied))
	}
	return out, nil
}

func partitionsCompare(ctx context.Context, env *ClusterEnv, in compareSamplesInputs) (compareSamplesOutputs, error) {
	s := owned[sampled](env)
	switch {
	case !s.hasBegun:
		return compareSamplesOutputs{}, errors.New("nothing was sampled: this step belongs after partitions.sample")
	case s.watch == nil:
		if err := new(spotcheck.Marks).Save(env.Dir); err != nil {
			return compareSamplesOutputs{}, &EnvironmentError{err}
		}
		return compareSamplesOutputs{
			Summary: "nothing was compared, as no topic was named", Availability: "none was watched",
		}, nil
	}
	r, err := s.watch.Compare(ctx, in.Within)
	if err != nil {
		return compareSamplesOutputs{}, err
	}
	if err := errors.Join(r.Save(env.Dir), s.watch.Marks().Save(env.Dir)); err != nil {
		return compareSamplesOutputs{}, &EnvironmentError{err}
	}
	out := compareSamplesOutputs{
		Partitions: int64(len(r.Partitions)), Moved: r.Moved(), Same: r.Count(spotcheck.Same),
		EndOnly: r.Count(spotcheck.EndOnly), Lost: r.Count(spotcheck.Lost), Unknown: r.Doubts(),
		NotRead: r.Count(spotcheck.NotRead), Doubt: r.Doubt(), Summary: r.Summary(),
		StillDown: int64(len(r.StillDown())), Availability: r.Availability(),
	}
	if longest := r.LongestOutage(); longest != nil {
		out.OutageMS = longest.Outage.MS
	}
	return out, nil
}
