package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/broker"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/setups/devcluster"
)

// devWatchEvery is how often `ister dev` checks that its parent and its brokers are alive.
const devWatchEvery = 100 * time.Millisecond

const devHelp = `Start a cluster on this machine, print its addresses, and run until Ctrl-C. It is ready when they are
printed. No broker outlives this command, even after SIGKILL, and the command stops when its parent process ends.

The data is deleted at the end, unless --data-dir names a directory to keep and continue on. Flags after -- go to each
broker (see ister broker --help). Unlike there, --group-initial-delay is 0s.

With --tls or --sasl, Kafka clients must use them, with throwaway credentials that are printed as variables and written
to properties files. That tries a program's settings and protects nothing: the other ports stay open.

With --control, a test fixture disturbs the cluster. After the line with the addresses, each JSON line on standard input
gets one line, {"ok":true} or {"ok":false,"error":"..."}, and the end of the input stops the cluster:

  {"op":"kill","broker":2}      SIGKILL; broker ids start at 1
  {"op":"restart","broker":2}   on the same data and ports; a running broker is stopped cleanly first
  {"op":"cut_off","broker":2}   traffic with Kafka clients and other brokers stalls; the admin port stays open
  {"op":"heal","broker":2}      restart and heal wait until the broker is ready, if a majority is reachable
  {"op":"create_topic","topic":"orders","partitions":6,"configs":{"cleanup.policy":"compact"}}
  {"op":"leader","topic":"orders","partition":0}    adds "broker" to the response; waits for a failover

Exit status: 0 stopped as asked, 1 the cluster failed, 2 wrong usage.`

// dev is what `ister dev` was asked.
type dev struct {
	options                         devcluster.Options
	topics, topicConfigs, mqttRules []string
	output                          string
	isControl, outlivesParent       bool
}

// devInfo is what `ister dev -o json` prints once the cluster is ready.
type devInfo struct {
	BootstrapServers  string              `json:"bootstrap_servers"`
	AdminAddr         string              `json:"admin_addr"`
	SchemaRegistryURL string              `json:"schema_registry_url,omitempty"`
	HTTPURL           string              `json:"http_url,omitempty"`
	MQTTAddr          string              `json:"mqtt_addr,omitempty"`
	Brokers           []devcluster.Broker `json:"brokers"`
	DataDir           string              `json:"data_dir"`
	ReadyMS           int64               `json:"ready_ms"`
	// The whole configuration of a client, and with TLS or SASL the same as variables.
	JavaProperties       map[string]string `json:"java_properties"`
	LibrdkafkaProperties map[string]string `json:"librdkafka_properties"`
	Environment          map[string]string `json:"environment,omitempty"`
}

func newDevCommand() *cobra.Command {
	var d dev
	c := &cobra.Command{
		Use:   "dev [flags] [-- BROKER FLAGS]",
		Short: "Run a throwaway cluster on this machine, for development and tests",
		Long:  devHelp,
		Example: `  ister dev
  ister dev --brokers 3 --topic orders:6 --topic invoices
  ister dev --topic-config prices:cleanup.policy=compact --tls --sasl SCRAM-SHA-512
  ister dev --data-dir .ister -- --auto-create-topics=false
  ister dev --port 0 -o json`,
		RunE: func(c *cobra.Command, args []string) error {
			if err := d.complete(c, args); err != nil {
				return err
			}
			err := d.run(c)
			if err == nil || errors.As(err, new(devcluster.UsageError)) {
				return err
			}
			_, _ = fmt.Fprintln(c.ErrOrStderr(), "Error:", text.Lines(err.Error()))
			return errUnhealthy
		},
	}
	f := c.Flags()
	f.IntVar(&d.options.Brokers, "brokers", 1, fmt.Sprintf("number of brokers, at most %d", devcluster.BrokersMax))
	f.IntVar(&d.options.Port, "port", 0,
		"Kafka port of broker 1, which the others follow; 0: any free ports (default 9092 if it is free, else any)")
	f.StringVar(&d.options.DataDir, "data-dir", "", "directory that keeps the data (default: a temporary one)")
	f.StringSliceVar(&d.topics, "topic", nil, "topic to create, as NAME or NAME:PARTITIONS; repeatable")
	f.StringArrayVar(&d.topicConfigs, "topic-config", nil,
		"setting of a topic, which is created, as NAME:KEY=VALUE; repeatable")
	security := &d.options.Security
	f.BoolVar(&security.TLS, "tls", false, "Kafka clients must use TLS, with a generated CA")
	f.BoolVar(&security.ClientCertificate, "tls-client-cert", false, "they must also show a generated client certificate")
	f.StringVar(&security.Mechanism, "sasl", "", "they must log in by PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512")
	f.StringVar(&security.User, "sasl-user", "", "user of that login (default: app)")
	f.StringVar(&security.Password, "sasl-password", "", "its password, which is no secret (default: a generated one)")
	f.BoolVar(&d.options.Gateways.SchemaRegistry, "schema-registry", true, "serve the schema registry")
	f.BoolVar(&d.options.Gateways.HTTP, "http", false, "serve records over HTTP")
	f.StringSliceVar(&d.mqttRules, "mqtt", nil, "serve MQTT with this rule, FILTER=TOPIC, and create the topic; repeatable")
	f.StringVarP(&d.output, "output", "o", "text", "text or json")
	f.BoolVar(&d.isControl, "control", false, "take commands as JSON lines on standard input; implies -o json")
	f.BoolVar(&d.outlivesParent, "outlive-parent", false,
		"keep running when the parent process ends, as from one CI step to the next")
	return c
}

