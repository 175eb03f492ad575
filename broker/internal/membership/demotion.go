package membership

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// DemotionTemporary is the code of the warning that the controller will promote a demoted node again.
const DemotionTemporary refusal.Reason = "DEMOTION_TEMPORARY"

// Successors are the learners to promote before a voter is demoted, so that the controller has enough voters.
func Successors(e Evidence, node model.NodeID) []model.NodeID {
	successors, _ := succession(e, node)
	return xslices.Map(successors, func(n *metadata.Node) model.NodeID { return n.ID })
}

// succession reports whether a demotion lasts once the successors vote.
func succession(e Evidence, node model.NodeID) (successors []*metadata.Node, lasts bool) {
	im, q := e.Image, e.Quorum
	demoted := im.Nodes[node]
	if im.Voters == 0 || demoted == nil || !demoted.Stays() {
		return nil, true
	}
	staying := voterSet(without(nodesOf(im, q.Voters, (*metadata.Node).Stays), demoted))
	fit := without(fitLearners(im, q), demoted)
	after := staying.filled(fit, im.Voters)
	// A node that is down counts too, since the controller promotes it when it is back.
	if len(after) < len(staying.filled(append(fit, demoted), im.Voters)) {
		return nil, false
	}
	return after[len(staying):], true
}

// demotionWarnings warns of a demotion that the controller will undo.
func demotionWarnings(e Evidence, node model.NodeID) (out refusal.Findings) {
	if _, lasts := succession(e, node); !lasts {
		out.Add(refusal.SeverityWarning, DemotionTemporary, refusal.OfNode(node),
			fmt.Sprintf("the controller keeps %s and no other broker can vote, so it will promote node %d again",
				plural.Count(e.Image.Voters, "voter"), node),
			"add a broker, or run `cluster voters set 0` to choose the voters yourself; then repeat the demotion")
	}
	return out
}
