package realnode

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	standbyPart  = "standby"
	sourceTopic  = "origin"
	standbyTopic = "origin-standby"
	standbyTask  = "promote the standby"
	// promoteTimeout is what the admin client allows a change.
	promoteTimeout = 30 * time.Second
	catchUpBound   = 90 * time.Second
	statusPause    = 700 * time.Millisecond
)

func init() { namedParts[standbyPart] = newStandby }

// Where the two topics are. The first cluster has the faults of the plan, and its neighbour some of its own.
const (
	bothInFirst = iota
	sourceInFirst
	standbyInFirst
	standbyLayouts
)

// How a standby comes to be promoted.
const (
	plannedChange   = "planned"   // the producers are stopped, then --force
	carelessChange  = "careless"  // --force is tried beside the producers first
	sourceDeleted   = "deleted"   // the source is deleted under its producers
	sourceRecreated = "recreated" // and another topic takes its name
	lossAccepted    = "accepted"  // --accept-data-loss beside the producers
)

var standbyEndings = []string{plannedChange, carelessChange, sourceDeleted, sourceRecreated, lossAccepted}

// standbyPlan is what a seed draws for its standby. Consecutive seeds go through every layout with every ending.
type standbyPlan struct {
	layout         int
	ending         string
	neighbourNodes int
	partitions     int32
	// isPatient: the promotion waits until the faults are over and the standby has caught up.
	isPatient                                 bool
	isCompacted, isRolling, isLate, hasFilter bool
	length                                    time.Duration // of the time in which the standby follows
}

func drawStandby(c *cluster, random *rand.Rand) standbyPlan {
	p := standbyPlan{
		layout: int(c.setup.Seed % standbyLayouts), ending: standbyEndings[c.setup.Seed%uint64(len(standbyEndings))],
		neighbourNodes: 1, partitions: 2 + random.Int32N(2), isPatient: random.IntN(2) == 0,
		isLate: random.IntN(8) == 0, hasFilter: random.IntN(8) == 0,
	}
	// A filter can take the last record of a log's last batch, and the reader that judges a restore waits for that one.
	p.hasFilter = p.hasFilter && !c.plan.has(backupPart)
	if random.IntN(8) == 0 {
		p.neighbourNodes = 3
	}
	kind := random.IntN(4)
	p.isCompacted, p.isRolling = kind == 0, kind == 1
	faults := 5 * time.Second
	for _, f := range c.plan.faults {
		faults = max(faults, f.at+f.length)
	}
	p.length = time.Duration(random.Int64N(int64(faults)))
	return p
}

// standby has a topic followed while it is written, read and changed, and promotes the standby at some moment.
type standby struct {
	load   *load
	plan   standbyPlan
	random *rand.Rand // of run
	http   *http.Client
	work   sync.WaitGroup

	from, to *cluster // of the source and of the standby
	ledger   *ledger
}

func newStandby(l *load) activity {
	random := rand.New(rand.NewPCG(l.cluster.setup.Seed, 0x57a9))
	s := &standby{load: l, plan: drawStandby(l.cluster, random), random: random, from: l.cluster, to: l.cluster}
	s.http = &http.Client{Timeout: promoteTimeout, Transport: l.cluster.operator.http.Transport}
	return s
}

// begin makes the promotion a task of the operator, so that the cluster is not judged before it.
func (s *standby) begin() {
	c := s.load.cluster
	c.operator.note(standbyTask, fmt.Sprintf("%+v", s.plan))
	s.work.Go(func() {
		if s.run() {
			c.operator.mu.Lock()
			defer c.operator.mu.Unlock()
			delete(c.operator.tasks, standbyTask)
		}
	})
}

func (s *standby) goesOn() bool { return true }
func (s *standby) rest()        { s.work.Wait() }
func (s *standby) judge()       {} // run has done that
func (s *standby) close()       { s.work.Wait() }

func (s *standby) topics(url string) adminv1connect.TopicsServiceClient {
	return adminv1connect.NewTopicsServiceClient(s.http, url)
}

// run is false when the run has ended before it.
func (s *standby) run() bool {
	c := s.load.cluster
	var neighbour *cluster
	if s.plan.layout != bothInFirst {
		if neighbour = c.newNeighbour(standbyPart, s.plan.neighbourNodes); neighbour == nil {
			return false
		}
		if s.plan.layout == sourceInFirst {
			s.to = neighbour
		} else {
			s.from = neighbour
		}
	}
	if !s.createSource(s.plan.partitions) {
		return false
	}
	s.ledger = newLedger(s.from, s.plan)
	defer s.ledger.stop()
	s.ledger.start()
	_ = sleep.For(c.ctx, time.Duration(s.random.Int64N(int64(time.Second))))
	if !s.follow() {
		return false
	}
	var troubles sync.WaitGroup
	defer troubles.Wait()
	if neighbour != nil {
		random := rand.New(rand.NewPCG(s.random.Uint64(), 0))
		troubles.Go(func() { s.trouble(neighbour, random) })
	}
	s.change()
	if s.plan.isPatient {
		troubles.Wait()
		if !s.catchesUp() {
			return false
		}
	}
	if !s.end() {
		return false
	}
	c.count("promotions", 1)
	s.ledger.stop()
	return s.judgePromoted()
}

