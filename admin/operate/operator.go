package operate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// lookEvery is the pace of the operator while something is under way, and restEvery while nothing is. A pod that
	// asks is looked at once.
	lookEvery = time.Second
	restEvery = 5 * time.Second
)

// settings of the operator, as given on its command line.
type settings struct {
	set         string // the StatefulSet
	listen      string
	joinSecret  string
	caSecret    string // NAME/KEY; "": the brokers speak no TLS
	makeCA      bool
	keepVolumes bool
	tokenFile   string
	// adminSecret has the password of the first admin; "": authorization is left as it is.
	adminSecret     string
	makeAdminSecret bool
}

// operator looks at Kubernetes and at the cluster, asks Next, and carries out.
type operator struct {
	settings
	kube    *kubernetes
	log     *slog.Logger
	answers *answers
	access  access
	tokenAt time.Time // when the join token was last looked at
	news    news
}

// look is one View, and the objects behind it.
type look struct {
	View
	set    *unstructured.Unstructured
	pods   map[int]*unstructured.Unstructured
	claims map[int]*unstructured.Unstructured
	client *client.Client // of the brokers that run; nil: none does
	// addresses are those of the pods that the client asks.
	addresses []string
}

// run works until ctx ends. What fails is tried again, since everything is looked at anew.
func (o *operator) run(ctx context.Context) {
	for {
		rest := restEvery
		o.news.nextPass()
		busy, err := o.pass(ctx)
		if err != nil && ctx.Err() == nil {
			o.tell(ctx, nil, "Warning", "Waiting", err.Error())
		}
		if busy || err != nil {
			rest = lookEvery
		}
		timer := time.NewTimer(rest)
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-o.answers.asked:
		}
		timer.Stop()
		if ctx.Err() != nil {
			return
		}
	}
}

// pass looks, decides and carries out, once. Busy: something is under way.
func (o *operator) pass(ctx context.Context) (busy bool, err error) {
	if err := o.readAuthority(ctx); err != nil {
		return true, err
	}
	now, err := o.look(ctx)
	if err != nil {
		return true, err
	}
	if now.client != nil {
		defer now.client.Close()
	}
	o.readDemand(ctx, &now)
	if o.autoscale(ctx, now) {
		return true, nil // Next would act on the old size, and drain brokers that are wanted again.
	}
	plan := Next(now.View)
	failures := o.takeAll(ctx, now, plan.Actions)
	o.answers.update(now, plan)
	for ordinal, why := range plan.Waits {
		o.tell(ctx, now.set, "Normal", "Waiting", fmt.Sprintf("%s-%d serves on: %s", o.set, ordinal, why))
	}
	for _, c := range plan.Kept {
		o.tell(ctx, now.set, "Warning", "VolumeKept", fmt.Sprintf(
			"volume claim %s stays: broker %d was removed before it gave up its replicas, so it may hold records "+
				"that no other has. Delete the claim and its pod when nothing is missing; no broker can start on it",
			now.claims[c.Ordinal].GetName(), c.Node))
	}
	if !now.Ending {
		o.growVolumes(ctx, now)
	}
	if now.Brokers != nil && !now.Ending {
		failures = append(failures, o.keepClosed(ctx, now), o.keepToken(ctx, now))
	}
	busy = now.Brokers == nil || len(plan.Actions)+len(plan.Waits) > 0
	for _, b := range now.Brokers {
		busy = busy || b.Leaving || !b.Alive
	}
	return busy, errors.Join(failures...)
}

// String is the action in words.
func (a Action) String() string {
	switch a.Do {
	case Decommission, TakeBack:
		return fmt.Sprintf("%s broker %d (%s)", a.Do, a.Node, a.Why)
	}
	return fmt.Sprintf("%s of pod %d (%s)", a.Do, a.Ordinal, a.Why)
}

