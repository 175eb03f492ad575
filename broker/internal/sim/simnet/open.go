package simnet

// OpenEnds counts the ends of connections that their programs have not closed. Each would take a file descriptor.
func (n *Network) OpenEnds() (count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if !c.closed {
			count++
		}
	}
	return count
}
