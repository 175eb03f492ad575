package membership

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

func TestOnlyADrainedNodeWithASuccessorShedsItsClients(t *testing.T) {
	for name, c := range map[string]struct {
		own   metadata.NodeState
		other metadata.Node
		want  bool
	}{
		"drained":                  {metadata.NodeDrained, metadata.Node{State: metadata.NodeActive}, true},
		"leaving":                  {metadata.NodeLeaving, metadata.Node{State: metadata.NodeCordoned}, true},
		"cordoned":                 {metadata.NodeCordoned, metadata.Node{State: metadata.NodeActive}, false},
		"the other is down":        {metadata.NodeDrained, metadata.Node{State: metadata.NodeActive, Fenced: true}, false},
		"the other is drained too": {metadata.NodeDrained, metadata.Node{State: metadata.NodeDrained}, false},
	} {
		c.other.ID = 2
		im := &metadata.Image{Nodes: map[model.NodeID]*metadata.Node{1: {ID: 1, State: c.own}, 2: &c.other}}
		if got := ShedsClients(im, 1); got != c.want {
			t.Errorf("%s: sheds is %t", name, got)
		}
	}
}
