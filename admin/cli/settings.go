package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// askBrokerTimeout bounds one question to one broker.
const askBrokerTimeout = 5 * time.Second

// answer is what one broker answered, or why it did not.
type answer[T any] struct {
	broker int32
	value  T
	err    error
}

// askBrokers puts a question to each broker itself, all at once: about some things a broker knows only its own part.
// With an id it asks that broker only. It fails when none of them answers.
func askBrokers[T any](c *call, id int32, ask func(context.Context, *client.Client) (T, error)) ([]answer[T], error) {
	listed, err := c.Brokers.ListBrokers(c.context, &adminv1.ListBrokersRequest{})
	if err != nil {
		return nil, err
	}
	brokers := slices.DeleteFunc(listed.GetBrokers(), func(b *adminv1.Broker) bool { return id != 0 && b.GetBrokerId() != id })
	if len(brokers) == 0 && id != 0 {
		return nil, c.misuse(fmt.Sprintf("there is no broker %d", id), "see `ister admin brokers list`")
	}
	out := make([]answer[T], len(brokers))
	var asked sync.WaitGroup
	for i, b := range brokers {
		asked.Go(func() {
			ctx, cancel := context.WithTimeout(c.context, askBrokerTimeout)
			defer cancel()
			options := c.options
			options.Endpoints, options.RetryFor = []string{b.GetEndpoints().GetAdmin()}, time.Second
			options.RepeatFor = options.RetryFor
			out[i].broker = b.GetBrokerId()
			admin, err := client.New(options)
			if err == nil {
				defer admin.Close()
				out[i].value, err = ask(ctx, admin)
			}
			out[i].err = err
		})
	}
	asked.Wait()
	if len(out) > 0 && !slices.ContainsFunc(out, func(a answer[T]) bool { return a.err == nil }) {
		return nil, out[0].err
	}
	return out, nil
}

// brokerLevel is what a broker logs, as JSON.
type brokerLevel struct {
	Broker int32  `json:"broker_id"`
	Level  string `json:"level"` // "": it did not answer
	Usual  string `json:"usual"`
	Until  string `json:"until"` // when the usual level comes back; "": it does not by itself
	Error  string `json:"error"`
}

// logLevels are the words that the command takes. The last one is the level that the broker was started with.
var logLevels = []string{"debug", "info", "warn", "error", "default"}

func (a *app) logLevelCommand() *cobra.Command {
	var id int32
	var keep time.Duration
	c := &cobra.Command{
		Use: "log-level [ID] [LEVEL]", Short: "See or change how much running brokers log",
		Long: `See or change how much running brokers log.

LEVEL is debug, info, warn or error; default is the level that the broker was started with.
Without LEVEL nothing changes. It counts for all brokers, or for the broker ID,
until they restart. With --for it goes back to the default by itself.`,
		Example: `  ister admin log-level
  ister admin log-level 2 debug --for 10m`,
		Args: cobra.MaximumNArgs(1), ValidArgs: logLevels,
		RunE: a.run(func(c *call) error {
			ask := func(ctx context.Context, admin *client.Client) (*adminv1.LogLevel, error) {
				r, err := admin.Cluster.GetSettings(ctx, &adminv1.GetSettingsRequest{})
				return r.GetLogLevel(), err
			}
			if len(c.args) == 1 {
				request, err := c.wantedLevel(c.args[0], keep)
				if err != nil {
					return err
				}
				ask = func(ctx context.Context, admin *client.Client) (*adminv1.LogLevel, error) {
					r, err := admin.Cluster.SetLogLevel(ctx, request)
					return r.GetLogLevel(), err
				}
			} else if keep != 0 {
				return c.wrong("--for", keep.String(), "a level before it, such as debug")
			}
			answers, err := askBrokers(c, id, ask)
			if err != nil {
				return err
			}
			return c.printLevels(answers)
		}),
	}
	brokerFlag(c, &id)
	c.Flags().DurationVar(&keep, "for", 0, "how long the level counts, such as 10m (default: until the broker restarts)")
	return c
}

func brokerFlag(c *cobra.Command, id *int32) {
	c.Flags().Var(idValue{id}, "broker-id", "only this broker (default: all)")
}

func (c *call) wantedLevel(word string, keep time.Duration) (*adminv1.SetLogLevelRequest, error) {
	if err := (choiceValue{new(string), logLevels}).Set(word); err != nil {
		return nil, c.misuse(fmt.Sprintf("LEVEL %q: %v", word, err), "correct it")
	}
	if keep < 0 || keep%time.Second != 0 {
		return nil, c.wrong("--for", keep.String(), "whole seconds, such as 30s or 10m")
	}
	if word == "default" {
		word = ""
	}
	return &adminv1.SetLogLevelRequest{Level: word, ForSeconds: int64(keep / time.Second)}, nil
}

