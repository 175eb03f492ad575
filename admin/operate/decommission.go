package operate

import (
	"context"
	"fmt"
	"strings"

	"github.com/ister-mq/ister/admin/ops"
)

// decommission asks for brokers that leave for one reason in one request. So the cluster judges what is left without
// all of them, and moves no replica from one to another.
func (o *operator) decommission(ctx context.Context, now look, actions ...Action) error {
	request := ops.DecommissionInput{Reason: "kubernetes: " + actions[0].Why}
	var ids []string
	for _, a := range actions {
		// The claim is marked first, so that a later operator knows whose wish it was.
		if claim := now.claims[a.Ordinal]; claim != nil {
			if err := o.kube.annotate(ctx, claim, map[string]string{leavingAnnotation: "true"}); err != nil {
				return err
			}
		}
		request.NodeIDs = append(request.NodeIDs, a.Node)
		ids = append(ids, fmt.Sprint(a.Node))
	}
	who, leave := "broker "+ids[0], "leaves"
	if len(ids) > 1 {
		who, leave = "brokers "+strings.Join(ids, ", "), "leave"
	}
	begun, err := ops.Decommission.Call(ctx, now.client, request)
	if err != nil {
		o.tell(ctx, now.set, "Warning", "CannotLeave", fmt.Sprintf("%s cannot leave: %v", who, err))
		return nil // The next pass asks again.
	}
	for _, f := range begun.GetWarnings() {
		reason := "QuorumWeakened"
		if f.GetCode() == "CAPACITY_AT_RISK" {
			reason = "CapacityAtRisk"
		}
		o.tell(ctx, now.set, "Warning", reason, fmt.Sprintf("%s %s; %s", who, leave, f.GetMessage()))
	}
	for _, a := range actions {
		o.tell(ctx, now.set, "Normal", "Scaling", a.String())
	}
	return nil
}
