package health

import (
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

// clusterSize is the object of BROKERS_WANTED. A cause is named by its object, and other findings have "brokers".
const clusterSize = "cluster size"

// wanted reports the controller's number of brokers, and returns it as a clause. It runs after the controller's
// findings on load were passed on, since its advice takes the place of theirs.
func (j *judge) wanted() string {
	w := j.facts.Wanted
	words := ops.WantedOf(w)
	if w != nil {
		j.report.BrokersWanted = new(int(w.GetBrokers()))
	}
	// A single broker is alone on purpose, as in development.
	if !ops.LacksCapacity(w) || w.GetPresent() == 1 {
		return words.Count
	}
	for i := range j.report.Findings {
		if f := &j.report.Findings[i]; f.Code == "BROKERS_BUSY" {
			f.Cause = clusterSize
			f.setAdvice(advice.Advice{advice.Say("see BROKERS_WANTED")})
		}
	}
	// A step has one rack. Whoever adds a broker there, and asks again, is told the next.
	add := advice.Do(advice.AddBroker, words.Change)
	if racks := w.GetAddRacks(); len(racks) > 0 {
		add = add.AfterAdding(racks[0])
	}
	j.advise(Info, "BROKERS_WANTED", object{name: clusterSize}, advice.Advice{add}, "%s", words)
	return words.Count
}
