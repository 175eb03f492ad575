package controlplane

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
)

// Each letter is one probe: it works (w), fails (f), or gets no answer (?). A capital is a probe of a link that no
// election depends on any more.
func TestLinkCountsAsCutOnlyAfterFailuresInARow(t *testing.T) {
	link := operation.Link{From: 2, To: 1}
	im := metadata.Empty()
	im.Nodes[1], im.Nodes[2] = &metadata.Node{ID: 1, Epoch: 1}, &metadata.Node{ID: 2, Epoch: 1}
	for probes, want := range map[string]operation.LinkState{
		"w":     operation.LinkWorks,
		"w?":    operation.LinkUnknown,
		"???":   operation.LinkUnknown,
		"wff":   operation.LinkUnknown,
		"ffwff": operation.LinkUnknown,
		"fff":   operation.LinkIsCut,
		"fff?":  operation.LinkIsCut,
		"fffFF": operation.LinkIsCut,
		"fffW":  operation.LinkWorks,
		"fffWF": operation.LinkUnknown,
	} {
		var p linkProbes
		now := time.Now()
		for _, probe := range probes {
			now = now.Add(linkProbeEvery)
			wanted := map[operation.Link]bool{link: true}
			if probe == 'W' || probe == 'F' {
				wanted = nil
			}
			var reached []model.NodeID
			if probe == 'w' || probe == 'W' {
				reached = []model.NodeID{link.To}
			}
			for _, question := range p.due(im, wanted, now) {
				p.note(question, reached, probe != '?')
			}
		}
		if got := p.links()[link]; got != want {
			t.Errorf("after %q the link is in state %d, want %d", probes, got, want)
		}
	}
}
