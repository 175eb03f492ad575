#!/bin/bash
# Checks with Helm, on the cluster of KUBECONFIG, that no change of version changes the number of brokers, and that
# no upgrade does under autoscale.
# It needs only an API server: no pod has to start.
set -euo pipefail
chart=$(cd "$(dirname "$0")/../helm/ister" && pwd)
export HELM_NAMESPACE=ister-size
k() { kubectl --namespace "$HELM_NAMESPACE" "$@"; }

# expect SIZE done|refused COMMAND... runs the command, and compares its outcome and the size after it.
expect() {
	local want="$1 $2" outcome="done" said got
	shift 2
	said=$("$@" 2>&1) || outcome=refused
	got="$(k get statefulset ister -o 'jsonpath={.spec.replicas}') $outcome"
	[ "$got" = "$want" ] || { echo "Error: $*: got $got, expected $want. It said: $said" >&2; exit 1; }
	echo "$got: ${*/$chart/CHART}"
}
upgrade() { helm upgrade ister "$chart" "$@"; }
apply() { helm template ister "$chart" --show-only templates/brokers.yaml "$@" | k apply -f -; }
changes_both='{"metadata": {"labels": {"app.kubernetes.io/version": "other"}}, "spec": {"replicas": 1}}'
may_scale() {
	k auth can-i update statefulset/ister --subresource scale --as "system:serviceaccount:$HELM_NAMESPACE:ister-operator"
}
forget_applied_size() { k annotate statefulset/ister kubectl.kubernetes.io/last-applied-configuration-; }

# The API server takes a moment to load a new policy.
await_policy() {
	local deadline=$((SECONDS + 120))
	while k patch statefulset ister --dry-run=server -p "$changes_both" >/dev/null 2>&1; do
		((SECONDS < deadline)) || { echo "Error: the admission policy refuses nothing" >&2; exit 1; }
		sleep 0.2
	done
}

expect 3 'done' helm install ister "$chart" --create-namespace --set replicas=3
await_policy
expect 5 'done' k scale statefulset/ister --replicas=5
expect 5 'done' upgrade --reuse-values --set image.tag=b
expect 5 'done' upgrade --set replicas=3,image.tag=c
expect 5 refused upgrade --reuse-values --set replicas=3
expect 5 'done' upgrade --set image.tag=d
expect 5 'done' helm rollback ister
expect 5 refused helm rollback ister 1
expect 5 'done' upgrade --reuse-values --set image.tag=e
expect 4 'done' upgrade --reuse-values --set replicas=4
expect 4 refused upgrade --set replicas=3,image.tag=f
expect 4 refused apply --set image.tag=g
expect 4 'done' apply --set replicas=4,image.tag=g
expect 6 'done' apply --set replicas=6,image.tag=g
helm uninstall ister

# No operator runs here, so kubectl scale stands in for it.
bounds=autoscale.min=3,autoscale.max=9
expect 3 'done' helm install ister "$chart" --set replicas=3
await_policy
expect 5 'done' k scale statefulset/ister --replicas=5
expect 5 refused may_scale
expect 5 'done' upgrade --reuse-values --set $bounds
expect 5 'done' may_scale
expect 7 'done' k scale statefulset/ister --replicas=7
expect 7 refused helm rollback ister
expect 7 'done' upgrade --reuse-values --set image.tag=b
expect 7 refused upgrade --reuse-values --set replicas=4
expect 7 'done' upgrade --set $bounds
expect 6 'done' k scale statefulset/ister --replicas=6
expect 6 'done' upgrade --reuse-values --set autoscale=false
expect 6 refused may_scale

# A manifest that drops the field replicas would reset it to 1.
expect 6 'done' apply --set replicas=6
expect 6 refused apply --set $bounds
expect 6 'done' forget_applied_size
expect 6 'done' apply --set $bounds
expect 8 'done' k scale statefulset/ister --replicas=8
expect 8 'done' apply --set $bounds,image.tag=c
expect 8 refused apply --set image.tag=c
expect 8 'done' apply --set replicas=8,image.tag=c
helm uninstall ister