// look reads everything that a decision needs.
func (o *operator) look(ctx context.Context) (look, error) {
	now := look{pods: map[int]*unstructured.Unstructured{}, claims: map[int]*unstructured.Unstructured{}}
	now.KeepVolumes = o.keepVolumes
	set, err := o.kube.in(statefulSets).Get(ctx, o.set, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		now.Ending = true
	} else if err != nil {
		return now, fmt.Errorf("read StatefulSet %s: %w", o.set, err)
	} else {
		now.set, now.Ending = set, set.GetDeletionTimestamp() != nil
		wanted, found, err := unstructured.NestedInt64(set.Object, "spec", "replicas")
		if err != nil || !found {
			return now, fmt.Errorf("StatefulSet %s has no number of replicas", o.set)
		}
		now.Wanted = int(wanted)
		if now.First, err = firstOrdinal(set); err != nil {
			return now, err
		}
	}
	podList, err := o.kube.in(pods).List(ctx, labelled(now.set, "spec", "selector", "matchLabels"))
	if err != nil {
		return now, fmt.Errorf("list the pods: %w", err)
	}
	addresses := map[int]string{}
	for i := range podList.Items {
		p := &podList.Items[i]
		if ordinal, ours := ordinalOf(o.set, p.GetName()); ours {
			now.pods[ordinal] = p
			if address, _, _ := unstructured.NestedString(p.Object, "status", "podIP"); address != "" {
				addresses[ordinal] = address
			}
		}
	}
	standings := o.access.askPods(ctx, addresses)
	if err := o.readClaims(ctx, &now, standings); err != nil {
		return now, err
	}
	for ordinal, p := range now.pods {
		pod := Pod{Ordinal: ordinal, Ending: p.GetDeletionTimestamp() != nil, Serves: standings[ordinal].serves}
		pod.Outdated = isOutdated(now.set, p)
		pod.Age = time.Since(p.GetCreationTimestamp().Time)
		pod.Asks, pod.LetGo = o.answers.of(p)
		now.Pods = append(now.Pods, pod)
	}
	if len(addresses) > 0 {
		o.readCluster(ctx, &now, addresses)
	}
	return now, nil
}

// firstOrdinal is the ordinal of the first pod that a StatefulSet wants.
func firstOrdinal(set *unstructured.Unstructured) (int, error) {
	first, _, err := unstructured.NestedInt64(set.Object, "spec", "ordinals", "start")
	if err != nil {
		return 0, fmt.Errorf("read StatefulSet %s: %w", set.GetName(), err)
	}
	return int(first), nil
}

// labelled asks only for objects with the labels that are written there, and not for all of the namespace.
func labelled(set *unstructured.Unstructured, where ...string) metav1.ListOptions {
	if set == nil {
		return metav1.ListOptions{}
	}
	found, _, _ := unstructured.NestedStringMap(set.Object, where...) // none: everything
	return metav1.ListOptions{LabelSelector: labels.SelectorFromSet(found).String()}
}

// readClaims reads the volume claims, and writes down on each whose data it has.
func (o *operator) readClaims(ctx context.Context, now *look, standings map[int]standing) error {
	list, err := o.kube.in(claims).List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("list the volume claims: %w", err)
	}
	for i := range list.Items {
		claim := &list.Items[i]
		ordinal, ours := ordinalOf(claimPrefix+o.set, claim.GetName())
		if !ours {
			continue
		}
		annotations := claim.GetAnnotations()
		node, _ := strconv.ParseInt(annotations[nodeAnnotation], 10, 32)
		c := Claim{Ordinal: ordinal, Node: int32(node), Leaving: annotations[leavingAnnotation] != ""}
		if seen := standings[ordinal].node; seen != 0 && seen != c.Node {
			if err := o.kube.annotate(ctx, claim, map[string]string{nodeAnnotation: fmt.Sprint(seen), leavingAnnotation: ""}); err != nil {
				return err
			}
			return fmt.Errorf("volume %s has broker %d from now on, looking again", claim.GetName(), seen)
		}
		now.claims[ordinal] = claim
		now.Claims = append(now.Claims, c)
	}
	return nil
}

