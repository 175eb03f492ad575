package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// usageError is a mistake in the command line.
type usageError struct {
	message string
	advice  string
	command string // path of the command, for the pointer to its help
}

func (e *usageError) Error() string { return e.message }

// misuse is the usageError of a command.
func misuse(command *cobra.Command, message, advice string) *usageError {
	return &usageError{message: message, advice: advice, command: command.CommandPath()}
}

func (c *call) misuse(message, advice string) error { return misuse(c.command, message, advice) }

// unfinishedError: the wait ended before the operation did.
type unfinishedError struct {
	operation *adminv1.Operation
	after     time.Duration
	exit      int   // ExitUnavailable, or ExitInterrupted
	lastLook  error // why the last look at the operation failed; nil if it did not
}

func (e *unfinishedError) Error() string {
	word := "not finished"
	if e.exit == ExitInterrupted {
		word = "interrupted while waiting"
	}
	if e.operation == nil {
		return fmt.Sprintf("%s after %s", word, round(e.after))
	}
	op := e.operation
	s := fmt.Sprintf("%s after %s: %s is %s with %d of %d moves done", word, round(e.after), ops.OperationName(op.GetOperationId()), lower(op.GetState()), op.GetMovesDone(), op.GetMovesTotal())
	if op.GetReason() != "" {
		s += fmt.Sprintf(" (%s: %s)", op.GetReason(), op.GetMessage())
	}
	if e.lastLook != nil {
		s += "; the last look at it failed: " + strings.ReplaceAll(e.lastLook.Error(), context.DeadlineExceeded.Error(),
			"the time ran out")
	}
	return s
}

// endedError: the operation ended without succeeding.
type endedError struct{ operation *adminv1.Operation }

func (e *endedError) Error() string {
	op := e.operation
	s := fmt.Sprintf("%s ended %s with %d of %d moves done", ops.OperationName(op.GetOperationId()), lower(op.GetState()), op.GetMovesDone(), op.GetMovesTotal())
	if op.GetMessage() != "" {
		s += ": " + op.GetMessage()
	}
	return s
}

// report is an error as it is printed.
type report struct {
	Kind     string          `json:"kind"`
	Reason   string          `json:"reason"`
	Subject  string          `json:"subject,omitempty"`
	Message  string          `json:"message"`
	Advice   string          `json:"advice,omitempty"`
	Steps    advice.Advice   `json:"steps,omitempty"`
	About    json.RawMessage `json:"about,omitempty"`
	Next     json.RawMessage `json:"next,omitempty"`
	Command  string          `json:"command,omitempty"` // Next as a command line
	Blockers []reportBlocker `json:"blockers,omitempty"`
	Context  string          `json:"context,omitempty"` // the stored context whose cluster was to be changed
	Exit     int             `json:"exit_status"`
}

type reportBlocker struct {
	Code    string        `json:"code"`
	Object  string        `json:"object,omitempty"`
	Message string        `json:"message"`
	Remedy  string        `json:"remedy,omitempty"`
	Steps   advice.Advice `json:"steps,omitempty"`
	// Count is how many things are meant, and Sample names the first few.
	Count  int32    `json:"count,omitempty"`
	Sample []string `json:"sample,omitempty"`
}

// reportOf puts any error into words.
func reportOf(err error) report {
	r := report{Message: err.Error(), Exit: ExitStatus(err)}
	var usage *usageError
	var unfinished *unfinishedError
	var ended *endedError
	var unreachable *client.Unreachable
	var notAdmin *client.NotAdmin
	var partial *partialError
	var sent []*adminv1.Step
	switch refusal := client.AsRefusal(err); {
	case errors.As(err, &partial):
		cause := reportOf(partial.cause)
		r.Kind, r.Reason = cause.Kind, cause.Reason
	case errors.As(err, &usage):
		r.Kind, r.Reason, r.Advice = "INVALID", "USAGE", usage.advice
	case errors.As(err, &unfinished):
		r.Kind, r.Reason = "UNAVAILABLE", "NOT_FINISHED"
		if op := unfinished.operation; op != nil {
			name := ops.OperationName(op.GetOperationId())
			r.Subject = name
			r.Advice = fmt.Sprintf("it goes on by itself: watch it with `cluster operations show %s`, stop it with `cluster operations cancel %s`", name, name)
		}
	case errors.As(err, &ended):
		r.Kind, r.Subject = "PRECONDITION", ops.OperationName(ended.operation.GetOperationId())
		r.Reason = cmp.Or(ended.operation.GetReason(), "OPERATION_"+ended.operation.GetState().String())
		r.Advice = fmt.Sprintf("see `cluster operations show %s` for each move; then ask again, which plans anew", r.Subject)
	case refusal != nil:
		r.Kind, r.Reason, r.Subject, r.Message, r.Advice = refusal.Kind.String(), refusal.Reason, refusal.Subject, refusal.Message, refusal.Advice
		r.About, r.Next = ifSet(refusal.About), ifSet(refusal.Next)
		sent = refusal.Steps
		for _, b := range refusal.Blockers {
			r.Blockers = append(r.Blockers, reportBlocker{
				Code: b.GetCode(), Object: b.GetObject(), Message: b.GetMessage(), Remedy: b.GetRemedy(), Count: b.GetCount(), Sample: b.GetSample(),
				Steps: stepsOf(b.GetRemedy(), b.GetSteps()),
			})
		}
	case errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kafkalogin.ErrTokenRefused):
		r.Kind, r.Reason, r.Advice = "DENIED", "NOT_AUTHORIZED", "check the credentials in the token, the flags or --"+kafkalogin.Flag
	case isDenied(err):
		r.Kind, r.Reason, r.Advice = "DENIED", "NOT_AUTHORIZED", "see `ister admin access status` for who you are, and ask an admin for the right: `ister admin acls allow --help`"
	case errors.As(err, &unreachable):
		r.Kind, r.Reason, r.Advice = "UNAVAILABLE", "UNREACHABLE", unreachable.Advice()
	case errors.As(err, &notAdmin):
		r.Kind, r.Reason, r.Advice = "INTERNAL", "NOT_ADMIN_API", notAdmin.Advice()
	case errors.Is(err, context.Canceled):
		r.Message = strings.ReplaceAll(r.Message, context.Canceled.Error(), "interrupted")
		r.Kind, r.Reason = "UNAVAILABLE", "INTERRUPTED"
	case errors.Is(err, context.DeadlineExceeded):
		r.Message = strings.ReplaceAll(r.Message, context.DeadlineExceeded.Error(), "the time ran out")
		r.Kind, r.Reason, r.Advice = "UNAVAILABLE", "TIMEOUT", "give more time with --timeout, or see `cluster status`"
	default:
		r.Kind, r.Reason = "INTERNAL", "FAULT"
	}
	r.Steps = stepsOf(r.Advice, sent)
	return r
}

