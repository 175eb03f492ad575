package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
)

func TestScheduleEndsOnPermanentErrorsAndRetriesOthers(t *testing.T) {
	away := &client.Refusal{Kind: adminv1.Refusal_UNAVAILABLE, Reason: backup.ReasonStoreUnavailable}
	noTopic := &client.Refusal{Kind: adminv1.Refusal_NOT_FOUND, Reason: "TOPIC_NOT_FOUND"}
	noBucket := &client.Refusal{Kind: adminv1.Refusal_PRECONDITION, Reason: backup.ReasonStoreUnusable}
	incomplete := &client.Refusal{Kind: adminv1.Refusal_PRECONDITION, Reason: backup.ReasonIncomplete}
	usage := &usageError{message: "no such scheme"}
	for name, one := range map[string]struct {
		results []error // of each backup; the last one is repeated
		did     string  // the seconds at which backups began, with + where pruning followed
		ends    error
	}{
		"all works":          {[]error{nil}, "0+ 60+ 120+", nil},
		"incomplete":         {[]error{incomplete}, "0+ 60+ 120+", incomplete},
		"wrong usage":        {[]error{usage}, "0", usage},
		"no topic":           {[]error{noTopic}, "0", noTopic},
		"no bucket":          {[]error{away, noBucket}, "0 5", noBucket},
		"wrong password":     {[]error{kerr.SaslAuthenticationFailed}, "0", kerr.SaslAuthenticationFailed},
		"an outage":          {[]error{away, away, nil}, "0 5 15+ 60+ 120+", nil},
		"an outage for good": {[]error{away}, "0 5 15 35 60 120", away},
		"topic deleted":      {[]error{nil, noTopic}, "0+ 60 65 75", noTopic},
		"topic made again":   {[]error{nil, noTopic, nil}, "0+ 60 65+ 120+", nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 150*time.Second)
			defer cancel()
			var did []string
			began := time.Now()
			err := backupSchedule{
				every: time.Minute,
				create: func() error {
					did = append(did, fmt.Sprint(time.Since(began).Seconds()))
					return one.results[min(len(did), len(one.results))-1]
				},
				prune:  func() error { did[len(did)-1] += "+"; return kerr.ClusterAuthorizationFailed },
				report: func(error) {},
			}.run(ctx)
			if got := strings.Join(did, " "); got != one.did || !errors.Is(err, one.ends) {
				t.Errorf("%s: got %q and %v, expected %q and %v", name, got, err, one.did, one.ends)
			}
		})
	}
}
