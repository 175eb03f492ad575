// Package operate runs a cluster on Kubernetes: `ister operate` and its two helpers in each broker's pod.
//
// The wanted size is the StatefulSet's own number of replicas, so that `helm upgrade`, `kubectl scale` and autoscalers
// all do what people expect. Kubernetes then tells pods to end; each asks the operator first (before-stop), and serves
// on until it may go: one that leaves for good when its data has moved, one that comes back when every partition has
// all its copies. Decision 14 says why.
//
// Invariants:
//
//   - Next, Resize and Begin decide, from values alone; everything else carries out.
//   - What is not known holds a pod, a volume or a start back. It is never taken for fine.
//   - A volume is deleted only after the cluster has said that its broker gave up every replica and was removed.
//   - The operator keeps nothing in memory that a new one could not find again.
//
// File map:
//
//	doc.go          this page
//	next.go         View, Next: what the operator does next
//	resize.go       Resize: the size that follows the cluster's wanted number of brokers
//	autoscale.go    reading that number, and setting the size
//	begin.go        Start, Begin: how a broker begins: it forms the cluster, joins it, or waits
//	kube.go         the Kubernetes API
//	cluster.go      the cluster's admin API
//	operator.go     the loop: look, decide, carry out
//	decommission.go one request for the brokers that leave together
//	news.go         which events are written, and which are repetitions
//	answers.go      what pods that are told to end are answered
//	shutdown.go     the operator's end: in a namespace that is deleted, it first lets every broker go
//	volumes.go      growing the volume claims
//	secrets.go      the join token and the CA
//	logins.go       the login of the operator, and the first users
//	before_start.go the first container of a broker's pod
//	before_stop.go  the preStop hook of a broker
//	command.go      the commands
package operate