func (c *call) printLevels(answers []answer[*adminv1.LogLevel]) error {
	var out []brokerLevel
	silent := 0
	for _, a := range answers {
		one := brokerLevel{Broker: a.broker, Level: a.value.GetLevel(), Usual: a.value.GetUsual()}
		if a.value.GetUntil() != nil {
			one.Until = moment(a.value.GetUntil())
		}
		if a.err != nil {
			one.Error = a.err.Error()
			silent++
		}
		out = append(out, one)
	}
	err := c.printPlain(map[string][]brokerLevel{"brokers": out}, func(w io.Writer) {
		t := newTable("BROKER", "LEVEL", "DEFAULT", "UNTIL")
		for _, one := range out {
			t.row(number(one.Broker), cmp.Or(one.Level, "not known: "+one.Error), orDash(one.Usual), orDash(one.Until))
		}
		t.print(w)
	})
	if err == nil && silent > 0 {
		err = fmt.Errorf("%s did not answer", plural.Count(silent, "broker"))
	}
	return err
}

// brokerSetting is a setting, and the brokers that have it with this value.
type brokerSetting struct {
	Brokers []int32 `json:"broker_ids"`
	Name    string  `json:"name"`
	Value   string  `json:"value"`
	Default string  `json:"default"`
	Source  string  `json:"source"`
	Meaning string  `json:"meaning"`
}

func (a *app) configCommand() *cobra.Command {
	return newGroup("config", "See and change the settings of brokers",
		`See and change the settings of brokers. Those of topics are under topics settings.`,
		a.configListCommand(), a.configSetCommand(), a.configUnsetCommand())
}

func (a *app) configListCommand() *cobra.Command {
	var id int32
	var changed bool
	c := &cobra.Command{
		Use: "list [ID] [NAME]", Short: "List the settings of running brokers: value, where it comes from, and meaning",
		Long: `List the settings of running brokers: value, where it comes from, and meaning.

NAME is a setting or a part of its name. A setting with different values has one line for
each. Names with dots are Kafka's: config set changes them while the brokers run. The others
are flags of ister broker, and change with a restart. For what it logs, see log-level.`,
		Example: `  ister admin config list --changed
  ister admin config list 2 connections`,
		Args: cobra.MaximumNArgs(1),
		RunE: a.run(func(c *call) error {
			answers, err := askBrokers(c, id, func(ctx context.Context, admin *client.Client) (*adminv1.GetSettingsResponse, error) {
				return admin.Cluster.GetSettings(ctx, &adminv1.GetSettingsRequest{})
			})
			if err != nil {
				return err
			}
			all := sameSettings(answers)
			if len(c.args) == 1 {
				all = slices.DeleteFunc(all, func(s brokerSetting) bool { return !strings.Contains(s.Name, strings.ToLower(c.args[0])) })
				if len(all) == 0 {
					return c.misuse(fmt.Sprintf("no setting of brokers is called %s", c.args[0]), "see `ister admin config list` for all")
				}
			}
			if changed {
				all = slices.DeleteFunc(all, func(s brokerSetting) bool { return s.Source == "default" })
			}
			err = c.printPlain(map[string][]brokerSetting{"settings": all}, func(w io.Writer) {
				for _, s := range all {
					fmt.Fprintf(w, "%s = %s  (%s; brokers %s)\n", s.Name, cmp.Or(s.Value, `""`), s.Source, list(s.Brokers))
					printIndented(w, s.Meaning)
				}
			})
			var silent error
			for _, a := range answers {
				if a.err != nil {
					silent = errors.Join(silent, fmt.Errorf("broker %d did not answer: %w", a.broker, a.err))
				}
			}
			return cmp.Or(err, silent)
		}),
	}
	brokerFlag(c, &id)
	c.Flags().BoolVar(&changed, "changed", false, "only those that somebody has set")
	return c
}

// sameSettings has one row for each value of a setting, with the brokers that have it, in the order of the settings.
func sameSettings(answers []answer[*adminv1.GetSettingsResponse]) []brokerSetting {
	var out []brokerSetting
	for _, a := range answers {
		for _, s := range a.value.GetSettings() {
			same := func(o brokerSetting) bool {
				return o.Name == s.GetName() && o.Value == s.GetValue() && o.Source == s.GetSource()
			}
			if at := slices.IndexFunc(out, same); at >= 0 {
				out[at].Brokers = append(out[at].Brokers, a.broker)
				continue
			}
			one := brokerSetting{
				Brokers: []int32{a.broker}, Name: s.GetName(), Value: s.GetValue(), Default: s.GetDefault(), Source: s.GetSource(),
				Meaning: s.GetMeaning(),
			}
			at := len(out)
			for i, o := range out { // after the others of this name
				if o.Name == one.Name {
					at = i + 1
				}
			}
			out = slices.Insert(out, at, one)
		}
	}
	return out
}
