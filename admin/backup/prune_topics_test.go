package backup

import "testing"

func TestTheLastBackupOfATopicStaysWhileTopicsAreLeftOut(t *testing.T) {
	payments := omission{"topics", func(c *Created) {
		c.Manifest.lacks.hiddenTopics = 1
		c.Manifest.Topics = append(c.Manifest.Topics, Topic{Name: "/default/payments"})
	}, true, true}
	store := newShuffledStore(1, 0)
	for hour, omitted := range []omission{payments, payments, omissions[0], omissions[0]} {
		putLacking(t, store, hour, nil, []omission{omitted})
	}
	expectPruned(t, store, 1, 0, 2)
}
