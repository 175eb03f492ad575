package intercept

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/scenarios/internal/effect"
)

// A rank orders the rows of one harm: see spread. The lowest are for the forms that take a client furthest from its
// usual path in the least time.
const (
	often     = 40
	sometimes = 60
	seldom    = 80
)

// harmless is the class of a fault that excuses nothing.
const harmless = effect.ProduceError

const (
	// holdFor is below every client's request timeout, and long enough for other requests to overtake.
	holdFor = time.Second
	// outageFor outlasts the retries of clients that give up early, and delivery timeouts of a second.
	outageFor = 2 * time.Second
)

// generic are the faults that are data for (*injection).strike. A row gives only what Apache Kafka can answer in the
// state that its boundary describes; where an error implies a change in the cluster, the row makes that change.
var generic = rowsOf(
	on(atProduce, harmless,
		broken(Before, often),
		held(Before, sometimes),
		killed(Before, seldom),
		refused(kerr.NotLeaderForPartition, often).by((*injection).failProduce),
		refused(kerr.KafkaStorageError, seldom).by((*injection).failProduce),
		refused(kerr.UnknownTopicOrPartition, sometimes).by((*injection).failProduce),
	),
	on(atAcknowledgedProduce, harmless,
		held(After, sometimes),
		silent(seldom).excusing(effect.Rejection),
		// The leader has appended, and is deposed while it waits for its followers.
		applied(kerr.NotLeaderForPartition, sometimes),
		refused(kerr.TopicAuthorizationFailed, sometimes).excusing(effect.Rejection),
		refused(kerr.MessageTooLarge, 10).by((*injection).refuseBatch).excusing(effect.Rejection),
	),
	on(atReplicatedProduce, harmless,
		// The append is truncated afterwards, by a new leader.
		refused(kerr.RequestTimedOut, 6).by((*injection).failProduce),
		applied(kerr.RequestTimedOut, often),
		applied(kerr.NotEnoughReplicasAfterAppend, sometimes),
		applied(kerr.RequestTimedOut, 8).lasting(outageFor).excusing(effect.Rejection),
		refused(kerr.NotEnoughReplicas, 37).lasting(outageFor).excusing(effect.Rejection),
	),
	// A new leader lacks the producer's last batch, so the transaction must abort.
	on(atSequencedProduce, effect.Rejection,
		refused(kerr.OutOfOrderSequenceNumber, sometimes),
		disturbed(Before, "transaction-aborted", "a transaction times out between two of its produces", 20).
			with("", (*injection).abortUnderway),
	),
	on(atAbortableProduce, effect.Rejection, refused(kerr.TransactionAbortable, often)),

	on(atFetch, harmless,
		broken(After, often),
		held(After, sometimes),
		silent(seldom).excusing(effect.Interruption),
		spoiled(kerr.NotLeaderForPartition, often),
		spoiled(kerr.UnknownTopicOrPartition, sometimes),
		spoiled(kerr.KafkaStorageError, sometimes),
		spoiled(kerr.TopicAuthorizationFailed, seldom).excusing(effect.Interruption),
	),
	on(atLongFetch, harmless,
		edited("partial-batch", "for 1s, fetches end in a part of a batch, as at a size limit", cutBatches, often).
			lasting(time.Second),
	),
	on(atEpochFetch, harmless,
		disturbed(After, "leader-election", "the leader epoch rises while fetches are in flight", 5).
			by((*injection).elect),
		spoiled(kerr.UnknownLeaderEpoch, sometimes),
		spoiled(kerr.OffsetNotAvailable, seldom),
	),
	on(atSessionFetch, harmless, spoiled(kerr.FetchSessionIDNotFound, often)),
	on(atAbortedFetch, harmless,
		edited("lone-abort-marker", "an abort marker comes without any records of its transaction", dropAborted, 4),
		edited("empty-marker", "an abort marker is an empty batch, as in a compacted topic", emptyAborted, seldom).
			onRequest(),
	),
	on(atAny, harmless,
		throttled("throttle-briefly", time.Millisecond, often).lasting(outageFor),
		throttled("throttle", 300*time.Millisecond, sometimes).lasting(time.Second),
	),

	on(atMetadata, harmless,
		broken(After, sometimes).onRequest(), // librdkafka 2.16 may not ask again for over a minute.
		held(After, seldom),
		spoiled(kerr.LeaderNotAvailable, often).lasting(time.Second).excusing(effect.Rejection),
	),
	// A broker that has just started may not know a young topic yet. Consumed topics are spared: a group that aiokafka
	// 0.15 leads could get no partitions until its next refresh of metadata, five minutes later.
	on(atOutputMetadata, effect.Rejection, spoiled(kerr.UnknownTopicOrPartition, 38).editing(hideOutputs)),
	on(atValidation, harmless,
		broken(After, sometimes),
		held(After, often),
		spoiled(kerr.FencedLeaderEpoch, 7).with("after a second election", (*injection).electAgain),
		spoiled(kerr.UnknownLeaderEpoch, sometimes),
		spoiled(kerr.NotLeaderForPartition, sometimes),
		spoiled(kerr.TopicAuthorizationFailed, seldom).excusing(effect.Interruption),
		// A client may validate each partition in a request of its own, and they are in different states.
		spoiled(kerr.TopicAuthorizationFailed, 8).lasting(time.Second).excusing(effect.Interruption),
	),
	on(atListOffsets, effect.Crash,
		broken(After, seldom),
		spoiled(kerr.NotLeaderForPartition, sometimes),
		spoiled(kerr.OffsetNotAvailable, sometimes),
	),
	on(atFindCoordinator, effect.Interruption,
		broken(After, seldom),
		spoiled(kerr.CoordinatorNotAvailable, sometimes).lasting(time.Second),
	),

	on(atOffsetFetch, effect.Interruption,
		broken(After, sometimes),
		held(After, sometimes),
		spoiled(kerr.CoordinatorLoadInProgress, often),
		spoiled(kerr.NotCoordinator, sometimes).onRequest(), // librdkafka 2.16 does not ask again.
	),
	on(atStableOffsetFetch, effect.Interruption, spoiled(kerr.UnstableOffsetCommit, often)),
	on(atOffsetCommit, effect.Interruption,
		broken(Before, often),
		held(Before, often),
		silent(seldom),
		killed(After, seldom),
		refused(kerr.NotCoordinator, often),
		refused(kerr.CoordinatorLoadInProgress, sometimes),
		refused(kerr.CoordinatorNotAvailable, sometimes).lasting(outageFor),
		applied(kerr.CoordinatorNotAvailable, sometimes),
		refused(kerr.GroupAuthorizationFailed, seldom),
	),
	on(atClassicCommit, effect.Interruption,
		refused(kerr.IllegalGeneration, 16).with(andExpelled, (*injection).expelCopy),
		refused(kerr.RebalanceInProgress, 36).then("and the group rebalances", (*injection).rebalance),
	),
	on(atConsumerCommit, effect.Interruption,
		refused(kerr.StaleMemberEpoch, often).then("and the group rebalances", (*injection).rebalance),
	),

	on(atJoinGroup, effect.Interruption,
		broken(After, sometimes),
		held(Before, 17).alsoOfCooperativeMember(),
		killed(After, seldom),
		refused(kerr.NotCoordinator, sometimes),
		refused(kerr.CoordinatorLoadInProgress, sometimes),
	),
	on(atSyncGroup, effect.Interruption,
		broken(After, sometimes),
		held(After, seldom),
		killed(Before, seldom),
		refused(kerr.RebalanceInProgress, often),
		refused(kerr.CoordinatorNotAvailable, sometimes),
	),
	on(atHeartbeat, effect.Interruption,
		broken(Before, sometimes),
		silent(often),
		refused(kerr.NotCoordinator, often),
		refused(kerr.CoordinatorNotAvailable, sometimes),
		refused(kerr.IllegalGeneration, sometimes).with(andExpelled, (*injection).expelCopy),
	),
	on(atConsumerHeartbeat, effect.Interruption,
		broken(After, often),
		silent(seldom),
		refused(kerr.NotCoordinator, often),
		refused(kerr.CoordinatorLoadInProgress, sometimes),
		refused(kerr.FencedMemberEpoch, often).with(andExpelled, (*injection).expelCopy),
	),

	on(atInitProducer, effect.Crash,
		broken(After, seldom),
		refused(kerr.CoordinatorLoadInProgress, sometimes),
	),
	on(atInitTransaction, effect.Crash,
		refused(kerr.ConcurrentTransactions, sometimes),
		refused(kerr.NotCoordinator, seldom),
	),
	on(atAddPartitions, effect.Interruption,
		broken(After, sometimes),
		refused(kerr.ConcurrentTransactions, often),
		refused(kerr.NotCoordinator, sometimes),
		applied(kerr.CoordinatorNotAvailable, sometimes),
	),
	on(atAddOffsets, effect.Interruption,
		broken(After, sometimes),
		refused(kerr.ConcurrentTransactions, sometimes),
		refused(kerr.NotCoordinator, often),
	),
	on(atTxnOffsetCommit, effect.Interruption,
		broken(After, often),
		killed(After, sometimes),
		refused(kerr.NotCoordinator, often),
		refused(kerr.CoordinatorLoadInProgress, sometimes),
		// The transaction must abort, and no rebalance or restart rewinds the consumer for the program.
		refused(kerr.GroupAuthorizationFailed, 2),
		disturbed(Before, "transaction-aborted", "a transaction times out before its offsets are added", 4).
			with("", (*injection).abortUnderway),
	),
	on(atMemberTxnCommit, effect.Interruption,
		refused(kerr.IllegalGeneration, often).with(andExpelled, (*injection).expelCopy),
	),
	on(atEndTxn, effect.Interruption,
		broken(Before, often),
		held(Before, sometimes),
		silent(seldom),
		killed(After, sometimes),
		refused(kerr.ConcurrentTransactions, often),
		refused(kerr.NotCoordinator, often),
		applied(kerr.CoordinatorNotAvailable, 37),
		// The coordinator could not append to its log, for a reason that it has no code for.
		refused(kerr.UnknownServerError, 3),
	),
	on(atMemberEndTxn, effect.Interruption,
		disturbed(Before, "hold-over-rebalance", "a commit waits until its member's partitions have moved", 9).
			with("", (*injection).awaitTakeOver),
	),

	on(atShareFetch, effect.Interruption, broken(After, often), held(After, sometimes)),
	on(atShareAcknowledge, effect.Interruption, broken(Before, often), broken(After, often), killed(Before, 14)),
)

