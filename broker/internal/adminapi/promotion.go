package adminapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// sourceAliveFor is how long after its last answer a source counts as alive.
	sourceAliveFor = 5 * time.Second
	// catchUpWait is how long a forced promotion waits for the standby to have everything, and quietFor how long the
	// source must take no record.
	catchUpWait = 8 * time.Second
	quietFor    = time.Second
	// carryTimeout bounds the last copy of the positions of groups.
	carryTimeout = 8 * time.Second
	// shortfallsMax bounds the partitions that one refusal names.
	shortfallsMax = 20
)

// PromoteTopic lets clients write to a standby topic, which follows its source no longer.
func (s topicsService) PromoteTopic(ctx context.Context, request *adminv1.PromoteTopicRequest) (
	*adminv1.PromoteTopicResponse, error,
) {
	if plan := new(promoted); resumed(ctx, plan) {
		return s.finishPromotion(ctx, plan, request.GetAcceptDataLoss())
	}
	t, err := s.standby(request.GetName())
	if err != nil {
		return nil, err
	}
	p := promotion{backend: s.backend, topic: t, isDryRun: request.GetDryRun()}
	p.reload = func() (*metadata.Topic, error) { return s.standby(request.GetName()) }
	status, err := p.run(ctx, request.GetForce(), request.GetAcceptDataLoss())
	if err != nil {
		return nil, err
	}
	return &adminv1.PromoteTopicResponse{Standby: standby(t, status), DryRun: request.GetDryRun()}, nil
}

// promoted is the plan that is written with a promotion: what the look at the source afterwards needs.
type promoted struct {
	ID      model.TopicID
	Name    model.TopicName
	Follows *metadata.Source
	Status  StandbyStatus
}

// finishPromotion answers for a standby that an earlier attempt has promoted.
func (s topicsService) finishPromotion(
	ctx context.Context, plan *promoted, acceptsLoss bool,
) (*adminv1.PromoteTopicResponse, error) {
	asStandby := metadata.Topic{ID: plan.ID, Name: plan.Name}
	if t := s.backend.Image().Topics.Get(plan.ID); t != nil {
		asStandby = *t
	}
	asStandby.Follows = plan.Follows
	p := promotion{backend: s.backend, topic: &asStandby}
	status, err := p.checkSource(ctx, plan.Status, acceptsLoss)
	if err != nil {
		return nil, err
	}
	return &adminv1.PromoteTopicResponse{Standby: standby(&asStandby, status)}, nil
}

// promotion is one attempt to promote a standby.
type promotion struct {
	backend interface {
		Standbys
		Propose(ctx context.Context, command metadata.Command) (any, error)
	}
	// topic is the standby as reload gave it last. It gets partitions while it catches up.
	topic    *metadata.Topic
	reload   func() (*metadata.Topic, error)
	isDryRun bool
}

// run returns how far the standby was when it was promoted.
func (p *promotion) run(ctx context.Context, force, acceptsLoss bool) (StandbyStatus, error) {
	status := p.backend.StandbyStatus(ctx, p.topic)
	var err error
	switch {
	case acceptsLoss:
		if !status.IsSourceLost {
			failed := p.carryGroups(ctx)
			if status = p.backend.StandbyStatus(ctx, p.topic); failed != nil {
				status.GroupsProblem = failed.Error()
			}
		}
	case force:
		status, err = p.catchUp(ctx, status)
	default:
		err = judgeLoss(p.topic, status)
	}
	if err != nil || p.isDryRun {
		return status, err
	}
	plan := promoted{ID: p.topic.ID, Name: p.topic.Name, Follows: p.topic.Follows, Status: status}
	if _, err := p.backend.Propose(withPlan(ctx, plan), &metadata.PromoteTopic{ID: p.topic.ID}); err != nil {
		return status, err
	}
	return p.checkSource(ctx, status, acceptsLoss)
}

// checkSource refuses a promotion that is done if the source has taken records since the status before it.
func (p *promotion) checkSource(ctx context.Context, status StandbyStatus, acceptsLoss bool) (StandbyStatus, error) {
	if status.IsSourceLost {
		return status, nil
	}
	// Nothing fences the producers of the source, so only a look afterwards shows what was left behind.
	late := overtaken(&status, p.backend.StandbyStatus(ctx, p.topic))
	if len(late) == 0 || acceptsLoss {
		return status, nil
	}
	return status, refusal.New(refusal.SourceAlive, p.topic.Name,
		fmt.Sprintf("%s is promoted, but %s took records meanwhile, which may be missing here: %s",
			p.topic.Name, p.topic.Follows, someOf(late)),
		"stop the producers of the source and copy these records; or delete the topic and follow anew, which loses "+
			"all that was written to it since the promotion")
}

