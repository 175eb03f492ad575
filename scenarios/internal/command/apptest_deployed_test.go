//go:build linux

package command

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"math"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/setups"
)

// asService, as the first argument, makes the test binary a service that copies one topic to another.
const asService = "as-service"

func init() {
	if len(os.Args) > 1 && os.Args[1] == asService {
		if err := runService(os.Args[2:]); err != nil {
			_, _ = fmt.Fprintln(os.Stderr, "fatal:", err)
			os.Exit(7)
		}
		os.Exit(0)
	}
}

func runService(arguments []string) error {
	flags := flag.NewFlagSet(asService, flag.ExitOnError)
	from, to := flags.String("from", "orders", "the topic to read; none: it is idle"), flags.String("to", "invoices", "")
	seed := flags.String("seed", os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), "")
	port, needs := flags.String("port", "", "to serve HTTP at"), flags.String("needs", "", "a URL that must answer")
	commitsFirst, leaves := flags.Bool("commit-first", false, ""), flags.Bool("leave", false, "its group at the start")
	hangsAt := flags.Int64("hang-at", math.MaxInt64, "an offset")
	_ = flags.Parse(arguments) // It exits.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if *port != "" {
		listener, err := net.Listen("tcp", net.JoinHostPort(os.Getenv("BIND"), *port))
		if err != nil {
			return err
		}
		go func() { _ = http.Serve(listener, nil) }() // It ends with the process.
	}
	if *needs != "" {
		response, err := http.Get(*needs)
		if err != nil {
			return err
		}
		_ = response.Body.Close()
	}
	if *from == "none" {
		<-ctx.Done()
		return nil
	}
	options, err := securityOptions()
	if err != nil {
		return err
	}
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(*seed), kgo.ProducerLinger(0), kgo.ConsumerGroup(*from),
		kgo.ConsumeTopics(*from), kgo.DisableAutoCommit(), kgo.HeartbeatInterval(100*time.Millisecond),
		kgo.FetchMaxWait(100*time.Millisecond), kgo.Balancers(kgo.RangeBalancer()), kgo.BlockRebalanceOnPoll())...)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	if err := client.Ping(ctx); err != nil {
		return err
	}
	for work := context.WithoutCancel(ctx); ctx.Err() == nil; client.AllowRebalance() {
		records := client.PollFetches(ctx).Records()
		if *leaves {
			client.CloseAllowingRebalance()
			<-ctx.Done()
			break
		}
		if *commitsFirst {
			_ = client.CommitRecords(work, records...) // A commit that fails causes only duplicates.
		}
		for _, r := range records {
			if r.Offset >= *hangsAt {
				<-ctx.Done()
				os.Exit(1)
			}
			if err := client.ProduceSync(work, &kgo.Record{Topic: *to, Key: r.Key, Value: r.Value}).FirstErr(); err != nil {
				return err
			}
		}
		_ = client.CommitRecords(work, records...) // As above.
	}
	return nil
}

