package console

import (
	"context"
	"net/http"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
)

// actionsMax bounds the actions of one request for rights.
const actionsMax = 8

// rights answers GET /ui/rights?resource=topic:orders&action=write&action=delete with {"write": true, "delete": false}.
func (o Options) rights(w http.ResponseWriter, r *http.Request) {
	resource, actions := r.URL.Query().Get("resource"), r.URL.Query()["action"]
	o.asCaller(w, r, func(ctx context.Context, admin *client.Client) (any, error) {
		return rightsOn(ctx, admin, resource, actions[:min(len(actions), actionsMax)]...)
	})
}

// rightsOn says which buttons the page of a resource has. This is a courtesy: the cluster decides each request, so a
// permission that cannot be checked counts as granted.
func rightsOn(ctx context.Context, admin *client.Client, resource string, actions ...string) (map[string]bool, error) {
	who, err := admin.Access.GetAccess(ctx, &adminv1.GetAccessRequest{})
	if err != nil {
		return nil, err
	}
	may := map[string]bool{}
	for _, action := range actions {
		may[action] = true
		if who.GetEnabled() {
			question := ops.Question{User: who.GetPrincipal(), Action: action, Resource: resource}
			decision, err := ops.Explain.Call(ctx, admin, question)
			may[action] = err != nil || decision.GetAllowed()
		}
	}
	return may, nil
}
