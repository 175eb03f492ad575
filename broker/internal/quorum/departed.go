package quorum

import (
	"errors"
	"maps"
	"reflect"
	"strings"
	"sync"
	"time"
	"unsafe"

	"github.com/hashicorp/raft"
)

// departedInterval is the time between two sweeps. One sweep at the removal would not do, since raft still sends to a
// member after it has removed it.
const departedInterval = 10 * time.Second

// forgetDeparted keeps dropping what the transport holds for members that have left the configuration. If a removal is
// rolled back, its member counts as silent until it next answers, as it does for a new leader.
func (q *Quorum) forgetDeparted() {
	tick := time.NewTicker(departedInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-q.stop:
			return
		}
		// Each entry is judged by the configuration of that moment, so a member that joins meanwhile loses nothing.
		q.transport.forget(func(id raft.ServerID) bool {
			_, isMember := q.configuredAddress(id)
			return !isMember
		})
	}
}

func (t *transport) forget(hasLeft func(raft.ServerID) bool) {
	forgetIn(&t.answered.mu, &t.answered.last, hasLeft)
	forgetIn(&t.accepted.mu, &t.accepted.latest, hasLeft)
	forgetIn(&t.progress.mu, &t.progress.latest, hasLeft)
	forgetIn(&t.votes.mu, &t.votes.preVoted, hasLeft)
	for id := range t.refusing.Range {
		if hasLeft(id.(raft.ServerID)) {
			t.refusing.Delete(id)
		}
	}
	t.pool.closeIdle(hasLeft)
}

func forgetIn[V any](mu *sync.Mutex, byMember *map[raft.ServerID]V, hasLeft func(raft.ServerID) bool) {
	mu.Lock()
	defer mu.Unlock()
	maps.DeleteFunc(*byMember, func(id raft.ServerID, _ V) bool { return hasLeft(id) })
}

// connectionPool is the private pool of raft's transport. Raft closes an idle connection only when it fails in use, and
// each has a file descriptor and a buffer of 256 KiB. Its CloseStreams would also end the connections of the members
// that stay, and so cost one of them a vote request.
type connectionPool struct {
	mu        *sync.Mutex
	byAddress reflect.Value // a map from the addresses that resolver gives to slices of pooledConnection
}

type pooledConnection interface{ Release() error }

func findConnectionPool(t *raft.NetworkTransport) (pool connectionPool, err error) {
	field := reflect.ValueOf(t).Elem().FieldByName("connPool")
	isMapOfSlices := field.Kind() == reflect.Map && field.Type().Elem().Kind() == reflect.Slice
	if !isMapOfSlices || !field.Type().Elem().Elem().Implements(reflect.TypeFor[pooledConnection]()) {
		return pool, errors.New("this version of hashicorp/raft has another connPool; build with that of Ister's go.mod")
	}
	pool.byAddress = reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem()
	err = findPrivate(t, "connPoolLock", &pool.mu)
	return pool, err
}

// closeIdle closes the idle connections to some members.
func (p connectionPool) closeIdle(isMeant func(raft.ServerID) bool) {
	for _, conn := range p.take(isMeant) {
		_ = conn.Release() // Nothing is under way on it.
	}
}

// take removes the connections to some members, and returns them.
func (p connectionPool) take(isMeant func(raft.ServerID) bool) (taken []pooledConnection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for address, conns := range p.byAddress.Seq2() {
		id, _, _ := strings.Cut(address.String(), "@")
		if !isMeant(raft.ServerID(id)) {
			continue
		}
		for _, conn := range conns.Seq2() {
			taken = append(taken, conn.Interface().(pooledConnection))
		}
		p.byAddress.SetMapIndex(address, reflect.Value{})
	}
	return taken
}
