package metadata

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// The settings of tiered storage.
const (
	KeyRemoteStorage       = "remote.storage.enable"
	KeyLocalRetentionMs    = "local.retention.ms"
	KeyLocalRetentionBytes = "local.retention.bytes"
	keyCopyDisable         = "remote.log.copy.disable"
	keyDeleteOnDisable     = "remote.log.delete.on.disable"
	keyCopyLagMs           = "remote.copy.lag.ms"
	keyCopyLagBytes        = "remote.copy.lag.bytes"
	// BrokerRemoteStorage is the KeyRemoteStorage of topics that are created without one.
	BrokerRemoteStorage = "log.remote.storage.enable"
)

// asRetention is the value of a local retention that is the topic's whole retention.
const asRetention = -2

// Tiered reports whether the topic's records go to the remote store.
func (t *Topic) Tiered() bool { return t.Config[KeyRemoteStorage] == "true" }

// Tiering is what the settings of a tiered topic ask for. A negative number is no bound.
type Tiering struct {
	// LocalMs and LocalBytes are how much a replica keeps of what is in the store.
	LocalMs, LocalBytes int64
	// A record is uploaded once it is LagMs old, or LagBytes have followed it.
	LagMs, LagBytes int64
	// IsPaused stops uploads.
	IsPaused bool
}

// Tiering is nil for topics that are not tiered.
func (t *Topic) Tiering() *Tiering {
	if !t.Tiered() {
		return nil
	}
	or := func(name string, marker, instead int64) int64 {
		if n := t.number(name); n != marker {
			return n
		}
		return instead
	}
	out := &Tiering{
		LocalMs:    or(KeyLocalRetentionMs, asRetention, t.RetentionMs()),
		LocalBytes: or(KeyLocalRetentionBytes, asRetention, t.RetentionBytes()),
		IsPaused:   t.Config[keyCopyDisable] == "true",
	}
	out.LagMs, out.LagBytes = or(keyCopyLagMs, -1, out.LocalMs), or(keyCopyLagBytes, -1, out.LocalBytes)
	return out
}

// withDefaultTiering returns the settings of a new topic with the cluster's default. A topic takes it once, since
// switching tiering off deletes records.
func (im *Image) withDefaultTiering(config map[string]string) map[string]string {
	_, hasOwn := config[KeyRemoteStorage]
	if hasOwn || !im.BrokerBool(model.NoNode, BrokerRemoteStorage, false) || (&Topic{Config: config}).Compacts() {
		return config
	}
	out := map[string]string{KeyRemoteStorage: "true"}
	maps.Copy(out, config)
	return out
}

// judgeTiering refuses the settings of a topic that was tiered before, or not.
func (im *Image) judgeTiering(wasTiered bool, config map[string]string) error {
	t := &Topic{Config: config, defaults: im.defaults}
	switch {
	case !t.Tiered() && wasTiered && config[keyDeleteOnDisable] != "true":
		return refusal.New(refusal.InvalidConfig, KeyRemoteStorage,
			"switching tiered storage off deletes the records that are in the remote store",
			fmt.Sprintf("set %s=true with it to accept that, or keep it on and stop uploads with %s=true",
				keyDeleteOnDisable, keyCopyDisable))
	case !t.Tiered():
		return nil
	case t.Compacts():
		return refusal.New(refusal.InvalidConfig, KeyRemoteStorage, "a compacted topic cannot be tiered",
			fmt.Sprintf("use %s=delete, or %s=false", KeyCleanup, KeyRemoteStorage))
	}
	if err := t.judgeLocalRetention(KeyLocalRetentionMs, KeyRetentionMs, keyCopyLagMs); err != nil {
		return err
	}
	if err := t.judgeLocalRetention(KeyLocalRetentionBytes, KeyRetentionBytes, keyCopyLagBytes); err != nil || wasTiered {
		return err
	}
	return im.judgeStore(KeyRemoteStorage)
}