const andExpelled = "and its member is expelled"

// draft is a row without its boundary. Its Kind and Doc lack the name of the API.
type draft Row

func broken(m Moment, rank int) draft {
	doc := map[Moment]string{Before: "is lost with its connection", After: "is answered, then its connection breaks"}
	return draft{Kind: Kind("break-" + m), Doc: doc[m], Moment: m, Action: Break, Effect: m == After, rank: rank}
}

func held(m Moment, rank int) draft {
	doc := map[Moment]string{Before: "reaches the broker %v late", After: "gets its response %v late"}
	return draft{
		Kind: Kind("hold-" + m), Doc: fmt.Sprintf(doc[m], holdFor), Moment: m, Action: Hold, Effect: true,
		rank: rank, delay: holdFor,
	}
}

func silent(rank int) draft {
	return draft{
		Kind: "no-answer", Doc: fmt.Sprintf("gets no response until the client gives up, or for %v", holdMax),
		Moment: After, Action: Hold, Effect: true, rank: rank, delay: holdMax,
	}
}

func killed(m Moment, rank int) draft {
	doc := map[Moment]string{Before: "is on its way when SIGKILL comes", After: "is answered, then SIGKILL comes"}
	return draft{
		Kind: Kind("kill-" + m), Doc: doc[m], Moment: m, Action: Kill, Effect: m == After, Class: effect.Crash,
		rank: rank, cost: rebalanceCost,
	}
}

