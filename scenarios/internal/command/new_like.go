package command

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/kafkaops"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/shape"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

const (
	likeFlag    = "like"
	likePurpose = "Rehearse the join of a broker on the shape and the load of a running cluster."

	sampleDefault = 10 * time.Second
	sampleMin     = time.Second
	sampleMax     = time.Hour
)

// isterLoginFlags say who the user is to Ister, as they do for `ister consume`.
var isterLoginFlags = []string{"context", "ca-file", "certificate-file", "token-file"}

// likeFlags name the cluster of new --like.
type likeFlags struct {
	brokers       []string
	sample        time.Duration
	commandConfig string
	given         client.Given
}

func (f *likeFlags) add(flags *pflag.FlagSet) {
	flags.StringSliceVar(&f.brokers, likeFlag, nil, "Kafka addresses, HOST:PORT,..., of the cluster whose shape it gets")
	flags.DurationVar(&f.sample, "sample", sampleDefault, "with --like: how long the traffic is measured, from 1s to 1h")
	kafkalogin.AddFlag(flags, &f.commandConfig)
	flags.StringVar(&f.given.Context, "context", "", "with --like: log in as this context of ister admin does")
	flags.StringVar(&f.given.CAFile, "ca-file", "",
		"with --like: PEM file with the CA of the cluster (default $"+client.CAVariable+")")
	flags.StringVar(&f.given.CertificateFile, "certificate-file", "",
		"with --like: PEM file with your certificate and its key (default $"+client.CertificateVariable+")")
	flags.StringVar(&f.given.TokenFile, "token-file", "",
		"with --like: file with a token (default $"+client.TokenVariable+")")
}

// check refuses flags that would have no effect, and values that cannot work.
func (f *likeFlags) check(cmd *cobra.Command) error {
	flags := cmd.Flags()
	if !flags.Changed(likeFlag) {
		for _, name := range append([]string{"sample", kafkalogin.Flag}, isterLoginFlags...) {
			if flags.Changed(name) {
				return &usageError{fmt.Errorf("--%s goes with --like", name), "add --like HOST:PORT"}
			}
		}
		return nil
	}
	for _, name := range isterLoginFlags {
		if flags.Changed(name) && flags.Changed(kafkalogin.Flag) {
			both := fmt.Errorf("--%s does not go with --%s", name, kafkalogin.Flag)
			return &usageError{both, "put the whole login into the file"}
		}
	}
	if f.sample < sampleMin || f.sample > sampleMax {
		return &usageError{fmt.Errorf("--sample: got %s, expected 1s to 1h", f.sample), "such as 10s or 5m"}
	}
	const advice = "give the Kafka port of a broker, such as kafka-1:9092"
	if len(f.brokers) == 0 {
		return &usageError{errors.New("--like is empty"), advice}
	}
	for _, address := range f.brokers {
		if host, port, err := net.SplitHostPort(address); err != nil || host == "" || port == "" {
			return &usageError{fmt.Errorf("--like: got %q, expected HOST:PORT", address), advice}
		}
	}
	return nil
}

// login uses a context only if --context names it: the token of the one in use may be for another cluster.
func (f *likeFlags) login() (kafkalogin.Login, error) {
	if f.commandConfig != "" {
		login, err := kafkalogin.Read(f.commandConfig)
		if err != nil {
			return login, &usageError{fmt.Errorf("--%s: %w", kafkalogin.Flag, err), "correct the file"}
		}
		return login.At(f.brokers...), nil
	}
	given := f.given
	if given.Context == "" {
		given.Endpoints = f.brokers
	}
	var options client.Options
	as, err := client.Resolve(given)
	if err == nil {
		options, err = as.Options()
	}
	if err != nil {
		return kafkalogin.Login{}, &usageError{err, "correct the flag, the variable or the context that says so"}
	}
	options.Cleartext = false // The http:// of an admin address says nothing about brokers that are named apart from it.
	login := kafkalogin.Login{Brokers: f.brokers, TLS: options.TLS}
	login.SASL, _ = options.KafkaSASL()
	return login, nil
}

// survey returns one that has topics.
func (f *likeFlags) survey(ctx context.Context, login kafkalogin.Login) (*kafkaops.Survey, error) {
	cluster, err := kafkaops.OpenAs(login)
	if err != nil {
		return nil, &usageError{fmt.Errorf("--like: %w", err), ""}
	}
	defer cluster.Close()
	survey, err := cluster.Survey(ctx, f.sample)
	if ctx.Err() != nil {
		return nil, &exitError{code: runfile.ExitInterrupted, err: errors.New("interrupted: nothing was written")}
	}
	if refusal := client.AsRefusal(kafkaops.Worded(err)); refusal != nil {
		return nil, environment(fmt.Errorf("read the cluster: %s (%s)", text.Line(refusal.Message), refusal.Advice))
	}
	if err != nil {
		return nil, environment(fmt.Errorf("read the cluster: %w", err))
	}
	if len(survey.Topics) == 0 {
		why := append([]string{"the cluster shows no topic but internal ones, so it has no shape"}, survey.Unknown...)
		return nil, environment(errors.New(text.Line(strings.Join(why, "; unknown are "))))
	}
	return survey, nil
}

// write surveys the cluster, and writes the scenario. schema is the address of the JSON Schema.
func (f *likeFlags) write(cmd *cobra.Command, dir, name, schema string) error {
	login, err := f.login()
	if err != nil {
		return err
	}
	addresses := strings.Join(f.brokers, ",")
	origin := fmt.Sprintf("%s, measured for %s from %s", addresses, f.sample, time.Now().UTC().Format(time.RFC3339))
	_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "measuring the traffic of %s for %s\n", text.Line(addresses), f.sample)
	survey, err := f.survey(cmd.Context(), login)
	if err != nil {
		return err
	}
	scaled := shape.Of(survey)
	source := schemaLine(schema) + "\n" + scaled.File(name, origin)
	s, err := spec.Parse(name+"/"+spec.File, []byte(source), verb.Registry{})
	if err != nil {
		return environment(fmt.Errorf("the shape of this cluster makes no valid scenario: %w", err))
	}
	_, _ = fmt.Fprintf(cmd.OutOrStdout(), "%s\n\n", strings.Join(scaled.Summary(), "\n"))
	if err := writeNew(cmd.OutOrStdout(), dir, s, likePurpose); err != nil {
		return err
	}
	if len(survey.Unknown) > 0 {
		partly := errors.New("the scenario is written, but it guesses or lacks what is listed as unknown")
		return &exitError{code: runfile.ExitInconclusive, err: partly}
	}
	return nil
}
