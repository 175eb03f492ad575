package operation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// An operation holds only the partitions that it has yet to move. The controller's own operations run beside it, on
// plans that count its moves as done.

const besideMark = " beside="

// FreeKey is a key for an operation of the controller that attaches to none under way.
func FreeKey(im *metadata.Image, key string) string {
	if im.UnderWay(key) == nil {
		return key
	}
	return fmt.Sprintf("%s%s%d", key, besideMark, im.NextOperation)
}

// purposeOf is the key that FreeKey was given.
func purposeOf(o *metadata.Operation) string {
	key, _, _ := strings.Cut(o.Key, besideMark)
	return key
}

// Holders are the operations that hold partitions.
func Holders(im *metadata.Image) (ids []model.OperationID) {
	for _, o := range im.LiveOperations() {
		if o.Moves.CountUnfinished() > 0 {
			ids = append(ids, o.ID)
		}
	}
	return ids
}

// turnWait is how long a share waits for running operations. Most end by then, and one plan copies less than two.
const turnWait = 10 * time.Second

// Turns decides when a share is planned beside other operations. Such a share stays owed, and is planned again when one
// of them has ended. The zero value is ready for use.
type Turns struct {
	heldSince time.Time // zero while no share waits
	// awaited has the Holders at the time of a node's share, if nothing else kept that share from being whole.
	awaited map[model.NodeID][]model.OperationID
}

// Await notes that a node's share lacks only what these operations hold.
func (t *Turns) Await(node model.NodeID, holders []model.OperationID) {
	if t.awaited == nil {
		t.awaited = map[model.NodeID][]model.OperationID{}
	}
	t.awaited[node] = holders
}

// Hold drops the steps towards a share whose turn has not come.
func (t *Turns) Hold(steps []Pursuit, im *metadata.Image, now time.Time) []Pursuit {
	hasEnded := func(id model.OperationID) bool { return im.Operations[id] == nil || im.Operations[id].State.Done() }
	maps.DeleteFunc(t.awaited, func(node model.NodeID, holders []model.OperationID) bool {
		// A node that is down may lose its share to a rebuild, and one with a goal gets a new share.
		return !im.Unfenced(node) || im.Nodes[node].Goal != "" || slices.ContainsFunc(holders, hasEnded)
	})
	steps = slices.DeleteFunc(steps, func(p Pursuit) bool { return p.Do == ActAdvance && len(t.awaited[p.Node]) > 0 })

	isRunning := func(o *metadata.Operation) bool { return o.State != metadata.OpBlocked }
	if !slices.ContainsFunc(steps, isShare) || !slices.ContainsFunc(im.LiveOperations(), isRunning) {
		t.heldSince = time.Time{}
		return steps
	}
	if t.heldSince.IsZero() {
		t.heldSince = now
	}
	if since(t.heldSince, now) >= turnWait {
		return steps
	}
	return slices.DeleteFunc(steps, isShare)
}
