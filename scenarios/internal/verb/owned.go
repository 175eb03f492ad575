package verb

import "slices"

// resource is the state that a family of verbs keeps for one run, such as the processes that it started.
type resource interface {
	// close ends everything that the state holds. Env.Close calls it once.
	close()
}

// owned returns the run's one value of type T, which begins as the zero value.
func owned[T any, P interface {
	*T
	resource
}](e *ClusterEnv) P {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.resources {
		if p, ok := r.(P); ok {
			return p
		}
	}
	p := P(new(T))
	e.resources = append(e.resources, p)
	return p
}

// closeResources closes what owned handed out, the newest first.
func (e *ClusterEnv) closeResources() {
	e.mu.Lock()
	resources := e.resources
	e.resources = nil
	e.mu.Unlock()
	for _, r := range slices.Backward(resources) {
		r.close()
	}
}
