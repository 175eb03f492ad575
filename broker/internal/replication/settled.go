package replication

import "github.com/ister-mq/ister/broker/internal/model"

// IsSettled reports that the leader can commit, and that time alone changes nothing: Tick and Propose have nothing to
// do until the next append, fetch or assignment. Every follower is then in the ISR with the whole log, or is fenced.
func (l *Leader) IsSettled() bool {
	a := &l.assigned
	isProposing := l.proposed != nil || len(l.uncertain) > 0
	isImpaired := len(a.Suspects)+len(a.Broken)+len(a.Stalled) > 0
	if isProposing || isImpaired || l.UnderMinISR() || l.watermark < l.logEnd {
		return false
	}
	for id, f := range l.followers {
		isMember, isFenced := model.HasNode(a.ISR, id), a.Eligible[id] == 0
		staysIn := isMember && !isFenced && f.epoch != 0 && f.end >= l.logEnd
		staysOut := !isMember && isFenced
		if !staysIn && !staysOut {
			return false
		}
	}
	return true
}