// refused is an error for a request that the broker never gets.
func refused(code *kerr.Error, rank int) draft {
	name := codeName(code)
	return draft{
		Kind: Kind(slug(name)), Doc: "gets " + name, Moment: Before, Action: Refuse, Error: name,
		rank: rank, code: code,
	}
}

// applied is an error for a request that has taken effect.
func applied(code *kerr.Error, rank int) draft {
	d := refused(code, rank)
	d.Kind, d.Doc, d.Moment, d.Effect = d.Kind+"-after", "takes effect, but "+d.Doc, After, true
	return d
}

// spoiled is an error for a request that only reads. It is put into the broker's response, so that a fetch session
// stays in step.
func spoiled(code *kerr.Error, rank int) draft {
	d := refused(code, rank)
	d.Moment, d.edit = After, func(x *exchange) { x.copy().proxy.spoil(x.response, code, nil) }
	return d
}

// disturbed is for a row with a doc of its own.
func disturbed(m Moment, name Kind, doc string, rank int) draft {
	return draft{Kind: name, Doc: doc, Moment: m, Action: Disturb, Effect: true, rank: rank}
}

func edited(name Kind, doc string, edit func(*exchange), rank int) draft {
	d := disturbed(After, name, doc, rank)
	d.edit = edit
	return d
}