func (s *standby) createSource(partitions int32) bool {
	config := map[string]string{metadata.KeySegmentBytes: "16384", metadata.KeyRetentionMs: "-1"}
	if s.plan.isCompacted {
		config[metadata.KeyCleanup], config[metadata.KeyDirtyRatio] = metadata.CleanupCompact, "0.1"
	}
	if s.plan.isRolling {
		config[metadata.KeyRetentionBytes] = strconv.Itoa(sourceRetentionBytes)
	}
	return s.from.operator.createTopic(sourceTopic, partitions, config)
}

func (s *standby) follow() bool {
	request := &adminv1.FollowTopicRequest{
		Name: standbyTopic, Source: &adminv1.Source{Topic: sourceTopic},
		Config: map[string]string{metadata.KeySegmentBytes: "16384", metadata.KeyDirtyRatio: "0.1"},
	}
	if s.from != s.to {
		request.Source.Cluster = strings.Join(s.from.brokerAddrs(), ",")
		request.ReplicationFactor = int32(min(3, s.to.plan.nodes))
	}
	if s.plan.isLate {
		request.Source.Delay = durationpb.New(time.Second)
	}
	if s.plan.hasFilter {
		request.Source.Keys = filteredKeys.String()
	}
	return s.to.operator.do("follow "+sourceTopic, func(ctx context.Context, url string) error {
		_, err := s.topics(url).FollowTopic(ctx, request)
		return unless(err, connect.CodeAlreadyExists)
	})
}

// trouble restarts machines of the neighbour, and cuts it off from the first cluster.
func (s *standby) trouble(neighbour *cluster, random *rand.Rand) {
	c := s.load.cluster
	for range 2 {
		_ = sleep.For(c.ctx, time.Duration(random.Int64N(int64(s.plan.length/2+1))))
		m := neighbour.machine(1 + random.IntN(neighbour.plan.nodes))
		end := m.on
		switch kind := random.IntN(3); {
		case c.ctx.Err() != nil:
			return
		case kind == 0:
			c.sayf("standby: %v loses power", m)
			m.powerOff(random.Uint64())
		case kind == 1:
			c.sayf("standby: %v is killed", m)
			m.off(false)
		default:
			c.sayf("standby: %v is cut off from the first cluster", m)
			var links [][2]*machine
			for _, other := range c.all() {
				links = append(links, [2]*machine{m, other}, [2]*machine{other, m})
			}
			end = c.cutLinks(links)
		}
		_ = sleep.For(c.ctx, time.Duration(random.Int64N(int64(shortLength))))
		end()
	}
}

// change has the operator look at the standby and change both topics, for as long as the plan says.
func (s *standby) change() {
	c := s.load.cluster
	admin := kadm.NewClient(s.from.load.client())
	defer admin.Close()
	for end := time.Now().Add(s.plan.length); time.Now().Before(end) && c.ctx.Err() == nil; {
		_ = sleep.For(c.ctx, max(statusPause, s.plan.length/20))
		s.status()
		ctx, cancel := context.WithTimeout(c.ctx, callTimeout)
		switch s.random.IntN(16) {
		case 0, 1:
			want := s.ledger.partitionCount() + 1
			made, err := admin.UpdatePartitions(ctx, int(want), sourceTopic)
			if err == nil && (made.Error() == nil || errors.Is(made.Error(), kerr.InvalidPartitions)) {
				s.ledger.grown(want)
			}
		case 2:
			if !s.plan.isCompacted {
				var before kadm.Offsets
				before.AddOffset(sourceTopic, 0, s.ledger.giveUp(0), -1)
				_, _ = admin.DeleteRecords(ctx, before) // The ledger allows for either outcome.
			}
		case 3:
			year := []kadm.AlterConfig{{Name: metadata.KeyRetentionMs, Value: new("31536000000")}}
			_, _ = admin.AlterTopicConfigs(ctx, year, sourceTopic) // Neither outcome deletes a record.
		case 4:
			if s.to.operator.deleteTopic(standbyTopic) && s.follow() {
				s.ledger.forgetStandby()
			}
		}
		cancel()
	}
}

