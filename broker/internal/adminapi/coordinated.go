package adminapi

import (
	"net/http"

	"github.com/ister-mq/ister/broker/internal/model"
)

// hereIfKnown serves a list of what an internal topic holds on this node, which needs no quorum. A node that knows no
// such topic forwards the request: its metadata may be old, and only the controller can say that there is nothing.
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
