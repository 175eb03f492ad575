package operate

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// sizeAnnotation of the StatefulSet is the size that its volumes are to have. Kubernetes refuses every change of a
// StatefulSet's claim template, so the claims themselves are raised.
const sizeAnnotation = "ister-mq.io/volume-size"

// growVolumes raises the claims that ask for less than is wanted. It never lowers a claim. A failure becomes a
// Kubernetes event, and blocks nothing else.
func (o *operator) growVolumes(ctx context.Context, now look) {
	text := now.set.GetAnnotations()[sizeAnnotation]
	if text == "" {
		return
	}
	wanted, err := resource.ParseQuantity(text)
	if err != nil {
		words := fmt.Sprintf("annotation %s: got %q, expected a size such as 200Gi", sizeAnnotation, text)
		o.tell(ctx, now.set, "Warning", "CannotGrow", words)
		return
	}
	for _, ordinal := range slices.Sorted(maps.Keys(now.claims)) {
		claim := now.claims[ordinal].DeepCopy()
		path := []string{"spec", "resources", "requests", "storage"}
		asked, _, _ := unstructured.NestedString(claim.Object, path...)
		phase, _, _ := unstructured.NestedString(claim.Object, "status", "phase")
		size, err := resource.ParseQuantity(asked)
		// Kubernetes resizes bound claims only.
		if err != nil || size.Cmp(wanted) >= 0 || phase != "Bound" || !now.wants(ordinal) {
			continue
		}
		if err = unstructured.SetNestedField(claim.Object, text, path...); err == nil {
			_, err = o.kube.in(claims).Update(ctx, claim, metav1.UpdateOptions{})
		}
		change := fmt.Sprintf("volume claim %s from %s to %s", claim.GetName(), asked, text)
		if err != nil {
			words := fmt.Sprintf("cannot raise %s; its StorageClass needs allowVolumeExpansion: %v", change, err)
			o.tell(ctx, now.set, "Warning", "CannotGrow", words)
		} else {
			o.tell(ctx, now.set, "Normal", "Growing", "raised "+change)
		}
	}
}
