package adminapi

import (
	"context"
	"fmt"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/operation"
)

var balancingModes = map[metadata.BalancingMode]adminv1.Balancing_Mode{
	metadata.BalancingJoined: adminv1.Balancing_JOINED, metadata.BalancingOn: adminv1.Balancing_ON, metadata.BalancingOff: adminv1.Balancing_OFF,
}

// clock is how times of the day are written.
const clock = "15:04"

// GetBalancing tells when the controller evens out the nodes by itself.
func (s clusterService) GetBalancing(context.Context, *adminv1.GetBalancingRequest) (*adminv1.GetBalancingResponse, error) {
	balancing, waits := s.balancing(s.backend.Image())
	return &adminv1.GetBalancingResponse{Balancing: balancing, WaitsFor: waits}, nil
}

func (s clusterService) balancing(im *metadata.Image) (b *adminv1.Balancing, waits string) {
	b = &adminv1.Balancing{Mode: balancingModes[im.Balancing.Mode]}
	if !im.Balancing.Always() {
		b.From, b.Until = timeOfDay(im.Balancing.From), timeOfDay(im.Balancing.Until)
	}
	if after := im.Balancing.RebuildAfter; after != 0 {
		b.RebuildAfterSeconds = new(int32(after / time.Second))
	}
	if im.Balancing.Mode == metadata.BalancingOn {
		waits = operation.BalancingWaits(im, s.now())
	}
	return b, waits
}

func timeOfDay(minutes int) string { return fmt.Sprintf("%02d:%02d", minutes/60, minutes%60) }

// SetBalancing changes that.
func (s clusterService) SetBalancing(ctx context.Context, request *adminv1.SetBalancingRequest) (*adminv1.SetBalancingResponse, error) {
	wanted, err := balancingOf(request.GetBalancing())
	if err != nil {
		return nil, err
	}
	if wanted.RebuildAfter, err = rebuildAfterOf(s.backend.Image(), request.GetBalancing()); err != nil {
		return nil, err
	}
	already := s.backend.Image().Balancing == wanted
	command := &metadata.SetBalancing{Balancing: wanted}
	return proposeAnswering(ctx, s.service, command, func(d metadata.Decided) *adminv1.SetBalancingResponse {
		balancing, waits := s.balancing(d.After)
		return &adminv1.SetBalancingResponse{Balancing: balancing, WaitsFor: waits, Already: already}
	})
}

// rebuildAfterMin keeps a mere restart from moving data.
const rebuildAfterMin = 10 * time.Second

func rebuildAfterOf(im *metadata.Image, b *adminv1.Balancing) (time.Duration, error) {
	after := time.Duration(b.GetRebuildAfterSeconds()) * time.Second
	switch {
	case b.RebuildAfterSeconds == nil:
		return im.Balancing.RebuildAfter, nil
	case after == 0:
		return 0, nil
	case after < rebuildAfterMin:
		return 0, invalid("rebuild_after_seconds", after.String(), fmt.Sprintf("at least %v, or 0", rebuildAfterMin))
	}
	return after, nil
}

func balancingOf(b *adminv1.Balancing) (metadata.Balancing, error) {
	var out metadata.Balancing
	known := false
	for mode, name := range balancingModes {
		if name == b.GetMode() {
			out.Mode, known = mode, true
		}
	}
	if !known {
		return out, invalid("mode", b.GetMode().String(), "JOINED, ON or OFF")
	}
	if b.GetFrom() == "" && b.GetUntil() == "" {
		return out, nil
	}
	from, err := time.Parse(clock, b.GetFrom())
	until, err2 := time.Parse(clock, b.GetUntil())
	if err != nil || err2 != nil || from.Equal(until) {
		return out, invalid("between", fmt.Sprintf("%q and %q", b.GetFrom(), b.GetUntil()), "two times of the day in UTC, such as 22:00 and 06:00")
	}
	out.From, out.Until = from.Hour()*60+from.Minute(), until.Hour()*60+until.Minute()
	return out, nil
}
