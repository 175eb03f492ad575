package adminapi

import (
	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// brokersWanted is nil until the controller has decided for the first time.
func (s *service) brokersWanted() *adminv1.BrokersWanted {
	wish, isDecided := s.backend.BrokersWanted()
	if !isDecided {
		return nil
	}
	out := &adminv1.BrokersWanted{
		Brokers:         int32(wish.Brokers),
		Present:         int32(wish.Present()),
		Reason:          string(wish.Reason),
		Detail:          wish.Detail(),
		TargetLoadRatio: wish.Policy.Target,
		AddRacks:        wish.AddRacks(),
		RemoveBrokerIds: xslices.Map(wish.Remove(), func(id model.NodeID) int32 { return int32(id) }),
	}
	if wish.Lead > 0 {
		out.LeadTimeMs = new(wish.Lead.Milliseconds())
	}
	return out
}