func (p *promotion) carryGroups(ctx context.Context) error {
	if p.isDryRun {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, carryTimeout)
	defer cancel()
	return p.backend.CarryGroups(ctx, p.topic)
}

// catchUp waits until the source answers and takes no records, and the standby has all of its records and positions.
func (p *promotion) catchUp(ctx context.Context, status StandbyStatus) (StandbyStatus, error) {
	deadline := time.Now().Add(catchUpWait)
	for {
		before := status
		var err error
		if status, err = p.lookAgain(ctx); err != nil {
			return before, err
		}
		if err = judgeWhole(p.topic, before, status); err == nil {
			if err = p.carryGroups(ctx); err == nil {
				status.GroupsProblem = ""
				return status, nil
			}
			err = refusal.New(refusal.NotInSync, p.topic.Name,
				fmt.Sprintf("the positions of groups have not all arrived: %v", err),
				"repeat, or give --accept-data-loss to go on with the positions that are here")
		}
		if time.Now().After(deadline) {
			return status, err
		}
	}
}

// lookAgain returns the status after quietFor.
func (p *promotion) lookAgain(ctx context.Context) (StandbyStatus, error) {
	if err := sleep.For(ctx, quietFor); err != nil {
		return StandbyStatus{}, err
	}
	t, err := p.reload()
	if err != nil {
		return StandbyStatus{}, err
	}
	if t.ID != p.topic.ID {
		return StandbyStatus{}, refusal.New(refusal.TopicNotFound, t.Name, "the standby was deleted meanwhile",
			"see `topics list`").Then(refusal.ListTopics)
	}
	p.topic = t
	return p.backend.StandbyStatus(ctx, t), nil
}

// isAlive reports that the source is not known to be lost. The leaders may reach it while this node does not.
func isAlive(status StandbyStatus) bool {
	return !status.IsSourceLost || slices.ContainsFunc(status.Partitions, func(p StandbyPartition) bool {
		return !p.Seen.IsZero() && time.Since(p.Seen) < sourceAliveFor
	})
}

// acceptAdvice ends the advice of a refusal that only the acceptance of a loss overrides.
const acceptAdvice = "to promote it all the same, give --accept-data-loss"

// errSilent refuses to take a source that does not answer for one that has no further records.
func errSilent(t *metadata.Topic) error {
	return refusal.New(refusal.NotInSync, t.Name,
		fmt.Sprintf("%s does not answer, so it may have records that the standby lacks", t.Follows),
		"repeat with --force when it answers again; if it is lost for good, give --accept-data-loss")
}

// judgeLoss refuses to promote a standby unless its source was deleted, and no record is known to be missing.
func judgeLoss(t *metadata.Topic, status StandbyStatus) error {
	if isAlive(status) {
		message := fmt.Sprintf("%s answers, and its producers would write to two topics", t.Follows)
		if first := status.Partitions[0]; first.SourceEnd == nil && first.Problem != "" {
			message = fmt.Sprintf("%s is not known to be lost, and its producers would write to two topics (%s)",
				t.Follows, first.Problem)
		}
		return refusal.New(refusal.SourceAlive, t.Name, message,
			"if it is lost, repeat in some seconds; otherwise stop its producers and repeat with --force")
	}
	if !status.IsSourceDeleted {
		return errSilent(t)
	}
	var missing []string
	for _, p := range status.Partitions {
		subject := fmt.Sprintf("%s/%d", t.Name, p.Partition)
		if p.End == nil {
			return refusal.New(refusal.UnknownHealth, subject, fmt.Sprintf("partition %d: %s", p.Partition, p.Problem),
				"wait until it has a leader that answers; "+acceptAdvice)
		}
		if p.Seen.IsZero() && p.Behind < sourceAliveFor {
			return refusal.New(refusal.UnknownHealth, subject,
				fmt.Sprintf("partition %d has a new leader, which does not know yet whether the source answers",
					p.Partition),
				"repeat in some seconds")
		}
		if p.LastSourceEnd != nil && *p.LastSourceEnd > *p.End {
			missing = append(missing,
				fmt.Sprintf("partition %d lacks the offsets %d to %d", p.Partition, *p.End, *p.LastSourceEnd-1))
		}
	}
	if len(missing) > 0 {
		return refusal.New(refusal.NotInSync, t.Name,
			fmt.Sprintf("%s was deleted before all of it had arrived: %s", t.Follows, someOf(missing)), acceptAdvice)
	}
	return judgeSchemas(t, status)
}

