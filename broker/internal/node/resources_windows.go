package node

// descriptorsMax is unknown on Windows, where no broker runs.
func descriptorsMax() int { return 0 }
