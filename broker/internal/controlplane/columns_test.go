package controlplane

import (
	"bytes"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// The release of level 1 stops at a record that it does not know.
func TestChangesAreWrittenAsColumnsOnlyFromLevel2(t *testing.T) {
	for _, level := range []metadata.Level{metadata.Level1, metadata.Level2} {
		term := deskTerm()
		m := term.plane.machine
		commit(m, term, &metadata.RegisterNode{ID: 1, Cluster: "c", Incarnation: "i", Levels: metadata.Supported})
		epoch := term.plane.Image().Nodes[1].Epoch
		name, err := model.ParseTopicName("orders")
		check(t, err)
		commit(m, term, &metadata.UnfenceNode{ID: 1, Epoch: epoch}, &metadata.CreateTopic{Name: name, Partitions: 10})
		term.plane.Image().Level = level
		_, entry, err := term.judge([]*request{ask1(&metadata.FenceNode{ID: 1, Epoch: epoch})})
		check(t, err)
		if hasColumns := bytes.Contains(entry, []byte("partitions_changed")); hasColumns != (level > metadata.Level1) {
			t.Errorf("at level %d the entry is %s", level, entry)
		}
	}
}
