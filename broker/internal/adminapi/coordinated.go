package adminapi

import (
	"net/http"

	"github.com/ister-mq/ister/broker/internal/model"
)

// hereIfKnown answers a request for a list here, without a quorum, if this node knows the internal topic. Otherwise it
// forwards the request: this node's metadata may be old, and only the controller can say that there is nothing.
func hereIfKnown(backend Backend, topic model.TopicName, local, forward http.Handler) http.Handler {
	local = http.MaxBytesHandler(local, groupsRequestMax)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if backend.Image().Topic(topic) == nil {
			forward.ServeHTTP(w, r)
		} else {
			local.ServeHTTP(w, r)
		}
	})
}
