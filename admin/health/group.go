package health

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/internal/leaf/plural"
)

// objectsNamed bounds the objects that the message of a group names.
const objectsNamed = 5

// consequences are the codes that a broker which is down explains, whatever object they name.
var consequences = map[string]bool{"QUORUM_WITHOUT_SPARE": true, "QUORUM_LOST": true, "NO_CONTROLLER": true}

// grouped puts equal findings together and sorts them: the gravest first, and a cause before what it explains.
// Findings are equal when one remedy helps with all of them.
func grouped(findings []Finding) []Finding {
	down := slices.IndexFunc(findings, func(f Finding) bool { return f.Code == "BROKER_FENCED" })
	out := []Finding{} // none is an empty list for those who read JSON
	for _, f := range findings {
		if down >= 0 && consequences[f.Code] {
			f.Cause = findings[down].Object
		}
		at := slices.IndexFunc(out, func(g Finding) bool {
			sameRemedy := g.Remedy == f.Remedy || g.alike != "" && g.Cause == f.Cause
			return g.Code == f.Code && g.Severity == f.Severity && g.alike == f.alike && sameRemedy
		})
		if at < 0 {
			out = append(out, f)
			continue
		}
		out[at].join(f)
	}
	slices.SortStableFunc(out, func(a, b Finding) int {
		if a.Severity != b.Severity {
			return rank(a.Severity) - rank(b.Severity)
		}
		return explained(a) - explained(b)
	})
	return out
}

// explained is 1 for a finding that another one explains.
func explained(f Finding) int {
	if f.Cause != "" {
		return 1
	}
	return 0
}

// join takes an equal finding in.
func (f *Finding) join(other Finding) {
	f.Objects = f.All()
	isNew := !slices.Contains(f.Objects, other.Object)
	if isNew {
		f.Objects, f.Subjects = append(f.Objects, other.Object), append(f.Subjects, other.Subjects...)
	}
	if f.alike != "" {
		f.Message = fmt.Sprintf("%s %s: %s", plural.Count(len(f.Objects), "topic"), f.alike, few(f.Objects))
	} else if n := len(f.Objects); isNew && n <= objectsNamed {
		f.Message += "; " + other.Message
	}
	if len(f.Objects) == 1 {
		f.Objects = nil
	}
}

// few names the first of a list, and how many more there are.
func few(names []string) string { return plural.Few(names, objectsNamed) }
