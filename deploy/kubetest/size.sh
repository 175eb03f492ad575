#!/bin/bash
# Checks with Helm, on the cluster of KUBECONFIG, that no change of version changes the number of brokers.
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

expect 3 'done' helm install ister "$chart" --create-namespace --set replicas=3
# The API server takes a moment to load a new policy.
while k patch statefulset ister --dry-run=server -p "$changes_both" >/dev/null 2>&1; do
	((SECONDS < 120)) || { echo "Error: the admission policy refuses nothing" >&2; exit 1; }
	sleep 0.2
done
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