// securityOptions follow the variables that the runner sets.
func securityOptions() (options []kgo.Opt, err error) {
	protocol := os.Getenv("KAFKA_SECURITY_PROTOCOL")
	if strings.HasPrefix(protocol, "SASL") {
		login := scram.Auth{User: os.Getenv("KAFKA_SASL_USERNAME"), Pass: os.Getenv("KAFKA_SASL_PASSWORD")}
		options = append(options, kgo.SASL(login.AsSha512Mechanism()))
	}
	if !strings.HasSuffix(protocol, "SSL") {
		return options, nil
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	ca, _ := os.ReadFile(os.Getenv("KAFKA_SSL_CA_LOCATION")) // Without it, nobody is trusted.
	config.RootCAs.AppendCertsFromPEM(ca)
	if name := os.Getenv("KAFKA_SSL_CERTIFICATE_LOCATION"); name != "" {
		config.Certificates = make([]tls.Certificate, 1)
		config.Certificates[0], err = tls.LoadX509KeyPair(name, os.Getenv("KAFKA_SSL_KEY_LOCATION"))
	}
	return append(options, kgo.DialTLSConfig(config)), err
}

// deployed runs `ister test` with flags, in which SERVICE stands for the program.
func (r *programRig) deployed(flags string) (code int, out string) {
	flags = fmt.Sprint("--input orders --output invoices --partitions 2 --seed 7 --no-shrink --broker-addr ", r.address,
		" --runs-dir ", r.runs, " ", strings.ReplaceAll(flags, "SERVICE", os.Args[0]+" "+asService))
	var printed bytes.Buffer
	code = execute(r.ctx, NewTestCommand(), strings.Fields(flags), &printed, &printed)
	return code, printed.String()
}

// fileOf writes a file, in which SERVICE stands for the program.
func fileOf(t *testing.T, name, content string) string {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	content = strings.ReplaceAll(content, "SERVICE", os.Args[0]+" "+asService)
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// closedPort is one on which nothing listens, and that no other test gets. It does not look like Kafka's,
// for which the diagnosis is another.
func closedPort(t *testing.T) string {
	t.Helper()
	var ports setups.Ports
	t.Cleanup(ports.Close)
	taken, err := ports.Take(1)
	if err != nil {
		t.Fatal(err)
	}
	if looksLikeKafka := taken[0]%10000/10 == 909; looksLikeKafka {
		return closedPort(t)
	}
	return fmt.Sprint(taken[0])
}

func TestAProgramThatIsWrongAtTheStartIsToldTheCause(t *testing.T) {
	t.Parallel()
	start, wait := sideBySide(t)
	defer wait()
	const one, protocol = "--copies 1 ", " --env KAFKA_SECURITY_PROTOCOL="
	port := closedPort(t)
	for says, flags := range map[string]string{
		"listens on port " + port + ": give each copy": "--env BIND=127.0.0.1 -- SERVICE -port " + port,
		"cannot connect to 127.0.0.1:":                 one + "-- SERVICE -seed 127.0.0.1:" + closedPort(t),
		"test it as it is with --tls":                  one + protocol + "SSL -- SERVICE",
		"expects TLS: set security.protocol=SSL":       one + "--tls" + protocol + "PLAINTEXT -- SERVICE",
		"must trust the CA":                            one + "--tls --env KAFKA_SSL_CA_LOCATION= -- SERVICE",
		"expects sasl.mechanism=PLAIN":                 one + "--sasl plain -- SERVICE",
		"logs in with a wrong password":                one + "--sasl scram-sha-512 --env KAFKA_SASL_PASSWORD=x -- SERVICE",
	} {
		start(says, func(t *testing.T) {
			r := newProgramRig(t)
			code, out := r.deployed("--start-timeout 10m " + flags) // The cause must end the run, and not the time.
			r.expect(code, out, runfile.ExitStep, says)
		})
	}
}

func TestAConsumerThatStaysOutOfItsGroupIsToldSo(t *testing.T) {
	t.Parallel()
	r := newProgramRig(t)
	code, out := r.deployed("--copies 1 --start-timeout 10m --stall-timeout 1s -- SERVICE -leave")
	r.expect(code, out, runfile.ExitStep, "has left its consumer group")
}

func TestCopiesAreToldApartAtAFixedSecuredAddress(t *testing.T) {
	t.Parallel()
	r, address := newProgramRig(t), "localhost:"+closedPort(t)
	code, out := r.deployed("--faults kill-before-commit --tls-client-cert --sasl scram-sha-512 --listen " + address +
		" --env BIND=127.0.0.1 -- SERVICE -port {{port}} -seed " + address)
	r.expect(code, out, runfile.ExitPass, " hit ")
}

func TestAFaultReachesEachService(t *testing.T) {
	t.Parallel()
	start, wait := sideBySide(t)
	defer wait()
	const services = `
topics: [charges]
services:
  - {name: api, command: SERVICE -from none, consumer: false}
  - {name: billing, command: SERVICE -to charges}
  - {name: invoicing, command: SERVICE -from charges `
	start("correct", func(t *testing.T) {
		r := newProgramRig(t)
		file := fileOf(t, "s.yaml", services+"}")
		code, out := r.deployed("--copies 1 --faults kill,lose-produce-response --services " + file)
		r.expect(code, out, runfile.ExitPass, "killed api 1; killed billing 1; killed invoicing 1", "invoicing 1 lost")
	})
	start("the last one hangs", func(t *testing.T) {
		r := newProgramRig(t)
		file := fileOf(t, "s.yaml", services+"-hang-at 30}")
		code, out := r.deployed("--copies 1 --faults restart,restart,restart --stall-timeout 3s --services " + file)
		r.expect(code, out, runfile.ExitFail, "stalled")
		if strings.Contains(out, "lost") {
			t.Errorf("what waits between the services is told as a loss:\n%s", out)
		}
	})
	start("the last one commits first", func(t *testing.T) {
		r := newProgramRig(t)
		file := fileOf(t, "s.yaml", services+"-commit-first}")
		code, out := r.deployed("--copies 1 --faults reject-produce --stall-timeout 3s --services " + file)
		r.expect(code, out, runfile.ExitFail, "lost")
	})
}