// ifSet is a message as JSON, or nothing for a nil one.
func ifSet(m proto.Message) json.RawMessage {
	if !m.ProtoReflect().IsValid() {
		return nil
	}
	raw, _ := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m) // What was decoded can be encoded.
	return raw
}

// printError writes an error to w: as JSON when results are JSON or YAML, so that
// one reader suffices, else as text.
func printError(w io.Writer, err error, format string) int { return writeError(w, err, format, nil) }

// writeError is printError with advice that reaches the cluster as command did.
func writeError(w io.Writer, err error, format string, command *cobra.Command) int {
	r := reportOf(err)
	if named, ok := errors.AsType[*contextError](err); ok {
		r.Context = named.name
	}
	r.Message = text.Lines(r.Message)
	if refusal := client.AsRefusal(err); refusal != nil {
		r.Command = nextCommand(refusal.Next, command)
	}
	var sentences bytes.Buffer
	printReport(&sentences, r, err)
	out := typed(sentences.Bytes(), command)
	if r.Command != "" && !bytes.Contains(out, []byte("`"+r.Command+"`")) { // The advice may spell it out already.
		out = fmt.Appendf(out, "Next: %s\n", r.Command)
	}
	if format == formatJSON || format == formatYAML {
		if raw, marshalErr := json.MarshalIndent(map[string]report{"error": r}, "", "  "); marshalErr == nil {
			out = append(text.JSON(typedJSON(raw, command)), '\n')
		}
	}
	_, _ = w.Write(out) // there is nobody else to tell
	return r.Exit
}

// printCauses prints an error's message, and each cause among its blockers once.
func printCauses(w io.Writer, r report, err error) {
	if len(r.Blockers) <= 1 {
		fmt.Fprintf(w, "Error: %s [%s]\n", r.Message, r.Reason)
		return
	}
	causes := ops.Causes(client.AsRefusal(err).Blockers)
	// The message ends with those of the blockers, for clients that read nothing else.
	change, _, _ := strings.Cut(r.Message, text.Lines(r.Blockers[0].Message))
	change = cmp.Or(strings.TrimSuffix(change, ": "), "the change is refused")
	if len(causes) == 1 {
		fmt.Fprintf(w, "Error: %s: %s [%s]\n", change, causes[0].GetMessage(), r.Reason)
		return
	}
	fmt.Fprintf(w, "Error: %s [%s]\nBlockers:\n", change, r.Reason)
	for _, b := range causes {
		fmt.Fprintf(w, "  %s  %s: %s\n", b.GetCode(), b.GetObject(), b.GetMessage())
		if b.GetRemedy() != "" && b.GetRemedy() != r.Advice {
			fmt.Fprintf(w, "      %s\n", b.GetRemedy())
		}
	}
}

func printReport(w io.Writer, r report, err error) {
	printCauses(w, r, err)
	if r.Advice != "" {
		end := "."
		if strings.HasSuffix(r.Advice, ".") || strings.HasSuffix(r.Advice, "?") {
			end = ""
		}
		fmt.Fprintf(w, "What to do: %s%s\n", r.Advice, end)
	}
	if usage, ok := errors.AsType[*usageError](err); ok && usage.command != "" {
		fmt.Fprintf(w, "Help: %s --help\n", usage.command)
	}
}
