// Package sizing decides how many brokers a cluster wants (decision 135): the fewest for which the planner's forecast
// keeps the busiest below a target of client load, and the disks in bounds.
//
// Invariants:
//
//   - The number rises for the demand that is expected after the lead time, by all that is missing at once.
//   - It falls only after the hold time, with room to spare, and while nothing moves.
//   - An unknown load, a fault or a new controller never lowers it.
//   - It keeps the racks even, and is never below a replication factor or the number of voters.
//   - Brokers that would not relieve the busiest are not asked for.
//
// Everything is a function of the arguments, and time is one of them. The package starts and removes no broker, and
// places no replica: the forecasts are those of loadcheck.
//
// Files:
//
//	constants.go  every constant, with its unit and reason
//	sizer.go      Sizer: when the number rises, and when it falls
//	wish.go       Wish: the number with its reason
//	reason.go     what keeps the number from falling, and which reason is given
//	demand.go     Reading, and the Demand that it shows
//	overload.go   what counts while the cluster is overloaded, and just after
//	work.go       the cost of disk time and CPU, which more brokers need not lower
//	history.go    the level and the trend of recent demand
//	spread.go     how the traffic is usually divided among the brokers
//	memory.go     Memory: the last day's demand, and how long brokers take to start
//	hold.go       the highest demand of the hold time
//	members.go    the brokers, the sizes that racks allow, and the least size
//	topics.go     the highest replication factor, and the topics that lack a replica
//	forecast.go   what the planner makes of each size
//	search.go     the fewest brokers for a demand
package sizing
