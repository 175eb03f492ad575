#!/bin/bash
# autoscale.sh REPOSITORY:TAG checks, on the cluster of cluster.sh, that the chart's autoscale follows one wave of load.
# The cluster grows, keeps its size through a helm upgrade that restarts every broker, shrinks, and loses no record.
# TLS and logins are on, as by default.
set -euo pipefail
fail() { echo "Error: $*" >&2; exit 1; }
[[ $# = 1 && $1 = *:* ]] || fail "Got '$*', expected the image as REPOSITORY:TAG."
root=$(cd "$(dirname "$0")/../.." && pwd)
chart=$root/deploy/helm/ister
work=$(mktemp -d)
export HELM_NAMESPACE=ister-autoscale

# Each of three brokers receives every record. The peak is 90 % of what they declare, so the target of 60 % needs five.
min=3 max=5
capacity_bytes=400000 record_bytes=1000 quiet_rate=40 peak_rate=360
wait_seconds_max=420

k() { kubectl --namespace "$HELM_NAMESPACE" "$@"; }
ister() { HOME=$work XDG_CONFIG_HOME=$work "$root/bin/ister" "$@"; }
kafka() { ister "$@" --command-config "$work/client.properties" --timeout 2m; }
events() { k get events --field-selector source=ister-operator --sort-by firstTimestamp --no-headers -o "$1"; }
say() { echo "${SECONDS} s: $*"; }

finish() {
	local status=$?
	rm -f "$work/rate"
	[ $status = 0 ] || { events wide; k get pods; } >&2 || true
	jobs -p | xargs -r kill 2>/dev/null || true
	rm -rf "$work"
}
trap finish EXIT

# await WHAT COMMAND... repeats the command until it succeeds.
await() {
	local what=$1 deadline=$((SECONDS + wait_seconds_max))
	shift
	until "$@" >"$work/said" 2>&1; do
		((SECONDS < deadline)) || fail "Waited $wait_seconds_max s for $what, and got: $(cat "$work/said")"
		sleep 1
	done
	say "$what"
}

# has_size N succeeds if N pods are wanted, exist, are ready, and have the latest template.
has_size() {
	local fields='{.spec.replicas} {.status.replicas} {.status.readyReplicas} {.status.updatedReplicas}' got
	got=$(k get statefulset ister -o "jsonpath=$fields {.status.observedGeneration} {.metadata.generation}")
	echo "$got"
	[[ $got = "$1 $1 $1 $1 ${got##* } ${got##* }" ]]
}

# admin ARGUMENT... runs ister admin. A forwarded port ends with its pod, so each call has its own.
admin() (
	coproc kubectl --namespace "$HELM_NAMESPACE" port-forward ister-0 :50051
	trap 'kill $COPROC_PID' EXIT
	read -r _ _ address _ <&"${COPROC[0]}"
	ister admin "$@" --context ister --admin-addr "$address"
)

all_have_their_share() {
	admin brokers list -o json | tee /dev/stderr | grep -c '"leaders": [1-9]' | grep -qx $max &&
		! admin cluster operations list | grep -E 'running|blocked'
}

log_in() {
	k get configmap ister-ca -o 'jsonpath={.data.ca\.crt}' >"$work/ca.crt"
	k get secret ister-admin -o 'jsonpath={.data.password}' | base64 --decode >"$work/password"
	cat >"$work/client.properties" <<-END
		bootstrap.servers=$node:31090,$node:31091,$node:31092
		security.protocol=SASL_SSL
		ssl.ca.location=$work/ca.crt
		sasl.mechanism=SCRAM-SHA-512
		sasl.username=admin
		sasl.password=$(cat "$work/password")
	END
	ister admin context add ister --admin-addr 127.0.0.1:50051 --ca-file "$work/ca.crt" >/dev/null
	login() { admin login admin <"$work/password"; }
	await "the admin is logged in" login
}

set_rate() { echo "$1" >"$work/rate.new" && mv "$work/rate.new" "$work/rate"; }

# records prints numbered records, ten times a second, until the file with their rate is removed.
records() {
	local sent=0 rate due=${EPOCHREALTIME/./} padding early
	printf -v padding '%*s' $record_bytes x
	while read -r rate 2>/dev/null <"$work/rate"; do
		for ((i = 0; i < rate / 10; i++)); do echo "$((++sent)),$padding"; done
		early=$(((due += 100000) - ${EPOCHREALTIME/./}))
		((early <= 0)) || sleep "${early}e-6"
	done
	echo $sent >"$work/sent"
}

helm install ister "$chart" --create-namespace --values - >/dev/null <<END
image: {repository: "${1%:*}", tag: "${1##*:}"}
autoscale: {min: $min, max: $max}
settings: {capacity_bytes_per_second: $capacity_bytes, scale_down_after: 45s}
resources: {requests: {cpu: 50m, memory: 256Mi}}
external: {enabled: true}
END
await "$min brokers are ready" has_size $min
node=$(k get pod ister-0 -o 'jsonpath={.status.hostIP}')
log_in
await "the topic is there" admin topics create wave --partitions 30 --replication-factor 3
kubectl --namespace "$HELM_NAMESPACE" get statefulset ister --watch -o 'jsonpath={.spec.replicas}{"\n"}' \
	>"$work/sizes" &

set_rate $peak_rate
records | kafka produce wave --format '%k,%v\n' &
producer=$!
await "$max brokers are ready" has_size $max
await "each has its share" all_have_their_share

helm upgrade ister "$chart" --reuse-values --set podAnnotations.upgraded=yes >/dev/null
await "the upgrade has restarted all $max" has_size $max
sizes=$(uniq "$work/sizes")
sort --check=quiet --numeric-sort <<<"$sizes" || fail "The sizes at the peak were ${sizes//$'\n'/ }, expected no fall."

set_rate $quiet_rate
await "$min brokers are left" has_size $min
rm "$work/rate"
wait $producer || fail "The producer has failed, expected every record to be acknowledged."

sizes=$(uniq "$work/sizes" | xargs)
[[ $sizes =~ ^3\ (4\ )?5\ (4\ )?3$ ]] || fail "The sizes were $sizes, expected one rise to $max and one fall to $min."
operations=$(admin cluster operations list)
! grep failed <<<"$operations" || fail "An operation has failed, expected none."
kafka consume wave --until-end --format '%k\n' | sort --numeric-sort >"$work/read"
seq "$(cat "$work/sent")" | cmp - "$work/read" || fail "The records are not those that were sent, each once."
reasons=$(events custom-columns=:reason,:message | grep '^Autoscaled') || fail "No event gives a reason."
echo "$reasons"
say "the sizes were $sizes, and all $(cat "$work/sent") records are there, each once"
