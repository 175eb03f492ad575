package standby

import (
	"context"
	"log/slog"
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// toldSettings is a source that only answers for its settings.
type toldSettings struct {
	source
	told map[string]string
	err  error
}

func (s toldSettings) settings(context.Context) (map[string]string, error) { return s.told, s.err }

func (toldSettings) describe(context.Context, model.TopicID) (layout, error) { return layout{}, nil }

// altered is a cluster that remembers the settings which were proposed.
type altered struct {
	*fakeCluster
	set map[string]string
}

func (a *altered) Propose(_ context.Context, c metadata.Command) (any, error) {
	a.set = c.(*metadata.AlterTopic).Set
	return nil, nil
}

func TestAStandbyDeletesNothingThatItsSourceMayKeep(t *testing.T) {
	type settings = map[string]string
	ms := func(value string) settings { return settings{metadata.KeyRetentionMs: value} }
	policy := func(value string) settings { return settings{metadata.KeyCleanup: value} }
	const hour, month, year = "3600000", "2592000000", "31536000000"
	for name, c := range map[string]struct {
		own, theirs, want settings
		err               error
		isNew             bool
	}{
		"the source keeps more":       {theirs: ms(month), want: ms(month)},
		"and later more still":        {own: ms(month), theirs: ms(year), want: ms(year)},
		"and later all":               {own: ms(year), theirs: ms("-1"), want: ms("-1")},
		"the source keeps less":       {own: ms(year), theirs: ms(hour)},
		"it was told to keep less":    {own: ms(hour), theirs: ms(year)},
		"the source compacts":         {theirs: policy("compact"), want: policy("compact"), isNew: true},
		"the source compacts later":   {theirs: policy("compact"), want: ms("-1")},
		"the source stops expiring":   {own: policy("compact,delete"), theirs: policy("compact"), want: policy("compact")},
		"the source begins to expire": {own: policy("compact"), theirs: policy("compact,delete")},
		"it was told not to compact":  {own: policy("delete"), theirs: policy("compact"), want: ms("-1")},
		"the source stops compacting": {
			own: policy("compact"), theirs: policy("delete"),
			want: settings{metadata.KeyCleanup: "delete", metadata.KeyRetentionMs: "-1", metadata.KeyRetentionBytes: "-1"},
		},
		"the login may not ask": {err: kerr.TopicAuthorizationFailed, want: ms("-1")},
		"a tiered one cannot compact": {
			own: settings{metadata.KeyRemoteStorage: "true"}, theirs: policy("compact"), want: ms("-1"), isNew: true,
		},
	} {
		own := &altered{fakeCluster: newFakeCluster(t)}
		own.topic.Config = c.own
		s := &Standbys{cfg: Config{Control: own, Logger: slog.New(slog.DiscardHandler)}}
		err := s.takeSettings(t.Context(), toldSettings{told: c.theirs, err: c.err}, &own.topic, c.isNew)
		if err != nil || !maps.Equal(own.set, c.want) {
			t.Errorf("%s: got %v and %v, expected %v", name, own.set, err, c.want)
		}
	}
}
