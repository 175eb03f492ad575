package quorum

import (
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// never is a timeout of raft that is left to the watchdog.
const never = 24 * time.Hour

// timers controls raft's timers, by way of fields that it does not export (decision 29). Raft's own timers count the
// time in which the process stood still or waited for its disk. So they are set never to expire, and the watchdog
// makes them expire.
type timers struct {
	raft           *raft.Raft
	config         *atomic.Value
	contactLock    *sync.RWMutex
	contact        *time.Time // with the leader; guarded by contactLock
	wakeMainLoop   *chan struct{}
	isTransferring *atomic.Bool // this member is a candidate because the leader asked it to be

	mu       sync.Mutex // guards timeouts, and orders the changes of config
	timeouts timeouts
}

func newTimers(r *raft.Raft, first timeouts) (*timers, error) {
	t := &timers{raft: r, timeouts: first}
	return t, errors.Join(
		findPrivate(r, "conf", &t.config),
		findPrivate(r, "lastContactLock", &t.contactLock),
		findPrivate(r, "lastContact", &t.contact),
		findPrivate(r, "followerNotifyCh", &t.wakeMainLoop),
		findPrivate(r, "candidateFromLeadershipTransfer", &t.isTransferring),
	)
}

// findPrivate points to a field that raft does not export.
func findPrivate[Owner, T any](owner *Owner, name string, to **T) error {
	field := reflect.ValueOf(owner).Elem().FieldByName(name)
	if !field.IsValid() || field.Type() != reflect.TypeFor[T]() {
		return fmt.Errorf("this version of hashicorp/raft has no field %s of type %v; build with that of Ister's go.mod",
			name, reflect.TypeFor[T]())
	}
	*to = (*T)(unsafe.Pointer(field.UnsafeAddr()))
	return nil
}

func (t *timers) get() timeouts {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.timeouts
}

func (t *timers) set(next timeouts) {
	t.mu.Lock()
	t.timeouts = next
	t.mu.Unlock()
	t.fitRole()
}

// fitRole gives a leader the two settings that pace its heartbeats and bound a transfer. In any other role the same
// settings would start elections. Raft calls it as its state changes, before it acts in the new one.
func (t *timers) fitRole() {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.config.Load().(raft.Config)
	c.HeartbeatTimeout, c.ElectionTimeout = never, never
	if t.raft.State() == raft.Leader {
		c.HeartbeatTimeout = t.timeouts.heartbeats()
		c.ElectionTimeout = t.timeouts.transfer()
	}
	t.config.Store(c)
}

// checkContact has a follower that never heard from a leader start an election.
func (t *timers) checkContact() { sleep.Wake(*t.wakeMainLoop) }

// expireContact has a follower give its leader up. A heartbeat that comes before raft has looked undoes it.
func (t *timers) expireContact() {
	t.setContact(time.Time{})
	t.checkContact()
}

// renewContact notes that the leader was heard.
func (t *timers) renewContact() { t.setContact(time.Now()) }

func (t *timers) setContact(at time.Time) {
	t.contactLock.Lock()
	defer t.contactLock.Unlock()
	*t.contact = at
}
