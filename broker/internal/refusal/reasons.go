package refusal

// The reasons, by what they are about. Add a reason here and to every edge's
// mapping in the same change; a test walks the table through all of them.
const (
	InvalidArgument  Reason = "INVALID_ARGUMENT"
	InvalidName      Reason = "INVALID_NAME"
	InvalidConfig    Reason = "INVALID_CONFIG"
	InvalidReplicas  Reason = "INVALID_REPLICATION_FACTOR"
	InvalidPartition Reason = "INVALID_PARTITIONS"
	NameCollision    Reason = "NAME_COLLISION"

	TopicNotFound     Reason = "TOPIC_NOT_FOUND"
	PartitionNotFound Reason = "PARTITION_NOT_FOUND"
	NamespaceNotFound Reason = "NAMESPACE_NOT_FOUND"
	NodeNotFound      Reason = "NODE_NOT_FOUND"
	OperationNotFound Reason = "OPERATION_NOT_FOUND"

	TopicExists       Reason = "TOPIC_EXISTS"
	NamespaceExists   Reason = "NAMESPACE_EXISTS"
	NodeExists        Reason = "NODE_EXISTS"
	OperationConflict Reason = "OPERATION_CONFLICT"

	NamespaceNotEmpty   Reason = "NAMESPACE_NOT_EMPTY"
	NamespaceProtected  Reason = "NAMESPACE_PROTECTED"
	NodeRemoved         Reason = "NODE_REMOVED"
	NodeHoldsReplicas   Reason = "NODE_HOLDS_REPLICAS"
	NodeHoldsLeaders    Reason = "NODE_HOLDS_LEADERS"
	NodeHasMoves        Reason = "NODE_HAS_MOVES"
	NodeNotDrained      Reason = "NODE_NOT_DRAINED"
	NodeNotCaughtUp     Reason = "NODE_NOT_CAUGHT_UP"
	NodeUnreachable     Reason = "NODE_UNREACHABLE"
	NodeNotVoter        Reason = "NODE_NOT_VOTER"
	NodeStateConflict   Reason = "NODE_STATE_CONFLICT"
	NodeInOtherCluster  Reason = "NODE_IN_OTHER_CLUSTER"
	EndpointInUse       Reason = "ENDPOINT_IN_USE"
	WrongCluster        Reason = "WRONG_CLUSTER"
	WrongIncarnation    Reason = "WRONG_INCARNATION"
	QuorumAtRisk        Reason = "QUORUM_AT_RISK"
	QuorumAlive         Reason = "QUORUM_ALIVE"
	SourceAlive         Reason = "SOURCE_ALIVE"
	ClusterRecovered    Reason = "CLUSTER_RECOVERED"
	JoinTokenInvalid    Reason = "JOIN_TOKEN_INVALID"
	CertificateRefused  Reason = "CERTIFICATE_REFUSED"
	JoinTokenNotFound   Reason = "JOIN_TOKEN_NOT_FOUND"
	LevelTooLow         Reason = "FORMAT_LEVEL_TOO_LOW"
	LevelUnreadable     Reason = "FORMAT_LEVEL_UNREADABLE"
	LevelNotReadByAll   Reason = "FORMAT_LEVEL_NOT_READ_BY_ALL"
	MembershipPending   Reason = "MEMBERSHIP_CHANGE_PENDING"
	LastVoter           Reason = "LAST_VOTER"
	NoPlacement         Reason = "NO_PLACEMENT"
	TooManyPartitions   Reason = "TOO_MANY_PARTITIONS"
	NotEnoughReplicas   Reason = "NOT_ENOUGH_REPLICAS"
	MinISRAtRisk        Reason = "MIN_ISR_AT_RISK"
	UnknownHealth       Reason = "UNKNOWN_HEALTH"
	PartitionsOffline   Reason = "PARTITIONS_OFFLINE"
	ClockSkew           Reason = "CLOCK_SKEW"
	NotInSync           Reason = "NOT_IN_SYNC"
	UncleanRefused      Reason = "UNCLEAN_ELECTION_REFUSED"
	OperationFinished   Reason = "OPERATION_FINISHED"
	OperationPastCancel Reason = "OPERATION_PAST_CANCEL"

	StaleRevision       Reason = "STALE_REVISION"
	StaleNodeEpoch      Reason = "STALE_NODE_EPOCH"
	FencedLeaderEpoch   Reason = "FENCED_LEADER_EPOCH"
	UnknownLeaderEpoch  Reason = "UNKNOWN_LEADER_EPOCH"
	StalePartitionEpoch Reason = "STALE_PARTITION_EPOCH"
	IneligibleReplica   Reason = "INELIGIBLE_REPLICA"

	NotController Reason = "NOT_CONTROLLER"
	NotLeader     Reason = "NOT_LEADER"

	Overloaded Reason = "OVERLOADED"
	DiskFull   Reason = "DISK_FULL"

	NoController   Reason = "NO_CONTROLLER"
	NodeNotReady   Reason = "NODE_NOT_READY"
	LeaseExpired   Reason = "LEASE_EXPIRED"
	OutcomeUnknown Reason = "OUTCOME_UNKNOWN"
	// StoreUnavailable means that records in the remote store cannot be read now.
	StoreUnavailable Reason = "STORE_UNAVAILABLE"
	// StoreDamaged means that the remote store lacks records, or has them damaged.
	StoreDamaged Reason = "STORE_DAMAGED"
	// StoreInUse means that a remote store cannot be taken over or replaced, since a cluster uses it.
	StoreInUse Reason = "STORE_IN_USE"

	OffsetOutOfRange     Reason = "OFFSET_OUT_OF_RANGE"
	OffsetNotAvailable   Reason = "OFFSET_NOT_AVAILABLE"
	CorruptBatch         Reason = "CORRUPT_BATCH"
	BatchTooLarge        Reason = "BATCH_TOO_LARGE"
	UnsupportedFormat    Reason = "UNSUPPORTED_FORMAT"
	OutOfOrderSequence   Reason = "OUT_OF_ORDER_SEQUENCE"
	InvalidProducerEpoch Reason = "INVALID_PRODUCER_EPOCH"
	UnknownProducer      Reason = "UNKNOWN_PRODUCER"
	ReplicaQuarantined   Reason = "REPLICA_QUARANTINED"
	LogStartMoved        Reason = "LOG_START_MOVED"

	TopicProtected         Reason = "TOPIC_PROTECTED"
	InvalidGroup           Reason = "INVALID_GROUP"
	InvalidSession         Reason = "INVALID_SESSION_TIMEOUT"
	InconsistentProtocol   Reason = "INCONSISTENT_PROTOCOL"
	CommitTooLarge         Reason = "COMMIT_TOO_LARGE"
	GroupNotFound          Reason = "GROUP_NOT_FOUND"
	UnknownMember          Reason = "UNKNOWN_MEMBER"
	GroupNotEmpty          Reason = "GROUP_NOT_EMPTY"
	GroupSubscribed        Reason = "GROUP_SUBSCRIBED"
	GroupFull              Reason = "GROUP_FULL"
	GroupStateFull         Reason = "GROUP_STATE_FULL"
	MemberIDRequired       Reason = "MEMBER_ID_REQUIRED"
	FencedInstance         Reason = "FENCED_INSTANCE"
	StaleGeneration        Reason = "STALE_GENERATION"
	RebalanceInProgress    Reason = "REBALANCE_IN_PROGRESS"
	FencedMember           Reason = "FENCED_MEMBER"
	StaleMember            Reason = "STALE_MEMBER"
	UnreleasedInstance     Reason = "UNRELEASED_INSTANCE"
	UnsupportedAssignor    Reason = "UNSUPPORTED_ASSIGNOR"
	InvalidPattern         Reason = "INVALID_PATTERN"
	InvalidTopology        Reason = "INVALID_TOPOLOGY"
	InvalidRecordState     Reason = "INVALID_RECORD_STATE"
	FencedShareState       Reason = "FENCED_SHARE_STATE"
	NotCoordinator         Reason = "NOT_COORDINATOR"
	CoordinatorLoading     Reason = "COORDINATOR_LOADING"
	CoordinatorUnavailable Reason = "COORDINATOR_UNAVAILABLE"

	ProducerFenced            Reason = "PRODUCER_FENCED"
	InvalidTransactionState   Reason = "INVALID_TRANSACTION_STATE"
	InvalidProducerMapping    Reason = "INVALID_PRODUCER_MAPPING"
	InvalidTransactionTimeout Reason = "INVALID_TRANSACTION_TIMEOUT"
	ConcurrentTransactions    Reason = "CONCURRENT_TRANSACTIONS"
	TransactionNotFound       Reason = "TRANSACTION_NOT_FOUND"
	TransactionAbortable      Reason = "TRANSACTION_ABORTABLE"
	UnstableOffsets           Reason = "UNSTABLE_OFFSETS"

	LoginRequired Reason = "LOGIN_REQUIRED"
	LoginFailed   Reason = "LOGIN_FAILED"
	TokenExpired  Reason = "TOKEN_EXPIRED"
	NotAuthorized Reason = "NOT_AUTHORIZED"
	HostRefused   Reason = "HOST_REFUSED"
	LastAdmin     Reason = "LAST_ADMIN"
	UserNotFound  Reason = "USER_NOT_FOUND"
	UserExists    Reason = "USER_EXISTS"
	RoleNotFound  Reason = "ROLE_NOT_FOUND"
	RuleNotFound  Reason = "RULE_NOT_FOUND"
	TokenNotFound Reason = "TOKEN_NOT_FOUND"
	TooManyRows   Reason = "TOO_MANY_ACCESS_ROWS"

	InternalInconsistency Reason = "INTERNAL"
)

