package verb

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http/httptrace"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ports"
	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

const adminVerb = "admin"

type commandInputs struct {
	Command []string `json:"command" required:"true" doc:"what follows ister admin, as text or as a list of words. No shell reads it. The name or role of a broker stands for its node id or admin address. A backup location is a name in the run's directory"`
	Via     string   `json:"via" doc:"the broker that is asked; default: any that runs"`
	Stdin   string   `json:"stdin" doc:"its standard input, such as a password or a schema"`
}

type commandOutputs struct {
	JSON any `json:"json" doc:"what it prints with --output json; integers that it prints as strings, such as offsets, become numbers"`
}

func init() {
	define(meta{
		name: adminVerb, core: true, risk: spec.Destructive,
		needs: []setups.Ability{setups.AbilityAdmin, setups.AbilityInspect},
		doc: "Run any command of ister admin against the run's cluster. A step has the risk of its command, and only " +
			"a read-only command may have until or run on an attached cluster.",
		command: "ister admin {command}",
	}, runAdmin, func(ctx context.Context, env *TrafficEnv, in commandInputs, before commandOutputs) (commandOutputs, error) {
		if line, err := parseAdmin(in.Command); err != nil || line.risk() != spec.ReadOnly {
			return before, errRepeatsChange
		}
		return runAdmin(ctx, env, in)
	})
}

var errRepeatsChange = &badInput{
	"until would repeat a command that changes the cluster", "give it --wait, or put until on a command that reads",
}

// resolveAdmin puts node ids and admin addresses in place of the brokers that a command names.
func resolveAdmin(ctx context.Context, env *Env, with map[string]any) (map[string]any, error) {
	var in commandInputs
	if err := spec.FromValue(with, &in); err != nil {
		return nil, err
	}
	line, err := parseAdmin(in.Command)
	if err != nil {
		return nil, err
	}
	words, err := line.withBrokers(func(r role, wantsAddress bool) (string, error) {
		// A command that names the controller after its crash is about the broker that crashed.
		names := deadVictimsOf(env.Roles, r)
		if len(names) == 0 || !line.isForTheDead() {
			names = env.Roles.heldFor(ctx, adminVerb, r)
		}
		if len(names) == 0 {
			if names, err = env.Traffic.brokersIn(ctx, r, false); err != nil {
				return "", err
			}
		}
		b, err := env.broker(names[0])
		if err != nil || wantsAddress {
			return setups.AdminForBrokers(env.Cluster, b), err
		}
		id, err := env.nodeID(ctx, b.Name)
		return strconv.FormatInt(id, 10), err
	})
	with["command"] = []any{shellword.Join(words)}
	return with, err
}

func runAdmin(ctx context.Context, env *TrafficEnv, in commandInputs) (commandOutputs, error) {
	line, err := parseAdmin(in.Command)
	if err == nil {
		err = line.checkUsage(line.words())
	}
	if err != nil {
		return commandOutputs{}, err
	}
	endpoints, err := env.adminEndpoints(in.Via)
	if err != nil {
		return commandOutputs{}, err
	}
	if line.risk() != spec.ReadOnly {
		if _, isBorrowed := env.Cluster.(setups.Borrowed); isBorrowed {
			return commandOutputs{}, &EnvironmentError{fmt.Errorf(
				"%s changes the cluster, which is somebody else's: use a setup that starts its own brokers", line.path)}
		}
		handle, err := env.BeginDisturbance(ctx, adminVerb, shellword.Join(line.words()))
		defer env.Recorder.EndDisturbance(handle)
		if err != nil {
			return commandOutputs{}, err
		}
	}
	options := env.adminOptions(endpoints)
	ctx = ports.With(ctx, ports.Ports{Cluster: &options, OpenBackups: env.openBackups})
	// Steps beside this one begin once the cluster has answered, since a command with --wait has only begun then.
	step := ctx
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotFirstResponseByte: func() { underWay(step) }})

	arguments := []string{"--output=json"}
	if deadline, ok := ctx.Deadline(); ok { // A --timeout of the command comes later, and so counts instead.
		left := max(0, time.Until(deadline).Round(time.Second)) + time.Second
		arguments = append(arguments, "--timeout="+left.String())
	}
	var printed bytes.Buffer
	root := cli.NewCommand()
	root.SetArgs(append(arguments, line.words()...))
	root.SetIn(strings.NewReader(in.Stdin))
	root.SetOut(&printed)
	root.SetErr(io.Discard)
	if err = root.ExecuteContext(ctx); err != nil {
		err = fmt.Errorf("%s: %w", line.path, withReason(err))
	}
	return commandOutputs{JSON: decodeAll(printed.Bytes())}, err
}

// openBackups keeps backups in the run's directory, so that a file without a shell step writes nowhere else.
func (e *ClusterEnv) openBackups(location string) (backup.Store, error) {
	if err := checkBackupName(location); err != nil {
		return nil, err
	}
	return backup.Open(filepath.Join(e.Dir, "backups-"+location))
}

// noRefusals are the reasons that the CLI gives to errors in which nobody has said no.
var noRefusals = []string{"FAULT", "TIMEOUT", "INTERRUPTED", "UNREACHABLE", "NOT_ADMIN_API", "NOT_FINISHED"}

// withReason makes a refusal of an error for which the CLI would print a reason code, so that ReasonOf gives the same.
func withReason(err error) error {
	var printed bytes.Buffer
	cli.PrintError(&printed, nil, []string{"--output=json"}, err)
	var report struct {
		Error struct{ Reason, Message, Advice string }
	}
	if json.Unmarshal(printed.Bytes(), &report) != nil || slices.Contains(noRefusals, report.Error.Reason) {
		return err
	}
	return &client.Refusal{Reason: report.Error.Reason, Message: report.Error.Message, Advice: report.Error.Advice}
}

// decodeAll gives one JSON value as it is, several as a list, and other output as text.
func decodeAll(printed []byte) any {
	decoder := json.NewDecoder(bytes.NewReader(printed))
	decoder.UseNumber()
	var values []any
	for {
		var value any
		err := decoder.Decode(&value)
		switch {
		case err == nil:
			values = append(values, withNumbers(value))
		case !errors.Is(err, io.EOF):
			return string(printed)
		case len(values) == 0:
			return nil
		case len(values) == 1:
			return values[0]
		default:
			return values
		}
	}
}

// withNumbers makes numbers of the 64-bit integers that protobuf's JSON writes as text, so that conditions can compare
// them.
func withNumbers(value any) any {
	switch v := value.(type) {
	case string:
		if n, err := strconv.ParseInt(v, 10, 64); err == nil && strconv.FormatInt(n, 10) == v {
			return n
		}
	case []any:
		for i, item := range v {
			v[i] = withNumbers(item)
		}
	case map[string]any:
		for key, item := range v {
			v[key] = withNumbers(item)
		}
	}
	return value
}
