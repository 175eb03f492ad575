#!/bin/bash
# A real Kubernetes of one node, for tests. README.md says what it is made of.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export bin=${here%/deploy/kubetest}/bin/kubernetes
export state=/var/tmp/ister-kubetest
export KUBECONFIG=$state/kubeconfig KUBECACHEDIR=$state/cache PATH=$bin:$bin/conda/bin:$PATH
packages=(kubernetes-server=1.34.3 kubernetes-node=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16 kubernetes-helm=3.19.0)
# The addresses are of the range that is set aside for tests of networks.
export outside=198.19.0.1 node=198.19.0.2 pods=198.19.1.0/24 services=198.19.2.0/24 api_service=198.19.2.1
wait_seconds_max=300

fail() { echo "Error: $*" >&2; exit 1; }

# await WHAT COMMAND... repeats the command until it succeeds.
await() {
	local what=$1 deadline=$((SECONDS + wait_seconds_max)) said
	shift
	until said=$("$@" 2>&1); do
		((SECONDS < deadline)) || fail "Waited $wait_seconds_max s for $what, and got: $said. See $state/logs."
		sleep 1
	done
}

# Kubernetes and etcd come from conda-forge, and are fetched again only when the list of packages has changed.
build() {
	if [ "$(cat "$bin/conda/packages" 2>/dev/null)" != "${packages[*]}" ]; then
		command -v micromamba >/dev/null || fail "There is no micromamba, which fetches Kubernetes. See README.md."
		rm -rf "$bin/conda"
		micromamba create --yes --quiet --prefix "$bin/conda" --override-channels --channel conda-forge "${packages[@]}"
		echo "${packages[*]}" >"$bin/conda/packages"
	fi
	cd "$here"
	CGO_ENABLED=0 go build -o "$bin/" ./addons ./pause
}

# One certificate is the CA, the API's certificate, and the login of all parts of Kubernetes and of the tester. Pods log
# in with their service accounts, so RBAC holds for them.
write_login() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /O=system:masters/CN=kubetest \
		-addext "subjectAltName=IP:$node,IP:$api_service,DNS:kubernetes.default.svc" \
		-keyout "$state/key.pem" -out "$state/cert.pem" 2>"$state/logs/openssl.log"
	cat >"$KUBECONFIG" <<-END
		apiVersion: v1
		kind: Config
		clusters: [{name: kubetest, cluster: {server: "https://$node:6443", certificate-authority: $state/cert.pem}}]
		users: [{name: kubetest, user: {client-certificate: $state/cert.pem, client-key: $state/key.pem}}]
		contexts: [{name: kubetest, context: {cluster: kubetest, user: kubetest}}]
		current-context: kubetest
	END
}

# The node's cgroups lie below the caller's, so that the caller's limits hold for it, too.
enter_cgroups() {
	local controllers path group
	while IFS=: read -r _ controllers path; do
		[ -n "$controllers" ] || continue
		group=/sys/fs/cgroup/${controllers#name=}${path%/}/ister-kubetest
		echo "$group" >>"$state/cgroups"
		mkdir -p "$group"
		if [ "$controllers" = cpuset ]; then
			cat "$group/../cpuset.cpus" >"$group/cpuset.cpus"
			cat "$group/../cpuset.mems" >"$group/cpuset.mems"
		fi
		# On a busy machine the node gets the time of 16 threads. By default all of it would count as one.
		[ ! -e "$group/cpu.shares" ] || echo $((16 * 1024)) >"$group/cpu.shares"
		echo $BASHPID >"$group/cgroup.procs"
	done <<<"$(cat /proc/self/cgroup)"
}

processes() { cat "$(head -1 "$state/cgroups")/cgroup.procs"; }
containers() { ctr --address "$state/containerd.sock" --namespace k8s.io "$@"; }

# Every pod has one container that only holds its namespaces.
load_pause() (
	mkdir "$state/pause" && cd "$state/pause"
	tar -C "$bin" --mode 755 -cf layer.tar pause
	cat >config.json <<-END
		{"os": "linux", "architecture": "$(go env GOARCH)", "config": {"Entrypoint": ["/pause"]},
		"rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -d' ' -f1)"]}}
	END
	echo '[{"Config": "config.json", "RepoTags": ["localhost/pause:1"], "Layers": ["layer.tar"]}]' >manifest.json
	tar -c layer.tar config.json manifest.json | containers images import - >/dev/null
)

check_machine() {
	local tool
	[ "$(id -u)" = 0 ] || fail "This runs as $(id -un), and needs root."
	[ -e /sys/fs/cgroup/memory/tasks ] || fail "This machine has no cgroup v1. Use kind or k3s here: see README.md."
	for tool in containerd ctr runc iptables ip openssl /usr/lib/cni/bridge; do
		command -v $tool >/dev/null || fail "There is no $tool. Install the packages that README.md names."
	done
	[ ! -e "$state" ] || fail "There is a cluster in $state already. Use it, or run $0 down."
}

up() {
	[ -x "$bin/addons" ] || fail "There is no $bin/addons. Run $0 build."
	mkdir -m 700 "$state" "$state/logs"
	write_login
	(
		enter_cgroups
		exec setsid unshare --net --mount --pid --uts --ipc --cgroup --kill-child --mount-proc "$here/node.sh"
	) </dev/null >"$state/logs/node.log" 2>&1 &
	local first=$!
	disown
	await "the node's namespaces" test -e "$state/isolated"
	ip link add ister-kubetest type veth peer name eth0 netns $first
	ip address add "$outside/30" dev ister-kubetest
	ip link set ister-kubetest up
	await containerd containers version
	load_pause
	await "the node" kubectl wait --for condition=Ready node/kubetest
	await "the controllers" kubectl get serviceaccount/default storageclass/local
	echo "export KUBECONFIG=$KUBECONFIG PATH=$bin/conda/bin:\$PATH"
}

# The image comes with the name ister. Under localhost/, the kubelet never looks for it in a registry.
load() {
	local name
	name=$(tar -xOf "$1" manifest.json | sed 's/.*"RepoTags":\["\([^"]*\)".*/\1/')
	containers images import "$1"
	containers images tag --force "docker.io/library/$name" "localhost/$name"
}

# When the first process of the node ends, the kernel ends all others, and with them go their mounts and their network.
down() {
	local group
	if [ -e "$state/cgroups" ]; then
		processes | xargs -r kill -KILL 2>/dev/null || true # Some end before their turn.
		while read -r group; do
			[ ! -d "$group" ] || await "the node to end" find "$group" -depth -type d -delete
		done <"$state/cgroups"
		await "the node's network to go" test ! -e /sys/class/net/ister-kubetest
	fi
	rm -rf "$state"
}

case ${1:-}:$# in
build:1 | load:2 | down:1) "$@" ;;
up:1) check_machine; up ;;
with:[3-9] | with:??)
	check_machine
	(build)
	trap 'cp -rT "$state/logs" "$bin/logs" || true; down' EXIT
	up
	load "$2"
	"${@:3}"
	;;
*) fail "Got '$*', expected one of: build, up, load IMAGE.tar, down, with IMAGE.tar COMMAND..." ;;
esac