var kinds = map[Reason]Kind{
	InvalidArgument: Invalid, InvalidName: Invalid, InvalidConfig: Invalid, InvalidReplicas: Invalid,
	InvalidPartition: Invalid, NameCollision: Invalid, CorruptBatch: Invalid, BatchTooLarge: Invalid,
	UnsupportedFormat: Invalid, OffsetOutOfRange: Invalid, InvalidGroup: Invalid,
	InvalidSession: Invalid, InconsistentProtocol: Invalid, CommitTooLarge: Invalid,
	UnsupportedAssignor: Invalid, InvalidPattern: Invalid, InvalidTopology: Invalid,

	TopicNotFound: NotFound, PartitionNotFound: NotFound, NamespaceNotFound: NotFound,
	NodeNotFound: NotFound, OperationNotFound: NotFound, UnknownProducer: NotFound,
	GroupNotFound: NotFound, UnknownMember: NotFound,

	TopicExists: Exists, NamespaceExists: Exists, NodeExists: Exists,

	OperationConflict: Precondition, NamespaceNotEmpty: Precondition, NamespaceProtected: Precondition,
	NodeRemoved: Precondition, NodeHoldsReplicas: Precondition, NodeHoldsLeaders: Precondition,
	NodeHasMoves: Precondition, NodeNotDrained: Precondition, NodeNotCaughtUp: Precondition,
	NodeUnreachable: Precondition, NodeNotVoter: Precondition, NodeStateConflict: Precondition,
	NodeInOtherCluster: Precondition, EndpointInUse: Precondition, WrongCluster: Precondition,
	WrongIncarnation: Precondition, QuorumAtRisk: Precondition, MembershipPending: Precondition,
	CertificateRefused: Precondition, JoinTokenInvalid: Precondition, JoinTokenNotFound: NotFound, LevelTooLow: Precondition, LevelUnreadable: Precondition, LevelNotReadByAll: Precondition,
	QuorumAlive: Precondition, SourceAlive: Precondition, ClusterRecovered: Precondition,
	LastVoter: Precondition, NoPlacement: Precondition, TooManyPartitions: Precondition, NotEnoughReplicas: Precondition,
	PartitionsOffline: Precondition, ClockSkew: Precondition,
	MinISRAtRisk: Precondition, UnknownHealth: Precondition, NotInSync: Precondition,
	UncleanRefused: Precondition, OperationFinished: Precondition, OperationPastCancel: Precondition,
	ReplicaQuarantined: Precondition, TopicProtected: Precondition, GroupNotEmpty: Precondition, GroupSubscribed: Precondition,
	GroupFull: Precondition, GroupStateFull: Precondition, MemberIDRequired: Precondition, UnreleasedInstance: Precondition,

	StaleRevision: Stale, StaleNodeEpoch: Stale, FencedLeaderEpoch: Stale, UnknownLeaderEpoch: Stale,
	StalePartitionEpoch: Stale, IneligibleReplica: Stale, OutOfOrderSequence: Stale,
	InvalidProducerEpoch: Stale, LogStartMoved: Stale, FencedInstance: Stale,
	StaleGeneration: Stale, RebalanceInProgress: Stale, FencedMember: Stale, StaleMember: Stale,
	InvalidRecordState: Stale, FencedShareState: Stale,

	NotController: Redirect, NotLeader: Redirect, NotCoordinator: Redirect,

	StoreDamaged: Precondition, StoreInUse: Precondition,

	Overloaded: Exhausted, DiskFull: Exhausted,

	NoController: Unavailable, NodeNotReady: Unavailable, LeaseExpired: Unavailable,
	OutcomeUnknown: Unavailable, OffsetNotAvailable: Unavailable, StoreUnavailable: Unavailable,
	CoordinatorLoading: Unavailable, CoordinatorUnavailable: Unavailable,

	ProducerFenced: Stale, InvalidTransactionState: Precondition, InvalidProducerMapping: Stale,
	InvalidTransactionTimeout: Invalid, ConcurrentTransactions: Stale, TransactionNotFound: NotFound,
	TransactionAbortable: Stale, UnstableOffsets: Unavailable,

	LoginRequired: Unauthenticated, LoginFailed: Unauthenticated, TokenExpired: Unauthenticated,
	NotAuthorized: Denied, HostRefused: Denied, LastAdmin: Precondition, TooManyRows: Precondition,
	UserNotFound: NotFound, RoleNotFound: NotFound, RuleNotFound: NotFound, TokenNotFound: NotFound, UserExists: Exists,

	InternalInconsistency: Internal,
}
