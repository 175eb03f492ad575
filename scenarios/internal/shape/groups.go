package shape

import (
	"cmp"
	"math"
	"slices"

	"github.com/ister-mq/ister/admin/kafkaops"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// chooseGroups keeps the fan-out, which is how often groups read a byte that is written. A group of a scenario reads
// all topics of its load, so ten groups that each read a tenth become one.
func (s *Shape) chooseGroups(topics []Topic) {
	shares := map[string]float64{}
	for _, t := range topics {
		shares[t.Name] = 1 / float64(len(topics))
		if s.original.bytesPerSecond > 0 {
			shares[t.Name] = t.bytesPerSecond() / s.original.bytesPerSecond
		}
	}
	groups := s.survey.Groups
	if len(groups) == 0 {
		return
	}
	fanOut := 0.0
	for _, g := range groups {
		for _, topic := range g.Topics {
			fanOut += shares[topic]
		}
	}
	kinds := mostFrequent(xslices.Map(groups, func(g kafkaops.SurveyedGroup) string { return g.Kind }))
	for i := range min(max(1, int(math.Round(fanOut))), groupsMax) {
		s.GroupKinds = append(s.GroupKinds, kinds[i%len(kinds)])
	}
	byMembers := slices.SortedFunc(slices.Values(groups), func(a, b kafkaops.SurveyedGroup) int {
		return cmp.Compare(a.Members, b.Members)
	})
	s.Members = min(byMembers[len(groups)/2].Members, membersMax)
	s.note("The cluster's groups read each byte %.1f times. Here %s every topic.",
		fanOut, plural.Phrase(len(s.GroupKinds), "group reads", "groups read"))
}
