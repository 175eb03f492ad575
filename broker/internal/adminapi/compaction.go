package adminapi

import (
	"context"
	"net/http"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// hereWithoutController serves a request on this node while it knows no controller, and forwards it otherwise. Leaders
// compact without a quorum too, so a backup must be able to hold them then.
func hereWithoutController(backend Backend, local, forward http.Handler) http.Handler {
	local = http.MaxBytesHandler(local, groupsRequestMax)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, isKnown := backend.Controller(); isKnown {
			forward.ServeHTTP(w, r)
		} else {
			local.ServeHTTP(w, r)
		}
	})
}

// HoldCompaction begins or renews a time in which no compaction of some topics begins.
func (s topicsService) HoldCompaction(ctx context.Context,
	request *adminv1.HoldCompactionRequest) (*adminv1.HoldCompactionResponse, error) {
	command := &metadata.HoldCompaction{ID: request.GetHoldId()}
	if (command.ID == "") == (len(request.GetTopicIds()) == 0) {
		return nil, invalid("topic_ids and hold_id", "both or neither", "one of them")
	}
	for _, text := range request.GetTopicIds() {
		id, err := model.ParseTopicID(text)
		if err != nil {
			return nil, invalid("topic_ids", text, "a topic_id as ListTopics gives it")
		}
		command.Topics = append(command.Topics, id)
	}
	result, err := s.backend.Propose(ctx, command)
	if err != nil {
		return nil, err
	}
	return &adminv1.HoldCompactionResponse{HoldId: result.(*metadata.HoldResult).ID}, nil
}

// ReleaseCompaction ends a hold.
func (s topicsService) ReleaseCompaction(ctx context.Context,
	request *adminv1.ReleaseCompactionRequest) (*adminv1.ReleaseCompactionResponse, error) {
	_, err := s.backend.Propose(ctx, &metadata.ReleaseCompaction{ID: request.GetHoldId()})
	return &adminv1.ReleaseCompactionResponse{}, err
}
