package refusal

// StoreInUse means that a remote store cannot be taken over or replaced, since a cluster uses it.
const StoreInUse Reason = "STORE_IN_USE"

func init() { kinds[StoreInUse] = Precondition }
