package remote

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/tier"
)

// audits are the comparisons of the whole store with the metadata, which health and verify ask for.
type audits struct {
	mu      sync.Mutex    // guards the fields below
	done    chan struct{} // of the audit that runs; nil: none does
	nextAt  time.Time
	unknown []tier.Topic
	orphans []string // prefixes; see findOrphans
	// hasResult says that an audit has come to its end since the node started. coversTopics says that this node was the
	// controller throughout the latest of them, so that it has also looked for topics that the metadata lacks.
	hasResult, coversTopics bool
	// triedTopics says that this node began the latest audit as the controller, whatever came of it.
	triedTopics bool
}

const (
	// auditRest is how many times as long as an audit of all partitions took the next one waits.
	auditRest = 10
	// auditAllWait bounds how long a request waits for an audit. The audit goes on, for whoever asks next.
	auditAllWait = time.Second
)

// AuditStore compares the store with the heads of the replicas here and, on the controller, with the topics. It reports
// whether the audit is still running.
func (nt *Manager) AuditStore(ctx context.Context) (isRunning bool) {
	a, s, isController := &nt.audits, nt.Reached(), nt.auditsTopics()
	a.mu.Lock()
	isNewController := isController && !a.triedTopics
	isDue := isNewController || !time.Now().Before(a.nextAt)
	if s != nil && a.done == nil && isDue && nt.ctx.Err() == nil {
		a.done = make(chan struct{})
		nt.host.Start(func() { nt.auditAll(s) })
	}
	done := a.done
	a.mu.Unlock()
	if done == nil {
		return false
	}
	select {
	case <-done:
		return false
	case <-time.After(auditAllWait):
	case <-ctx.Done():
	}
	return true
}

// LacksAudit reports that the store is in use and has not been compared, so that it may have damage or unknown topics
// that this node does not report.
func (nt *Manager) LacksAudit() bool {
	a, isUsable, isController := &nt.audits, nt.Reached() != nil, nt.IsController()
	a.mu.Lock()
	defer a.mu.Unlock()
	return isUsable && (!a.hasResult || isController && !a.coversTopics)
}

func (nt *Manager) auditsTopics() bool { return nt.IsController() && nt.control.LeaseValid() }

func (nt *Manager) auditAll(s *tier.Store) {
	began, wasController := time.Now(), nt.auditsTopics()
	unknown, topicsErr := nt.unknownTopics(nt.ctx, s)
	a := &nt.audits
	a.mu.Lock()
	if topicsErr == nil {
		a.unknown = unknown
	}
	a.mu.Unlock()
	nt.host.AuditReplicas(s)
	orphans, err := nt.findOrphans(nt.ctx, s)
	// A damaged description is a result too: no later audit would get further.
	isWhole := err == nil && (topicsErr == nil || errors.Is(topicsErr, tier.ErrDamaged))
	coversTopics := wasController && nt.auditsTopics()

	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil {
		a.orphans = orphans
	}
	if isWhole {
		a.hasResult = true
		a.coversTopics = coversTopics
	}
	a.triedTopics = wasController
	close(a.done)
	a.done = nil
	a.nextAt = time.Now().Add(min(auditRest*time.Since(began), 5*time.Minute))
}

// UnknownInStore lists the topics that the latest audit has found in the store, and that the metadata still lacks.
func (nt *Manager) UnknownInStore() []tier.Topic {
	a, im := &nt.audits, nt.control.Image()
	known := im.TopicsByPrefix()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unknown = slices.DeleteFunc(a.unknown, func(t tier.Topic) bool {
		return known[t.Prefix] != nil || im.Tier.IsPurged(t.Prefix)
	})
	return slices.Clone(a.unknown)
}
