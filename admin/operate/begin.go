package operate

// Start is what a broker's pod knows before its broker starts.
type Start struct {
	Ordinal int
	// First is the ordinal of the StatefulSet's first pod.
	First int
	// Volume is the mark on the volume itself; nil: the volume is empty.
	Volume *Mark
	// Claim is the mark that the volume claim remembers; "" when no broker has started on it.
	Claim string
	// HadData: the volume claim remembers a broker that was in the cluster.
	HadData bool
	// Others: a broker has started on another volume of the StatefulSet.
	Others bool
	// Member: the volume has a member's data.
	Member bool
	// Token: there is a join token, which there is once the cluster exists.
	Token bool
}

// Mark says that a broker has started on a volume. It lies beside the data.
type Mark struct {
	ID string `json:"id"`
	// Forms: this is the volume on which the cluster began.
	Forms bool `json:"forms"`
}

// Role is how a broker begins.
type Role string

// The roles.
const (
	Forms Role = "forms the cluster"
	Joins Role = "joins the cluster"
	Waits Role = "waits"
)

// Begin decides how a broker begins, and why. There is never a second cluster: only the first pod forms one, only
// while no other volume has seen a broker, and never on a volume that had data and is empty now. Whether there was a
// cluster is remembered by the volume claims, since they live as long as the data.
func Begin(s Start) (Role, string) {
	known := s.Volume != nil
	switch {
	case !s.Others && !s.Member && (s.HadData || s.Claim != "" && !known):
		return Waits, "this volume had the only copy of the cluster and is empty: bring its data back; or, to begin anew without it, " +
			"delete the volume claim and the pod"
	case known && s.Volume.Forms && (s.Member || !s.Others):
		return Forms, "the cluster begins on this volume" // a member goes on, whatever its role
	case known && s.Member:
		return Joins, "this volume has the data of a member"
	case s.Others && s.Token:
		return Joins, "there is a cluster"
	case s.Others:
		return Waits, "the operator has not made a join token yet"
	case s.Ordinal != s.First:
		return Waits, "the first broker forms the cluster"
	}
	return Forms, "no volume has seen a broker yet"
}
