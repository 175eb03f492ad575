package operate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

// autoscaleAnnotation of the StatefulSet has the Bounds, as MIN-MAX. Without it the operator sets no size.
const autoscaleAnnotation = "ister-mq.io/autoscale"

// replicasMax is the largest size that the chart accepts.
const replicasMax = 1000

// parseBounds reads the annotation's value. An empty one gives the zero Bounds.
func parseBounds(text string) (Bounds, error) {
	var b Bounds
	if text == "" {
		return b, nil
	}
	_, err := fmt.Sscanf(text, "%d-%d", &b.Min, &b.Max)
	isWhole := err == nil && text == fmt.Sprintf("%d-%d", b.Min, b.Max)
	if !isWhole || b.Min < 1 || b.Min > b.Max || b.Max > replicasMax {
		return Bounds{}, fmt.Errorf("annotation %s: got %q, expected MIN-MAX within 1 to %d, such as 3-9; "+
			"set it with the chart's value autoscale", autoscaleAnnotation, text, replicasMax)
	}
	return b, nil
}

// isOutdated reports a pod that a rolling update is yet to replace. That holds for every pod while Kubernetes has not
// seen the latest change of the StatefulSet, which may be a new template.
func isOutdated(set, pod *unstructured.Unstructured) bool {
	if set == nil {
		return false
	}
	observed, _, _ := unstructured.NestedInt64(set.Object, "status", "observedGeneration")
	revision, _, _ := unstructured.NestedString(set.Object, "status", "updateRevision")
	return observed < set.GetGeneration() || pod.GetLabels()["controller-revision-hash"] != revision
}

// readDemand adds the bounds and the cluster's number to a look. What cannot be read stays absent, and holds up nothing
// else that the operator does.
func (o *operator) readDemand(ctx context.Context, now *look) {
	if now.set == nil {
		return
	}
	var err error
	if now.Autoscale, err = parseBounds(now.set.GetAnnotations()[autoscaleAnnotation]); err != nil {
		o.tell(ctx, now.set, "Warning", "CannotScale", err.Error())
	}
	if now.Autoscale == (Bounds{}) || now.Brokers == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*askTimeout)
	defer cancel()
	balance, err := now.client.Brokers.GetBalance(ctx, &adminv1.GetBalanceRequest{})
	if err != nil {
		o.log.Warn("the wanted number of brokers could not be read", "reason", err)
		return
	}
	if w := balance.GetWanted(); w.GetBrokers() > 0 {
		now.Demand = &Demand{
			Brokers: int(w.GetBrokers()), Present: int(w.GetPresent()), Reason: w.GetReason(), Detail: w.GetDetail(),
		}
	}
}

// autoscale carries out what Resize decides, and reports whether it has changed the size.
func (o *operator) autoscale(ctx context.Context, now look) (hasChanged bool) {
	size := Resize(now.View)
	// Events of a lasting state leave out the detail, whose figures would make each a new event.
	if size.IsCapped {
		words := fmt.Sprintf("the cluster wants %d brokers (%s), but autoscale.max is %d",
			now.Demand.Brokers, now.Demand.Reason, now.Autoscale.Max)
		o.tell(ctx, now.set, "Warning", "AtMaximum", words)
	}
	if size.Replicas == now.Wanted {
		if size.Waits != "" {
			o.tell(ctx, now.set, "Normal", "Waiting", fmt.Sprintf("the size stays %d: %s", now.Wanted, size.Waits))
		}
		return false
	}
	change := fmt.Sprintf("from %d to %d brokers", now.Wanted, size.Replicas)
	err := checkSurplus(ctx, now, size)
	if err == nil {
		err = o.setReplicas(ctx, now.set, size.Replicas)
	}
	switch {
	case apierrors.IsConflict(err): // The StatefulSet has changed since the look, and the next pass decides again.
	case err != nil:
		o.tell(ctx, now.set, "Warning", "CannotScale", fmt.Sprintf("cannot scale %s: %v", change, err))
	default:
		o.tell(ctx, now.set, "Normal", "Autoscaled", fmt.Sprintf("%s, since %s", change, size.Why))
	}
	return err == nil
}

// checkSurplus asks the cluster whether the very brokers that a size removes can leave. That comes before the change,
// since a pod that was told to end is killed after its grace period, even if its broker could not leave.
func checkSurplus(ctx context.Context, now look, size Size) error {
	if len(size.Surplus) == 0 {
		return nil
	}
	dry, err := ops.Decommission.Call(ctx, now.client, ops.DecommissionInput{NodeIDs: size.Surplus, DryRun: true})
	if err != nil {
		return err
	}
	isOverload := func(f *adminv1.Finding) bool { return f.GetCode() == "CAPACITY_AT_RISK" }
	// The maximum is a person's limit, and holds even if the load is higher.
	isForced := now.Wanted > now.Autoscale.Max && size.Replicas >= now.Autoscale.Max
	var code string
	switch {
	case len(dry.GetObstacles()) > 0:
		code = dry.GetObstacles()[0].GetCode()
	case slices.ContainsFunc(dry.GetWarnings(), isOverload) && !isForced:
		code = "CAPACITY_AT_RISK"
	default:
		return nil
	}
	return fmt.Errorf("%s; `ister admin cluster decommission %s --dry-run` says why",
		code, strings.Trim(fmt.Sprint(size.Surplus), "[]"))
}

// setReplicas uses the subresource scale, which needs no right to change the pods' template. Kubernetes refuses it if
// the StatefulSet has changed since it was read.
func (o *operator) setReplicas(ctx context.Context, set *unstructured.Unstructured, replicas int) error {
	scale := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "autoscaling/v1",
		"kind":       "Scale",
		"metadata": map[string]any{
			"name": set.GetName(), "namespace": set.GetNamespace(), "resourceVersion": set.GetResourceVersion(),
		},
		"spec": map[string]any{"replicas": int64(replicas)},
	}}
	_, err := o.kube.in(statefulSets).Update(ctx, scale, metav1.UpdateOptions{}, "scale")
	return err
}