// status asks some node how far the standby is, and judges the answer. It is nil without one.
func (s *standby) status() *adminv1.Standby {
	all := s.to.all()
	m := all[s.random.IntN(len(all))]
	if m.running() == nil || m.isRemoved() {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.to.ctx, callTimeout)
	defer cancel()
	before := s.ledger.snapshot()
	r, err := s.topics("http://"+m.config.AdminAddr).GetStandby(ctx, &adminv1.GetStandbyRequest{Name: standbyTopic})
	if err != nil {
		return nil
	}
	s.ledger.judgeStatus(r.GetStandby(), before)
	return r.GetStandby()
}

// catchesUp waits for the faults to end, and then for the records and the positions that the source has.
func (s *standby) catchesUp() bool {
	c := s.load.cluster
	for !s.load.calm.Load() && c.ctx.Err() == nil {
		_ = sleep.For(c.ctx, statusPause)
	}
	goal := s.ledger.snapshot()
	reader := s.to.load.client()
	defer reader.Close()
	lacking := func() string {
		_ = sleep.For(c.ctx, statusPause)
		told := s.status()
		partitions := told.GetPartitions()
		for p, end := range goal.ends {
			if p >= len(partitions) || partitions[p].GetEndOffset().GetValue() < end ||
				partitions[p].GetProblem() != "" {
				return fmt.Sprintf("partition %d is to reach offset %d: %v", p, end, told)
			}
		}
		return goal.behindIn(c.ctx, reader)
	}
	if !c.until("let the standby catch up", catchUpBound, lacking) {
		return false
	}
	s.ledger.carried(goal)
	return true
}

// end promotes the standby in the way of the plan.
func (s *standby) end() bool {
	request := &adminv1.PromoteTopicRequest{Name: standbyTopic}
	switch s.plan.ending {
	case carelessChange:
		request.Force = true
		m := s.to.machine(1)
		if m.running() != nil && s.promote(s.to.ctx, "http://"+m.config.AdminAddr, request) == nil {
			return true
		}
		s.ledger.stop()
	case plannedChange:
		request.Force = true
		s.ledger.stop()
	case lossAccepted:
		request.AcceptDataLoss = true
	case sourceDeleted, sourceRecreated:
		if s.plan.ending == sourceRecreated && !s.to.until("meet the source", healBound, s.unidentified) {
			return false
		}
		s.ledger.distrust()
		if !s.from.operator.deleteTopic(sourceTopic) {
			return false
		}
		s.ledger.stop()
		if s.plan.ending == sourceRecreated && !s.impersonate() {
			return false
		}
	}
	return s.to.operator.do("promote "+standbyTopic, func(ctx context.Context, url string) error {
		err := s.promote(ctx, url, request)
		if !request.GetForce() && err != nil && strings.Contains(err.Error(), "was deleted before all of it") {
			request.AcceptDataLoss = true
		}
		return err
	})
}

// unidentified says so while the standby has never reached its source, and could not tell it from a later topic.
func (s *standby) unidentified() string {
	if t := s.to.image().TopicByKafkaName(standbyTopic); t == nil || t.Follows.ID.IsZero() {
		return "the standby does not know the id of its source"
	}
	return ""
}

// impersonate creates another topic with the name of the source, and leaves the standby time to be taken in.
func (s *standby) impersonate() bool {
	if !s.createSource(s.ledger.partitionCount() + 1) {
		return false
	}
	other := newLedger(s.from, s.plan)
	other.name, other.positionsFrom = "other", 1e6
	other.start()
	_ = sleep.For(s.from.ctx, 7*time.Second)
	other.stop()
	return true
}

// promote asks once, and judges what a promotion says.
func (s *standby) promote(ctx context.Context, url string, request *adminv1.PromoteTopicRequest) error {
	before := s.ledger.snapshot()
	r, err := s.topics(url).PromoteTopic(ctx, request)
	if err != nil {
		if t := s.to.image().TopicByKafkaName(standbyTopic); t != nil && t.Follows == nil {
			return nil // The answer was lost, or told of records that came at the last moment.
		}
		return err
	}
	s.ledger.judgeStatus(r.GetStandby(), before)
	if !request.GetForce() {
		return nil
	}
	isMissing := func(p *adminv1.StandbyPartition) bool { return p.GetLacks() == nil || p.GetLacks().GetValue() > 0 }
	if slices.ContainsFunc(r.GetStandby().GetPartitions(), isMissing) {
		s.to.fail("standby-whole", "--force promoted a standby that may lack records: %v", r.GetStandby())
	} else {
		s.ledger.carried(before)
		s.to.count("whole promotions", 1)
	}
	return nil
}
