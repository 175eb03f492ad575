package kafkaops

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/kafkalogin"
)

const (
	loginFile      = "the file of --" + kafkalogin.Flag
	protocolAdvice = "check that security.protocol in " + loginFile + " is that of the listener"
	// A port that is not Kafka's and a listener with another protocol fail alike.
	portAdvice = "give a broker's Kafka port, and " + protocolAdvice
)

var (
	// errNoAnswer is the end of one request's time, whereas context.DeadlineExceeded is that of the caller's.
	errNoAnswer       = errors.New("no answer in time")
	errJournalOffline = errors.New("it has no leader")
	errLagging        = errors.New("a broker's metadata lags behind the controller")
)

// Worded makes a refusal of any error of this package, so that the front ends give advice that fits Kafka.
func Worded(err error) error {
	switch {
	case err == nil || client.AsRefusal(err) != nil || errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, errNoAnswer):
		return refuse(adminv1.Refusal_UNAVAILABLE, "TIMEOUT", err.Error(),
			"look whether the address is a broker's Kafka port, whether the brokers or the controller are frozen or "+
				"overloaded, and whether a firewall drops the requests")
	case errors.Is(err, context.DeadlineExceeded) && !errors.As(err, new(*net.OpError)):
		return refuse(adminv1.Refusal_UNAVAILABLE, "TIMEOUT", err.Error(), "repeat the command, which goes on from there")
	}
	return refuse(adminv1.Refusal_UNAVAILABLE, "UNREACHABLE", err.Error(), adviceFor(err))
}

// adviceFor names what to look at for an error that is no refusal. It guesses at nothing that the error does not show.
func adviceFor(err error) string {
	operation, isNetwork := errors.AsType[*net.OpError](err)
	code, isCode := errors.AsType[*kerr.Error](err)
	isHungUpOn := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	switch {
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "give the broker's certificate authority as the truststore in " + loginFile +
			", and use an address that its certificate names"
	case isNetwork && operation.Op == "remote error":
		return "the broker has ended the TLS handshake: check the keystore and the TLS versions in " + loginFile
	case errors.As(err, new(*net.DNSError)):
		return "check the name; if it is none that you gave, it comes from the broker's advertised.listeners"
	case isNetwork && operation.Op == "dial":
		return "check that a broker listens at that address; if it is none that you gave, it comes from advertised.listeners"
	case errors.As(err, new(*kgo.ErrFirstReadEOF)), errors.As(err, new(tls.RecordHeaderError)),
		strings.Contains(err.Error(), "response size"): // franz-go has no type for an answer that is not Kafka's.
		return portAdvice
	case isHungUpOn && strings.Contains(err.Error(), "unable to dial"): // It was the TLS handshake.
		return portAdvice
	case isHungUpOn:
		return "the broker has closed the connection: see its log, and repeat the command"
	case errors.Is(err, errJournalOffline):
		return "start one of those brokers; only if all are lost for good, delete the topic " + JournalTopic + ", which " +
			"loses the former values of throttles and cordons, and the proofs that have not passed: look for both by hand"
	case errors.Is(err, errLagging):
		return "look for a broker that is behind with `kafka-metadata-quorum.sh describe --replication`"
	case code == kerr.NotController || code == kerr.RequestTimedOut:
		return "check that the controller quorum has a leader, with `kafka-metadata-quorum.sh describe --status`"
	case code == kerr.NotEnoughReplicas || code == kerr.NotEnoughReplicasAfterAppend || code == kerr.LeaderNotAvailable:
		return "start the brokers that are down"
	case code == kerr.KafkaStorageError:
		return "a log directory has failed: see the broker's log"
	case isCode:
		return "see the logs of the brokers and of the controller, and repeat the command"
	}
	return "repeat the command; if the error stays, see the logs of the brokers"
}

// check is the error for a code in a response. acl is what the request needs.
func check(code int16, message *string, what, acl string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil && *message != "" {
		err = &wordedError{err, *message}
	}
	return explain(err, what, acl)
}

// wordedError is an error in other words, such as the broker's own for a code.
type wordedError struct {
	code    error
	message string
}

func (e *wordedError) Error() string { return e.message }
func (e *wordedError) Unwrap() error { return e.code }

// explain makes a refusal of an error that a repetition would not cure.
func explain(err error, what, acl string) error {
	code, isCode := errors.AsType[*kerr.Error](err)
	switch {
	case err == nil:
		return nil
	case code == kerr.SaslAuthenticationFailed || code == kerr.UnsupportedSaslMechanism ||
		errors.Is(err, kafkalogin.ErrTokenRefused):
		return refuse(adminv1.Refusal_UNAUTHENTICATED, "LOGIN_FAILED", "Kafka has refused the login: "+err.Error(),
			"check "+loginFile)
	case code == kerr.IllegalSaslState:
		return refuse(adminv1.Refusal_UNAUTHENTICATED, "LOGIN_FAILED", "this listener of Kafka takes no SASL login",
			protocolAdvice)
	case code == kerr.ClusterAuthorizationFailed || code == kerr.TopicAuthorizationFailed:
		return lacks(acl)
	case strings.Contains(err.Error(), "broker is too old"): // franz-go has no type for a request that is not served.
		return refuse(adminv1.Refusal_PRECONDITION, kerr.UnsupportedVersion.Message, "this cluster does not serve "+what,
			"use it on Apache Kafka 3.9 or later, in KRaft mode and through a broker's listener")
	case isCode && !code.Retriable && code != kerr.UnknownServerError:
		return refuse(adminv1.Refusal_PRECONDITION, code.Message, fmt.Sprintf("%s: Kafka has refused: %v", what, err),
			adviceForRefusal(code))
	}
	return fmt.Errorf("%s: %w", what, err)
}

func adviceForRefusal(code *kerr.Error) string {
	switch code {
	case kerr.PolicyViolation:
		return "have the cluster's policy (create.topic.policy.class.name, alter.config.policy.class.name) allow it"
	case kerr.UnsupportedVersion:
		return "see with `kafka-features.sh describe` whether the last upgrade was finalized"
	}
	return "mend what it names, and repeat the command"
}

func lacks(acls ...string) *client.Refusal {
	return refuse(adminv1.Refusal_DENIED, reasonDenied, "the user lacks the ACL "+strings.Join(acls, "; "),
		"have that allowed with `kafka-acls.sh --add --allow-principal User:NAME --operation OPERATION`, "+
			"followed by --cluster or --topic NAME")
}
