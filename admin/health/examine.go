package health

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/probe"
)

const (
	// checkTimeout bounds a call in which a broker tries something, for which it takes up to three seconds.
	checkTimeout = 4 * time.Second
	// probeTimeout bounds the attempt to reach an advertised address from here.
	probeTimeout = 2 * time.Second
)

// Reach is how a listener for Kafka clients was reached at its advertised address.
type Reach struct {
	Listener *adminv1.Listener
	// FromHere is the probe from this machine.
	FromHere *adminv1.Probe
	// FromItself is the broker's own, which it is asked for only if that one has failed. It is nil without an answer.
	FromItself *adminv1.Probe
}

// examine has each member that runs check itself, and connects to it as a Kafka client, all at once.
func (f *Facts) examine(ctx context.Context, as client.Options) {
	var all sync.WaitGroup
	for i := range f.Nodes {
		n := &f.Nodes[i]
		if n.Status.GetClusterId() != "" && !f.isForeign(*n) && !f.isFenced(n.ID) {
			all.Go(func() { n.examine(ctx, as) })
		}
	}
	all.Wait()
}

func (f *Facts) isFenced(id int32) bool {
	return slices.ContainsFunc(f.Brokers, func(b *adminv1.Broker) bool {
		return b.GetBrokerId() == id && b.GetFenced()
	})
}

func (n *Node) examine(ctx context.Context, as client.Options) {
	as.Endpoints, as.RetryFor = []string{n.Address}, time.Second
	admin, err := client.New(as)
	if err != nil {
		n.CheckErr = err.Error()
		return
	}
	defer admin.Close()
	bounded, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	n.Check, err = admin.Health.CheckBroker(bounded, &adminv1.CheckBrokerRequest{})
	if err != nil {
		n.CheckErr = err.Error()
	}
	if !n.Status.GetReady() {
		return // It turns clients away, and says why.
	}
	for _, l := range n.Check.GetListeners() {
		if !l.GetIsFull() { // A probe would close a client's connection. The broker's findings have it.
			n.Reaches = append(n.Reaches, Reach{Listener: l})
		}
	}
	var all sync.WaitGroup
	for i := range n.Reaches {
		all.Go(func() { n.reach(ctx, &n.Reaches[i], admin, as.Dial) })
	}
	all.Wait()
}

func (n *Node) reach(ctx context.Context, r *Reach, admin *client.Client, dial probe.Dial) {
	here, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	result := probe.Kafka(here, dial, probe.Target{
		Address: r.Listener.GetAdvertisedAddress(), Cluster: n.Status.GetClusterId(), Node: n.ID,
		HasTLS: r.Listener.GetHasTls(), HasPlain: r.Listener.GetHasPlain(),
	})
	r.FromHere = &adminv1.Probe{
		Outcome:            adminv1.Probe_Outcome(adminv1.Probe_Outcome_value[string(result.Outcome)]),
		Problem:            result.Problem,
		CertificateProblem: result.CertificateProblem,
	}
	if result.Outcome == probe.Reached {
		return
	}
	there, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	answer, _ := admin.Health.ProbeListener(there, &adminv1.ProbeListenerRequest{Name: r.Listener.GetName()})
	r.FromItself = answer.GetProbe() // Without an answer it is unknown.
}
