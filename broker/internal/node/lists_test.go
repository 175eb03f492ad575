package node

import (
	"strings"
	"testing"
	"time"
)

// A node that has not heard of the first group or transaction must not say that there is none.
func TestNodeThatIsCutOffListsNothingWrong(t *testing.T) {
	withAdminRig(t, nil, func(t *testing.T, r *adminRig) {
		lists := map[string]string{"ListGroups": "billing", "ListTransactions": "payer"}
		for method := range lists {
			for _, n := range r.nodes {
				if answer, err := r.send(n, method, `{}`); err != nil || answer != "{}" {
					t.Errorf("%s at %s of a new cluster: %s, %v", method, n.host, answer, err)
				}
			}
		}
		behind := r.others(r.controller())[1]
		r.cut(behind)
		r.wait(time.Minute)
		groupAtZero(r)
		openTransaction(r)
		for method, id := range lists {
			if answer, err := r.send(behind, method, `{}`); err == nil {
				t.Errorf("%s at the node that is cut off: %s", method, answer)
			}
			if answer, err := r.call(behind, method, `{}`, time.Minute); err != nil || !strings.Contains(answer, id) {
				t.Errorf("%s by a client that knows the other nodes: %s, %v", method, answer, err)
			}
		}
	})
}
