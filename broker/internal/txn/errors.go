package txn

import (
	"errors"
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

// ErrNeedsProducer asks for the same step again with a fresh producer id.
var ErrNeedsProducer = errors.New("txn: the step needs a fresh producer id")

var (
	errNoID = refusal.New(refusal.InvalidArgument, "transactional id", "the transactional id is empty or too long",
		"give the producer a transactional id of at most 32767 bytes")
	errMapping = refusal.New(refusal.InvalidProducerMapping, "transactional id",
		"the producer id does not belong to the transactional id", "start the producer again")
	errFenced = refusal.New(refusal.ProducerFenced, "transactional id",
		"another producer has taken over the transactional id", "close this producer")
	errEnding = refusal.New(refusal.ConcurrentTransactions, "transactional id",
		"the transaction before is being ended", "retry")
	errPhase = refusal.New(refusal.InvalidTransactionState, "transactional id",
		"there is no transaction that could be ended so", "begin a transaction and write to it first")
	errAborted = refusal.New(refusal.InvalidTransactionState, "transactional id",
		"the coordinator has aborted the transaction", "commit within transaction.timeout.ms, or raise it")
	errNotAdded = refusal.New(refusal.TransactionAbortable, "transactional id",
		"the partition does not belong to the open transaction", "abort the transaction")
	errNotFound = refusal.New(refusal.TransactionNotFound, "transactional id",
		"no such transactional id is known", "see `transactions list` for those there are")
	errFull = refusal.New(refusal.Overloaded, "transactional id",
		"too many transactions are open", "retry; end transactions sooner")
	errTooLarge = refusal.New(refusal.TransactionAbortable, "transactional id",
		"the transaction has more partitions than one may have", "abort it, and write to fewer partitions in one transaction")
)

// NothingToAbort refuses to abort where no transaction is open.
func NothingToAbort(id ID) error {
	return refusal.New(refusal.InvalidTransactionState, string(id), fmt.Sprintf("transactional id %q has no open transaction", id),
		"see `transactions describe` for its state")
}

func errTimeout(got, most time.Duration) error {
	return refusal.New(refusal.InvalidTransactionTimeout, "transaction timeout",
		fmt.Sprintf("the transaction timeout is %s; expected more than 0 and at most %s", got, most),
		"lower transaction.timeout.ms of the producer, or raise --transaction-timeout-max on every broker")
}