// judgeUntiering refuses to switch tiering off while a replica is away. Replicas have deleted different parts of
// what is in the store, and all have to agree on the log start before a reader relies on it.
func (im *Image) judgeUntiering(t *Topic) error {
	for _, p := range t.Partitions {
		head := im.Head(p.ID)
		if head == nil || head.Generation == 0 && !head.Unsure || len(p.Replicas) == 1 {
			continue
		}
		for _, id := range p.Replicas {
			if !im.Unfenced(id) || !model.HasNode(p.ISR, id) {
				return refusal.New(refusal.NotInSync, t.Name,
					fmt.Sprintf("the replica of partition %d on broker %d is not in sync; switching tiered storage off "+
						"needs all replicas, so that they agree on the log start", p.ID.Index, id),
					fmt.Sprintf("start or replace broker %d, or wait until it has caught up, and repeat the change; "+
						"`ister admin topics describe %s` shows the ISR", id, t.Name))
			}
		}
	}
	return nil
}

// MayHaveLeftStore has the topics whose tiering may have been switched off so lately that their objects are being
// purged. Those of a restored topic do not have its id in their names, so the setting that allows it counts too, but
// never for a topic that is tiered now.
func (im *Image) MayHaveLeftStore() map[model.TopicID]bool {
	if im.Tier == nil || len(im.Tier.Purges) == 0 {
		return nil
	}
	left := map[model.TopicID]bool{}
	for _, prefix := range im.Tier.Purges {
		text, _, _ := strings.Cut(strings.TrimPrefix(prefix, "topics/"), "-")
		if id, err := model.ParseTopicID(text); err == nil && im.Topics.Get(id) != nil {
			left[id] = true
		}
	}
	for id := range im.untiered.All() {
		left[id] = true
	}
	return left
}

// judgeLocalRetention compares the topic's own local retention, in one unit, with its retention and its lag.
func (t *Topic) judgeLocalRetention(local, whole, lag string) error {
	_, isOwn := t.Config[local]
	kept := t.bound(local)
	if t.number(local) == asRetention {
		kept = t.bound(whole)
	}
	switch {
	case isOwn && kept > t.bound(whole):
		return refusal.New(refusal.InvalidConfig, local,
			fmt.Sprintf("%s is %d, which keeps more than %s with %d", local, t.number(local), whole, t.number(whole)),
			"lower it, or use -2 for the same")
	case t.Config[keyCopyDisable] == "true" && kept < t.bound(whole):
		return refusal.New(refusal.InvalidConfig, local,
			fmt.Sprintf("%s is %d, but with %s=true new records stay on the disks for all of %s",
				local, t.number(local), keyCopyDisable, whole), "set it to -2")
	case t.number(lag) > kept:
		return refusal.New(refusal.InvalidConfig, lag,
			fmt.Sprintf("%s is %d, which is more than the local retention of %d", lag, t.number(lag), kept),
			"lower it, or use -1 for the same")
	}
	return nil
}

// judgeStore refuses a setting that needs the store, unless the cluster has one. The first use needs every live node
// to have reached it.
func (im *Image) judgeStore(setting string) error {
	if im.Tier == nil {
		return wantOfStore{refusal.New(refusal.InvalidConfig, setting, setting+" is true, but the cluster has no remote store",
			"start the brokers with --remote-store DIRECTORY or --remote-store s3://BUCKET/PREFIX")}
	}
	for _, n := range im.SortedNodes() {
		if !im.Tier.IsUsed() && !n.Fenced && !model.HasNode(im.Tier.Nodes, n.ID) {
			return wantOfStore{refusal.New(refusal.StoreUnavailable, setting,
				fmt.Sprintf("broker %d has not reached the remote store %s yet", n.ID, im.Tier.Location),
				"try again in a moment; if it lasts, `ister admin cluster health` has the cause")}
		}
	}
	return nil
}

// wantOfStore is a refusal that may end by itself, when a store gives its first answer.
type wantOfStore struct{ error }

func (e wantOfStore) Unwrap() error { return e.error }

// IsForWantOfStore reports the refusal of a command that is decided otherwise once HasStore holds.
func IsForWantOfStore(err error) bool { return errors.As(err, new(wantOfStore)) }

// HasStore reports that topics may become tiered.
func (im *Image) HasStore() bool { return im.judgeStore(KeyRemoteStorage) == nil }