// judgeSchemas refuses a standby whose producers, and maybe its records, use an id that means another schema here.
func judgeSchemas(t *metadata.Topic, status StandbyStatus) error {
	if !status.HasSchemaClash {
		return nil
	}
	return refusal.New(refusal.NotInSync, t.Name, status.SchemasProblem,
		"repeat when `topics standby` no longer says so")
}

// judgeWhole refuses unless the standby has all that the source has, and the source has taken nothing since before.
func judgeWhole(t *metadata.Topic, before, now StandbyStatus) error {
	var missing []string
	isWritten, isQuiet := false, len(before.Partitions) == len(now.Partitions)
	for i, p := range now.Partitions {
		if words := shortfall(p); words != "" {
			missing = append(missing, words)
		}
		if i >= len(before.Partitions) || before.Partitions[i].SourceEnd == nil || p.SourceEnd == nil {
			isQuiet = false
		} else if *before.Partitions[i].SourceEnd != *p.SourceEnd {
			isWritten = true
		}
	}
	switch {
	case now.IsSourceDeleted:
		return refusal.New(refusal.NotInSync, t.Name,
			fmt.Sprintf("%s was deleted, so the standby cannot be compared with it", t.Follows),
			"to keep what the standby has, repeat without --force")
	case !isAlive(now):
		return errSilent(t)
	case isWritten:
		message := fmt.Sprintf("%s still takes records, which would not arrive", t.Follows)
		if len(missing) > 0 {
			message += ": " + someOf(missing)
		}
		return refusal.New(refusal.SourceAlive, t.Name, message, "stop its producers and repeat; "+acceptAdvice)
	case len(missing) > 0:
		return refusal.New(refusal.NotInSync, t.Name,
			fmt.Sprintf("the standby does not have all of %s: %s", t.Follows, someOf(missing)),
			"repeat when `topics standby` shows that nothing is lacking; "+acceptAdvice)
	case !isQuiet:
		return refusal.New(refusal.NotInSync, t.Name,
			fmt.Sprintf("it is not known yet whether %s still takes records", t.Follows), "repeat in some seconds")
	}
	return judgeSchemas(t, now)
}

// shortfall says what a partition lacks; "": nothing.
func shortfall(p StandbyPartition) string {
	var words []string
	lacks, isKnown := p.lacks()
	if !isKnown {
		return fmt.Sprintf("what partition %d lacks is unknown (%s)", p.Partition, p.Problem)
	}
	if p.Expired > 0 {
		words = append(words, fmt.Sprintf("has deleted the offsets %d to %d, which the source keeps",
			int64(*p.Start)-p.Expired, *p.Start-1))
	}
	if lacks > 0 {
		lacking := fmt.Sprintf("lacks the offsets %d to %d", *p.End, *p.SourceEnd-1)
		if p.OpenTransaction != nil {
			lacking += fmt.Sprintf(" (a transaction is open at the source from offset %d)", *p.OpenTransaction)
		} else if p.Problem != "" {
			lacking += " (" + p.Problem + ")"
		}
		words = append(words, lacking)
	} else if p.Start == nil && p.Problem != "" { // The source has a partition more, which is empty.
		words = append(words, "is not there yet")
	}
	if len(words) == 0 {
		return ""
	}
	return fmt.Sprintf("partition %d %s", p.Partition, strings.Join(words, " and "))
}

// overtaken raises the source's ends in status to those of a later look, and names the partitions that then lack
// records. The ends of the standby stay, since clients may have written to it.
func overtaken(status *StandbyStatus, later StandbyStatus) (late []string) {
	for i, p := range later.Partitions {
		p.SourceEnd = cmp.Or(p.SourceEnd, p.LastSourceEnd)
		if i >= len(status.Partitions) {
			status.Partitions = append(status.Partitions, p)
		}
		one := &status.Partitions[i]
		if p.SourceEnd == nil || one.End == nil || one.SourceEnd == nil || *p.SourceEnd <= *one.End {
			continue
		}
		one.SourceEnd = new(max(*one.SourceEnd, *p.SourceEnd))
		late = append(late, fmt.Sprintf("partition %d, offsets %d to %d", one.Partition, *one.End, *one.SourceEnd-1))
	}
	return late
}

func someOf(shortfalls []string) string {
	if more := len(shortfalls) - shortfallsMax; more > 0 {
		shortfalls = append(shortfalls[:shortfallsMax:shortfallsMax], fmt.Sprintf("and %d partitions more", more))
	}
	return strings.Join(shortfalls, "; ")
}
