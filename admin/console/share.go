package console

import (
	"context"
	"fmt"
	"net/http"
	"strconv"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
)

// share answers GET /ui/share?broker=4 with the result that `brokers add --wait` has for that broker.
func (o Options) share(w http.ResponseWriter, r *http.Request) {
	given := r.URL.Query().Get("broker")
	id, err := strconv.ParseInt(given, 10, 32)
	if err != nil {
		writeError(w, http.StatusBadRequest, fmt.Errorf("broker: got %.40q, expected the id of a broker", given))
		return
	}
	o.asCaller(w, r, func(ctx context.Context, admin *client.Client) (any, error) {
		return resultOf(ops.Cluster{Client: admin}.ShareResult(ctx, int32(id))), nil
	})
}

var extents = map[client.Extent]string{client.Done: "done", client.Partly: "partly", client.Unknown: "unknown"}

// resultOf is a result as the page reads it: its extent, and unless that is done the fields of a refusal.
func resultOf(r client.Result) map[string]any {
	out := map[string]any{}
	if err := r.Err(); err != nil {
		out = problemOf(err)
	}
	out["extent"] = extents[r.Extent]
	return out
}
