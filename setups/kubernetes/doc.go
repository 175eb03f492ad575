// Package kubernetes runs a cluster on the Kubernetes of the user's kubeconfig, in a namespace of its own.
//
// A scenario that scales pods gets the Helm chart with its operator. Every other one decides itself which brokers run,
// so it gets pods that nobody restarts, each with a volume claim and a Service.
//
// The runner speaks with the API server only. Clients connect to ports of 127.0.0.1, which are forwarded to the pods.
// Where a run is, is on the disk before anything is made, and only what has the run's label is ever deleted.
//
// File map:
//
//	doc.go       this page
//	setup.go     the setup, its abilities and its checks
//	api.go       the kubeconfig, requests, and what is read of objects
//	clean.go     the namespace of a run: making, finding and deleting it
//	cluster.go   what both kinds of cluster share: brokers, polling pods, closing
//	bare.go      pods that the scenario starts and ends
//	release.go   the chart, whose pods Kubernetes starts and ends
//	explain.go   errors, and why a pod does not start
//	logs.go      logs of containers and events, as evidence
//	tunnel.go    streams to a pod, for ports and commands
//	forward.go   ports of this machine that lead to a pod
//	signal.go    signals for a broker, sent from inside its pod
package kubernetes
