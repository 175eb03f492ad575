package histories

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/admin/ports"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// commandBound is the --timeout of a command, and troubledBound that during an outage.
	commandBound, troubledBound = 60 * time.Second, 8 * time.Second
	// triesMax is how often the operator types a command that says "try again".
	triesMax = 4
	// adviceDepth is how often the operator takes advice, also that of an advised command, before he gives up.
	adviceDepth = 4
)

// outcome is what a command has printed, and its exit status.
type outcome struct {
	exit           int
	stdout, stderr string
	advice         advice.Advice // in stderr
}

// isDone also accepts a new broker or a rebalance from which an outage keeps some partitions: all else is done then.
func (o outcome) isDone() bool {
	return o.exit == cli.ExitOK || o.exit == cli.ExitPrecondition && isUneven.MatchString(o.stderr)
}

var isUneven = regexp.MustCompile("SHARE_INCOMPLETE|REBALANCE_INCOMPLETE")

// isUncertain reports that the command may have had its effect, or may have it yet.
func (o outcome) isUncertain() bool {
	return o.exit == cli.ExitUnavailable || o.exit == cli.ExitStale || o.exit == cli.ExitFault
}

// decode reads what a command printed with --output json, and reports whether it printed that.
func (o outcome) decode(into any) bool {
	if message, isProto := into.(proto.Message); isProto {
		return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal([]byte(o.stdout), message) == nil
	}
	return json.Unmarshal([]byte(o.stdout), into) == nil
}

// invocation is a command line of `ister admin`, parsed.
type invocation struct {
	*cobra.Command
	words []string
	path  string // such as "topics delete"
}

// parse remembers its results, since a tree of commands costs more to build than most commands cost to run.
func (h *history) parse(words []string) invocation {
	key := strings.Join(words, "\x00")
	i, isKnown := h.parsed[key]
	if !isKnown {
		command, rest, _ := cli.NewCommand().Find(words) // The command says what is wrong with its line when it runs.
		_ = command.ParseFlags(rest)
		i = invocation{command, slices.Clone(words), strings.TrimPrefix(command.CommandPath(), "admin ")}
		h.parsed[key] = i
	}
	return i
}

func (i invocation) flag(name string) string {
	if f := i.Flag(name); f != nil {
		return f.Value.String()
	}
	return ""
}

func (i invocation) isSet(name string) bool { return i.flag(name) == "true" }

func (i invocation) with(more ...string) []string { return slices.Concat(i.words, more) }

// changes reports whether the command can change the cluster.
func (i invocation) changes() bool {
	return !i.isSet("dry-run") && !i.isSet("help") && !i.HasSubCommands() && !slices.Contains(readingCommands, i.path) ||
		i.path == "cluster moves throttle"
}

// typeOnce runs a command of the real CLI in this process. The model does not learn of it.
func (h *history) typeOnce(s *site, words ...string) outcome {
	addrs := xslices.Map(s.up(), func(m *machine) string { return m.Config().AdminAddr })
	bound := commandBound
	if s.isTroubled() {
		bound = troubledBound
	}
	endpoints := "http://" + strings.Join(addrs, ",http://") // Without that, no token is sent to another machine.
	line := slices.Concat([]string{"--admin-addr", endpoints, "--timeout", bound.String()}, words)
	if s.tokenFile != "" {
		line = append(line, "--token-file", s.tokenFile)
	}
	var stdout, stderr bytes.Buffer
	root := cli.NewCommand()
	root.SetArgs(line)
	root.SetIn(strings.NewReader(""))
	root.SetOut(&stdout)
	root.SetErr(&stderr)
	var o outcome
	var command *cobra.Command
	h.yield(func() {
		var err error
		ctx := ports.With(h.ctx, ports.Ports{Dial: h.stage.Dial, OpenBackups: h.backupOpener(s)})
		if command, err = root.ExecuteContextC(ctx); err != nil {
			o.exit = cli.PrintError(&stderr, command, line, err)
			o.advice = cli.Advice(err)
		}
	})
	o.stdout, o.stderr = stdout.String(), connectionFlags.ReplaceAllString(stderr.String(), "")
	h.stage.Sayf("operator: %s: %s: exit %d %.700s", s.name, strings.Join(words, " "), o.exit, oneLine(o.stderr))
	h.stage.Count("commands", 1)
	if o.isDone() {
		h.coverage.note("command", strings.TrimPrefix(command.CommandPath(), "admin "))
	}
	return o
}

// connectionFlags are what the CLI adds to the commands in its advice.
var connectionFlags = regexp.MustCompile(` --admin-addr (?:http://|[0-9.:,])+( --token-file [^ \x60]+)?`)

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// admin types a command, again while it says so, and tells the model what the command has said.
func (h *history) admin(s *site, words ...string) (o outcome) {
	i := h.parse(words)
	run := func(words ...string) outcome {
		for try := 1; ; try++ {
			o := h.typeOnce(s, words...)
			if !o.isUncertain() || try == triesMax || s.isTroubled() {
				return o
			}
			h.sleep(time.Second)
		}
	}
	if !i.changes() {
		return run(words...)
	}
	h.reconcile(s)
	voters := len(s.voters())
	if effect := effectOf(i.path); effect != nil {
		o = effect(h, s, i, run)
	} else {
		o = run(words...)
	}
	h.reconcile(s)
	h.noteLastReplicas(s)
	if left := len(s.voters()); voters >= 3 && left < 3 && o.isDone() && slices.Contains(shrinkingCommands, i.path) &&
		!mentionsVoters.MatchString(o.stdout+o.stderr) {
		h.failf(s, "said-beforehand", "`%s` left %d of %d voters without a word of it",
			strings.Join(words, " "), left, voters)
	}
	return o
}

var (
	shrinkingCommands = []string{
		"brokers remove", "cluster decommission", "cluster remove-node", "cluster scale-in remove",
	}
	mentionsVoters = regexp.MustCompile(`(?i)voter|quorum`)
)

// may types a command that the cluster may refuse. The operator then does what the refusal advises, and tries again.
func (h *history) may(s *site, words ...string) outcome {
	h.checkDeclared(words)
	return h.insist(s, words, 0)
}

// must is may for a command that has to succeed in the end, unless there is an outage.
func (h *history) must(s *site, words ...string) outcome {
	wasTroubled := s.isTroubled()
	o := h.may(s, words...)
	if !o.isDone() && !wasTroubled && !s.isTroubled() {
		h.failf(s, "advice-works", "`%s` does not get done: %s", strings.Join(words, " "), oneLine(o.stderr))
	}
	return o
}

func (h *history) insist(s *site, words []string, depth int) outcome {
	o := h.admin(s, words...)
	for tried := []string(nil); depth < adviceDepth && !o.isDone() && !o.isUncertain() && !s.isTroubled(); depth++ {
		if slices.Contains(tried, o.stderr) || !h.follow(s, o.advice, depth+1) {
			break
		}
		tried = append(tried, o.stderr)
		o = h.admin(s, words...)
	}
	return o
}

// writeFile writes a file for a command to read.
func (h *history) writeFile(s *site, name, text string) {
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		h.failf(s, "runs", "%v", err)
	}
}

// checkDeclared keeps the table of steps true, from which a test learns which commands are drawn.
func (h *history) checkDeclared(words []string) {
	path := h.parse(words).path
	if !isDrawn(path) {
		panic(fmt.Sprintf("no step declares the command %q", path))
	}
}
