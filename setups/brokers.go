package setups

import "time"

// Configurable is a Cluster whose brokers can be started with further settings.
type Configurable interface {
	// Configure changes the settings that a broker has from its next start on. The broker need not have been added yet.
	// The name "" stands for every broker, and a broker's own value takes precedence. An empty value removes a setting.
	// Keys are flags of `ister broker` without their dashes, or the properties of a Foreign system. RackSetting is
	// understood by all.
	Configure(name string, settings map[string]string) error
	// SetRacks gives the rack of each broker, in the order of their first start; later ones begin with the first again.
	// It is called before Form.
	SetRacks(racks []string)
}

// RackSetting is the key by which Configure puts a broker into a rack.
const RackSetting = "rack"

// Freezer is a Cluster whose brokers can be frozen and thawed while its other methods are at work.
type Freezer interface {
	// Freeze is Pause or Resume, and may be called at any time from any goroutine.
	Freeze(name string, frozen bool) error
}

// SyncDelayer is a Cluster that can slow its brokers' disks down, by delaying their syncs.
type SyncDelayer interface {
	// InterceptSyncs is called before Form. The brokers can then sync only while this process lives.
	InterceptSyncs()
	// DelaySyncs adds a delay to each sync of a broker, also after a restart and to those that wait. 0 ends that.
	DelaySyncs(name string, delay time.Duration) error
	// DelayedSyncs counts the syncs of a broker that have been delayed so far.
	DelayedSyncs(name string) int64
}

// Replica names a partition, of which a broker may have a replica.
type Replica struct {
	Topic     string // as Kafka clients name it
	TopicID   string // as the admin API gives it; a Foreign system needs none
	Partition int
}

// Stored is a Cluster whose brokers keep their data on this machine.
type Stored interface {
	// ReplicaDir is the directory of a replica's files. It does not exist if the broker has no such replica.
	ReplicaDir(name string, replica Replica) (string, error)
}

// NetworkSetter is a Faults that can replace all of its cuts and slow links in one step. Unlike Heal followed by Cut,
// that lets nothing through a link which stays cut.
type NetworkSetter interface {
	// SetNetwork replaces all cuts, and the slow links of all brokers. Cut or Slow must have accepted each of them
	// before.
	SetNetwork(cuts []Cut, links map[string]Link)
}