// complete turns the command line into options.
func (d *dev) complete(c *cobra.Command, args []string) (err error) {
	if len(args) > 0 && c.ArgsLenAtDash() != 0 {
		return fmt.Errorf("got the argument %q, expected only flags, such as --brokers 3 or --topic orders", args[0])
	}
	var mqtt []string
	if len(d.mqttRules) > 0 {
		mqtt = []string{"--mqtt-addr=0", "--mqtt-rules=" + strings.Join(d.mqttRules, ",")}
		if err := checkBrokerFlags(mqtt); err != nil {
			return fmt.Errorf("--mqtt: %w", err)
		}
	}
	if err := checkBrokerFlags(append(mqtt, args...)); err != nil {
		return fmt.Errorf("broker flags after --: %w", err)
	}
	if d.output != "text" && d.output != "json" {
		return fmt.Errorf("got --output %q, expected text or json", d.output)
	}
	if !c.Flags().Changed("port") {
		d.options.Port = devcluster.UsualPort
	} else if d.options.Port < 0 {
		return fmt.Errorf("got --port %d, expected a port number, or 0 for any free port", d.options.Port)
	}
	if d.options.DataDir == "" && c.Flags().Changed("data-dir") {
		return errors.New("got an empty --data-dir, expected a directory; without the flag the data is not kept")
	}
	if d.options.DataDir != "" && !c.Flags().Changed("brokers") {
		d.options.Brokers = max(1, devcluster.BrokersIn(d.options.DataDir))
	}
	for _, given := range d.topics {
		topic, err := devcluster.ParseTopic(given)
		if err != nil {
			return err
		}
		d.options.Topics = append(d.options.Topics, topic)
	}
	for _, given := range d.topicConfigs {
		name, setting, _ := strings.Cut(given, ":")
		key, value, hasValue := strings.Cut(setting, "=")
		if name == "" || key == "" || !hasValue {
			return fmt.Errorf("got --topic-config %q, expected NAME:KEY=VALUE, such as prices:cleanup.policy=compact", given)
		}
		d.options.Topics = devcluster.WithConfig(d.options.Topics, name, key, value)
	}
	if d.options.Security.Mechanism == "" && c.Flags().Changed("sasl") {
		return errors.New("got an empty --sasl, expected a mechanism; without the flag nobody logs in")
	}
	d.options.Refused = func(why string) { _, _ = fmt.Fprintln(c.ErrOrStderr(), "ister dev:", text.Line(why)) }
	d.options.Gateways.MQTTRules = strings.Join(d.mqttRules, ",")
	for _, rule := range d.mqttRules {
		topic := strings.TrimSpace(rule[strings.LastIndex(rule, "=")+1:])
		d.options.Topics = append(d.options.Topics, devcluster.Topic{Name: topic})
	}
	d.options.BrokerFlags, d.options.CanCutOff = args, d.isControl
	d.options.Binary, err = os.Executable()
	return err
}

// checkBrokerFlags finds a mistake here, where it is a usage error, and not in the log of a broker that has exited.
func checkBrokerFlags(args []string) error {
	c := newBrokerCommand()
	if err := c.ParseFlags(args); err != nil {
		return err
	}
	if rest := c.Flags().Args(); len(rest) > 0 {
		return fmt.Errorf("got %q, expected a flag of ister broker", rest[0])
	}
	_, err := broker.Load(broker.Sources{Flag: func(name string) (string, bool) {
		return c.Flags().Lookup(name).Value.String(), c.Flags().Changed(name)
	}})
	return err
}

