// Package simnet is a network in memory, made for bubbles of testing/synctest:
// every wait in it counts as blocked, so that virtual time goes on.
//
// It behaves as TCP between machines does, as far as a program can tell:
//
//   - A connection delivers bytes in order, or not at all. Each direction of each
//     pair of machines (a link) has a delay drawn from a random stream of its own,
//     so that traffic elsewhere does not change it.
//   - A cut link loses what is sent over it. The sender notices nothing: it fills
//     its buffer and then blocks. Since the acknowledgements of the other direction
//     are lost as well, that one stops after a retransmission timeout too.
//   - After the cut is healed, what was lost is sent again.
//   - A machine without power says nothing. Connections to it hang until it is back
//     and answers them with a reset.
//
// It has no congestion control, no packet sizes and no keep-alives.
//
// Files:
//
//	network.go     Network: links and their faults, machines and their power
//	listener.go    listening, accepting, dialing
//	connection.go  net.Conn and its deadlines
//	open.go        counting the connections that are not closed
//	pipe.go        one direction of a connection
package simnet
