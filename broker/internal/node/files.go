package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/controlplane"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// mendInterval is the time between two looks at the files that the next start needs.
const mendInterval = time.Second

func init() { onStart((*Node).keepFiles) }

// keepFiles writes lost files again while the node runs, since only this process still knows what they held.
func (n *Node) keepFiles() (stop func()) {
	if _, isReal := n.options.FS.(vfs.OS); !isReal {
		return nil
	}
	ctx, cancel := context.WithCancel(n.ctx)
	var small sync.WaitGroup
	small.Go(func() {
		for sleep.For(ctx, mendInterval) == nil {
			n.mendSmallFiles()
		}
		n.mendSmallFiles() // A stop is the last chance.
	})
	// This one may wait for a store that hangs, until the control plane is closed.
	n.workers.Go(func() {
		for sleep.For(ctx, mendInterval) == nil {
			n.control.MendQuorum()
		}
	})
	return func() {
		cancel()
		small.Wait()
	}
}

// mendSmallFiles mends the identity, the certificates and the mark of authorization.
func (n *Node) mendSmallFiles() {
	if n.failed() { // The node may have given its files up.
		return
	}
	err := n.control.MendIdentity()
	if err == nil { // Otherwise the directory may be that of another broker.
		var written []string
		written, err = n.keyring.Mend()
		for _, name := range written {
			n.logger.Warn("lost or damaged file was written again", "path", name)
		}
		err = errors.Join(err, n.closed.mend())
	}
	if err == nil {
		n.fileFault.Store(nil)
	} else if n.fileFault.Swap(&err) == nil {
		n.logger.Error("data directory is damaged; do not restart this broker", "reason", err.Error())
	}
}

// damage is why the next start would fail; "" if nothing is known.
func (n *Node) damage() string {
	var err error
	if fault := n.fileFault.Load(); fault != nil {
		err = *fault
	}
	if control := n.started.Load(); control != nil {
		err = errors.Join(err, control.QuorumDamage())
	}
	if err == nil {
		return ""
	}
	return strings.ReplaceAll(err.Error(), "\n", "; ")
}

// report is what the node tells the controller, which lets nobody be restarted while files are lost.
func (n *Node) report() membership.Report {
	r := n.data.Report()
	r.IsDamaged = n.damage() != ""
	r.ListenersInUse = n.listenersInUse()
	return r
}

// capacity is what the node tells a controller that may admit it.
func (n *Node) capacity() membership.Capacity {
	c := membership.Capacity{ReplicasMax: n.replicasMax(), BytesPerSecond: n.cfg.CapacityBytesPerSecond}
	if space, err := n.options.FS.Space(n.cfg.DataDir); err == nil {
		c.Disk = membership.Disk{
			TotalBytes: space.Total, FreeBytes: space.Free, ReserveBytes: n.cfg.DiskReserveBytes, Known: true,
		}
	}
	return c
}

func (n *Node) fileFindings() (found refusal.Findings) {
	if damage := n.damage(); damage != "" {
		self, _ := n.control.Self()
		found.Advise(refusal.SeverityError, controlplane.CodeDataDirDamaged, refusal.OfNode(self),
			fmt.Sprintf("broker %d may not start again: %s", self, damage),
			advice.Say("do not restart any broker; this one writes the files again as soon as its disk lets it"),
			advice.Do(advice.FreeDisk, "if its disk is full, free space on it").If("its disk is full"),
			advice.Say("if this stays, make a backup, and replace the broker while it runs"))
	}
	return found
}