func (d *dev) run(c *cobra.Command) (err error) {
	parent, began := os.Getppid(), time.Now()
	cluster, err := devcluster.Start(c.Context(), d.options)
	if err != nil {
		if c.Context().Err() != nil {
			return nil // It was asked to stop.
		}
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	if err := d.announce(c.OutOrStdout(), cluster, time.Since(began)); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(c.Context())
	defer cancel()
	ended := make(chan error, 1)
	if d.isControl {
		// Nobody waits for this goroutine, since a read of standard input cannot be interrupted.
		go func() { ended <- serveControl(ctx, cluster, c.InOrStdin(), c.OutOrStdout()) }()
	}
	ticker := time.NewTicker(devWatchEvery)
	defer ticker.Stop()
	for running := cluster.Brokers(); ; {
		select {
		case <-ctx.Done():
			return nil
		case err := <-ended:
			return err
		case <-ticker.C:
		}
		if !d.outlivesParent && os.Getppid() != parent {
			_, _ = fmt.Fprintln(c.ErrOrStderr(), "ister dev: stopping, since the parent process has ended "+
				"(--outlive-parent keeps the cluster running)")
			return nil
		}
		if d.isControl {
			continue // The fixture kills brokers, and restarts them.
		}
		if running = dropExited(c.ErrOrStderr(), running, cluster.Brokers()); len(running) == 0 {
			return errors.New("every broker has exited; with --data-dir, their logs are kept")
		}
	}
}

// dropExited reports those of the running brokers that have exited by now, and returns the others.
func dropExited(w io.Writer, running, now []devcluster.Broker) []devcluster.Broker {
	return slices.DeleteFunc(running, func(b devcluster.Broker) bool {
		hasExited := now[b.ID-1].PID == 0
		if hasExited {
			_, _ = fmt.Fprintf(w, "ister dev: broker %d has exited; its log is %s\n", b.ID, text.Line(b.LogFile))
		}
		return hasExited
	})
}

func (d *dev) announce(w io.Writer, cluster *devcluster.Cluster, took time.Duration) error {
	brokers := cluster.Brokers()
	info := devInfo{
		BootstrapServers: strings.Join(cluster.Addrs(), ","), AdminAddr: brokers[0].Admin,
		Brokers: brokers, DataDir: cluster.Dir(), ReadyMS: took.Milliseconds(),
	}
	first := brokers[0].Gateways
	info.SchemaRegistryURL, info.HTTPURL, info.MQTTAddr = urlOf(first.SchemaRegistry), urlOf(first.HTTP), first.MQTT
	info.JavaProperties = cluster.Guard().JavaProperties(info.BootstrapServers)
	info.LibrdkafkaProperties = cluster.Guard().LibrdkafkaProperties(info.BootstrapServers)
	info.Environment = map[string]string{}
	for _, s := range cluster.Settings() {
		info.Environment[s.Variable()] = s.Value
	}
	if d.output == "json" || d.isControl {
		return json.NewEncoder(w).Encode(info)
	}
	fate := "and deletes its data"
	if d.options.DataDir != "" {
		fate = "and keeps its data in " + text.Line(d.options.DataDir)
	}
	lines := []string{fmt.Sprintf("The cluster is ready after %.1f s. Ctrl-C stops it %s.\n", took.Seconds(), fate)}
	for _, b := range brokers {
		lines = append(lines, fmt.Sprintf("  broker %d  %s  pid %d  log %s", b.ID, b.Kafka, b.PID, text.Line(b.LogFile)))
	}
	lines = append(lines, "  console   http://"+info.AdminAddr+"/ui/", "",
		"export KAFKA_BOOTSTRAP_SERVERS="+info.BootstrapServers, "export ISTER_ADMIN_ENDPOINT="+info.AdminAddr)
	for _, port := range [][2]string{
		{"SCHEMA_REGISTRY_URL", info.SchemaRegistryURL}, {"ISTER_HTTP_URL", info.HTTPURL}, {"MQTT_SERVER", info.MQTTAddr},
	} {
		if port[1] != "" {
			lines = append(lines, "export "+port[0]+"="+port[1])
		}
	}
	for _, s := range cluster.Settings() {
		lines = append(lines, "export "+s.Variable()+"="+text.Word(s.Value))
	}
	_, err := fmt.Fprintln(w, strings.Join(lines, "\n"))
	return err
}

// urlOf is the URL of an HTTP port; "" if that is off.
func urlOf(address string) string {
	if address == "" {
		return ""
	}
	return "http://" + address
}

// serveControl answers each line of the input until that ends.
func serveControl(ctx context.Context, cluster *devcluster.Cluster, in io.Reader, out io.Writer) error {
	lines := bufio.NewScanner(userinput.NewReader(in))
	for lines.Scan() {
		if line := bytes.TrimSpace(lines.Bytes()); len(line) > 0 {
			if err := json.NewEncoder(out).Encode(cluster.Control(ctx, line)); err != nil {
				return err
			}
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("read a command: %w", err)
	}
	return nil
}
