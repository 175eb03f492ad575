package ops

import (
	"context"

	"github.com/ister-mq/ister/admin/adminv1"
)

// FollowInput describes a new standby. The CLI reads it from the flags of topics create.
type FollowInput struct {
	Name              string
	Source            *adminv1.Source
	ReplicationFactor int32
	Config            map[string]string
	DryRun            bool
}

// FollowTopic creates a standby.
var FollowTopic = define(Op[FollowInput, *adminv1.FollowTopicResponse]{
	Info: Info{Risk: Additive, Short: "Create a standby of a topic"},
	Send: func(ctx context.Context, c Cluster, in FollowInput) (*adminv1.FollowTopicResponse, error) {
		return c.Topics.FollowTopic(ctx, &adminv1.FollowTopicRequest{
			Name: in.Name, Source: in.Source, ReplicationFactor: in.ReplicationFactor, Config: in.Config, DryRun: in.DryRun,
		})
	},
})

// StandbyInput names a standby.
type StandbyInput struct {
	Name string `arg:"NAME" of:"topic" doc:"the standby"`
}

// Standby reads the lag of a standby.
var Standby = define(Op[StandbyInput, *adminv1.Standby]{
	Info: Info{
		Command: "topics standby NAME", Risk: ReadOnly,
		Short: "Show the replication lag of a standby topic",
		Long: `Show the replication lag of a standby topic (topics create --follow).

LAG is how many offsets of the source have not arrived. The source is asked for its log end
offset during the command; when it does not answer, LAG is unknown. TIME LAG is for how
long the standby has lacked records that were due.`,
	},
	Send: func(ctx context.Context, c Cluster, in StandbyInput) (*adminv1.Standby, error) {
		r, err := c.Topics.GetStandby(ctx, &adminv1.GetStandbyRequest{Name: in.Name})
		return r.GetStandby(), err
	},
})

// PromoteTopicInput names a standby that is to take writes.
type PromoteTopicInput struct {
	Name           string `arg:"NAME" of:"topic" doc:"the standby"`
	Force          bool   `doc:"while the source answers, once the standby has all of it"`
	AcceptDataLoss bool   `doc:"also when records of the source are missing, or may be"`
	DryRun         bool
}

// PromoteTopic ends a standby's following.
var PromoteTopic = define(Op[PromoteTopicInput, *adminv1.PromoteTopicResponse]{
	Info: Info{
		Command: "topics promote NAME", Risk: Destructive,
		Short: "Let clients write to a standby topic when its source is lost",
		Long: `Let clients write to a standby topic when its source is lost.

It follows the source no longer, and cannot do so again. Records have the offsets that
they had, and consumer groups go on where they were.

For a planned change, stop the source's producers and give --force: it waits some seconds
for the last records and committed offsets, and refuses unless the source confirms that
none are missing. Without a flag, only the standby of a deleted source is promoted.
A source that does not answer may have records that the standby lacks. Only
--accept-data-loss gives those up.`,
		Example: `  ister admin topics promote orders --force
  ister admin topics promote orders --accept-data-loss --dry-run
  ister admin topics promote orders --accept-data-loss`,
	},
	Send: func(ctx context.Context, c Cluster, in PromoteTopicInput) (*adminv1.PromoteTopicResponse, error) {
		return c.Topics.PromoteTopic(ctx, &adminv1.PromoteTopicRequest{
			Name: in.Name, Force: in.Force || in.AcceptDataLoss, AcceptDataLoss: in.AcceptDataLoss, DryRun: in.DryRun,
		})
	},
})
