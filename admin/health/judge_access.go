package health

import "github.com/ister-mq/ister/admin/adminv1"

// hasAccessCheck is false while there is nothing to say of ACLs and quotas, or the caller may not see them. Where
// other questions had no answer either, those say so.
func (j *judge) hasAccessCheck() bool {
	return len(j.facts.Access) > 0 || j.facts.Unread["access"] != "" && len(j.facts.Unread) == 1
}

// access passes on what the cluster found of ACLs and quotas that do not do what they seem to.
func (j *judge) access() string {
	if len(j.facts.Access) == 0 {
		return j.unread("access")
	}
	for _, f := range j.facts.Access {
		severity := Info
		if f.GetSeverity() != adminv1.Finding_INFO {
			severity = Warning
		}
		j.found(severity, f.GetCode(), object{name: f.GetObject()}, f.GetRemedy(), "%s", f.GetMessage())
	}
	return "some users, ACLs or quotas have no effect"
}