func throttled(name Kind, by time.Duration, rank int) draft {
	d := edited(name, fmt.Sprintf("responses ask the client to pause for %v, as under a quota", by), throttle(by), rank)
	d.Action = Throttle
	return d
}

func (d draft) editing(edit func(*exchange)) draft {
	d.edit = edit
	return d
}

// lasting has the fault strike all such exchanges of the copy for a time.
func (d draft) lasting(span time.Duration) draft {
	if d.span = span; d.Action == Refuse {
		d.Kind, d.Doc = d.Kind+"-lasting", fmt.Sprintf("%s, again and again for %v", d.Doc, span)
	}
	return d
}

// onRequest keeps a fault out of every plan. It is true only of topics with a setting that the proxy does not know, or
// it stalls the current release of a major client, so that it would fail ordinary programs.
func (d draft) onRequest() draft {
	d.Doc, d.byName = d.Doc+" (only when it is named)", true
	return d
}

func (d draft) excusing(class effect.Class) draft {
	d.Class = class
	return d
}

func (d draft) by(run script) draft {
	d.run = run
	return d
}

// alsoOfCooperativeMember holds a second JoinGroup in the same rebalance.
func (d draft) alsoOfCooperativeMember() draft {
	d.Doc += ", as does that of a cooperative member which goes on consuming"
	return d.by((*injection).holdJoins)
}

// with changes the cluster while the exchange waits.
func (d draft) with(doc string, change change) draft {
	if d.change, d.cost = change, rebalanceCost; doc != "" {
		d.Doc += ", " + doc
	}
	return d
}

// then runs another script afterwards.
func (d draft) then(doc string, next script) draft {
	d.Doc, d.next, d.cost = d.Doc+", "+doc, next, 2*rebalanceCost
	return d
}

// on makes the rows of a boundary. The class is for those that have none of their own.
func on(b *boundary, class effect.Class, drafts ...draft) []Row {
	return each(drafts, func(d *draft) Row {
		r := Row(*d)
		r.API, r.at, r.need, r.awaits = b.api, b, b.need, "made a "+b.what
		r.harm = harmOf(&r)
		if b.keys != nil {
			r.Kind = Kind(slug(b.api)) + "-" + r.Kind
		}
		if r.Action != Disturb && r.Action != Throttle {
			r.Doc = b.api + " " + r.Doc
		}
		if r.Class == "" {
			r.Class = class
		}
		if r.cost += time.Second + r.delay + r.span; b.provoke != nil {
			r.Doc, r.cost = b.provoke.doc+", "+r.Doc, r.cost+b.provoke.cost
		}
		return r
	})
}

func rowsOf(groups ...[]Row) (rows []Row) {
	for _, group := range groups {
		rows = append(rows, group...)
	}
	return rows
}

var wordBoundary = regexp.MustCompile(`([a-z])([A-Z])`)

// slug turns OffsetCommit and NOT_COORDINATOR into offset-commit and not-coordinator.
func slug(name string) string {
	return strings.ToLower(strings.ReplaceAll(wordBoundary.ReplaceAllString(name, "$1-$2"), "_", "-"))
}