// readCluster asks whichever broker answers. Without an answer the View has no brokers.
func (o *operator) readCluster(ctx context.Context, now *look, addresses map[int]string) {
	all := xslices.Map(slices.Sorted(maps.Keys(addresses)), func(ordinal int) string { return addresses[ordinal] })
	c, err := o.access.client(all...)
	if err != nil {
		o.tell(ctx, now.set, "Warning", "Login", err.Error())
		return
	}
	now.client, now.addresses = c, all
	var nodes []int32
	for _, claim := range now.Claims {
		nodes = append(nodes, claim.Node)
	}
	found, err := askCluster(ctx, c, nodes)
	if isLockedOut(err) {
		o.tell(ctx, now.set, "Warning", "Login", "the cluster does not let the operator in: "+err.Error())
	}
	if err != nil {
		o.log.Debug("the cluster did not answer", "reason", err)
		return
	}
	now.Brokers, now.Behind = found.brokers, found.behind
	for i := range now.Claims {
		d := found.departures[now.Claims[i].Node]
		now.Claims[i].Removed, now.Claims[i].Emptied = d.GetRemoved(), d.GetEmptied()
	}
}

// takeAll carries out the actions of a plan. The brokers that are too many go last, in one request.
func (o *operator) takeAll(ctx context.Context, now look, actions []Action) (failures []error) {
	var surplus []Action
	for _, a := range actions {
		hasPod := a.Ordinal >= 0
		if a.Do == Decommission && hasPod && !now.wants(a.Ordinal) {
			surplus = append(surplus, a)
		} else if err := o.take(ctx, now, a); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", a, err))
		}
	}
	if len(surplus) == 0 {
		return failures
	}
	if err := o.decommission(ctx, now, surplus...); err != nil {
		failures = append(failures, fmt.Errorf("scale down to %d brokers: %w", now.Wanted, err))
	}
	return failures
}

// take carries one action out.
func (o *operator) take(ctx context.Context, now look, a Action) error {
	claim := now.claims[a.Ordinal]
	switch a.Do {
	case LetGo:
		o.answers.letGo(now.pods[a.Ordinal])
	case Decommission:
		return o.decommission(ctx, now, a)
	case TakeBack:
		_, err := ops.Decommission.Call(ctx, now.client, ops.DecommissionInput{NodeIDs: []int32{a.Node}, Cancel: true, Reason: "kubernetes: " + a.Why})
		if err != nil {
			return err
		}
		if err := o.kube.annotate(ctx, claim, map[string]string{leavingAnnotation: ""}); err != nil {
			return err
		}
	case DeleteClaim:
		uid := claim.GetUID()
		if err := o.remove(ctx, claim, &uid); err != nil {
			return err
		}
		if pod := now.pods[a.Ordinal]; pod != nil {
			uid := pod.GetUID()
			if err := o.remove(ctx, pod, &uid); err != nil {
				return err
			}
		}
	}
	o.tell(ctx, now.set, "Normal", "Scaling", a.String())
	return nil
}

// remove deletes the very object that was looked at, and not one that has taken its name since.
func (o *operator) remove(ctx context.Context, object *unstructured.Unstructured, uid *types.UID) error {
	kind := pods
	if object.GetKind() == "PersistentVolumeClaim" {
		kind = claims
	}
	err := o.kube.in(kind).Delete(ctx, object.GetName(), metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: uid}})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete %s %s: %w", object.GetKind(), object.GetName(), err)
	}
	return nil
}

// tell logs what happens, and makes an event of it that `kubectl describe` shows, unless it is no news.
func (o *operator) tell(ctx context.Context, about *unstructured.Unstructured, kind, reason, words string) {
	if !o.news.isDue(words, time.Now()) {
		return
	}
	o.log.Info("operator event", "reason", reason, "detail", words)
	if about == nil {
		return
	}
	at := time.Now().UTC().Format(time.RFC3339)
	event := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Event",
		"metadata":       map[string]any{"generateName": o.set + "-", "namespace": o.kube.namespace},
		"involvedObject": map[string]any{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": o.set, "namespace": o.kube.namespace, "uid": string(about.GetUID())},
		"reason":         reason, "message": words, "type": kind, "count": int64(1), "firstTimestamp": at, "lastTimestamp": at,
		"source": map[string]any{"component": "ister-operator"},
	}}
	if _, err := o.kube.in(events).Create(ctx, event, metav1.CreateOptions{}); err != nil {
		o.log.Warn("event could not be written", "reason", err)
	}
}
