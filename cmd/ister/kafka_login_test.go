package main

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/internal/testkit/securedkafka"
)

// asCopier has the test binary copy records from in to out, as the program of `ister test`.
const asCopier = "as-copier"

func init() {
	if len(os.Args) != 2 || os.Args[1] != asCopier {
		return
	}
	ctx := context.Background()
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Getenv("KAFKA_BOOTSTRAP_SERVERS")), kgo.ConsumerGroup("copier"),
		kgo.ConsumeTopics("in"), kgo.DisableAutoCommit(), kgo.DefaultProduceTopic("out"), kgo.ProducerLinger(0))
	for err == nil {
		records := client.PollFetches(ctx).Records()
		for _, r := range records {
			client.Produce(ctx, &kgo.Record{Key: r.Key, Value: r.Value}, nil)
		}
		err = client.Flush(ctx)
		_ = client.CommitRecords(ctx, records...)
	}
	os.Exit(1)
}

// typed runs a command line, and fails the test if a secret is in what it prints.
func typed(t *testing.T, input, line string) (status int, printed string) {
	t.Helper()
	var out bytes.Buffer
	if args := strings.Fields(line); args[0] == "prove" || args[0] == "test" {
		status = run(t.Context(), args, &out, &out)
	} else {
		root := newCommand()
		root.SetIn(strings.NewReader(input))
		status = cli.Execute(t.Context(), root, args, &out, &out)
	}
	if strings.Contains(out.String(), securedkafka.Secret) {
		t.Errorf("%s prints a secret:\n%s", line, &out)
	}
	return status, out.String()
}

// kafkaCommands are the commands that take --command-config, with what each prints once it has done its work.
var kafkaCommands = [][2]string{
	{"produce orders FILE", ""},
	{"consume orders --from earliest -n 1 FILE", "hello"},
	{"perf requests --count 3 --clients 1 --partitions 1 --warm-up 0s FILE", "Measured"},
	{"prove --topics 1 --partitions 1 --watch 0s --runs-dir RUNS -o json FILE -- true", `"id": "verify"`},
	{"test --input in --output out --copies 1 --partitions 1 --faults none --runs-dir RUNS FILE -- SELF " + asCopier, "PASS"},
}

// The rule: every Kafka client of Ister logs in by every mechanism, and its secrets stay in the file.
func TestEveryKafkaClientLogsInEveryWay(t *testing.T) {
	credentials, runs := securedkafka.NewCredentials(t, "127.0.0.1"), t.TempDir()
	files, clusters := []string{}, ""
	for i, way := range securedkafka.Ways {
		_, text := credentials.Start(way)
		files = append(files, credentials.Write(fmt.Sprint(i, ".properties"), []byte(text)))
		clusters += fmt.Sprintf("way%d: {command_config: %q}\n", i, files[i])
	}
	c := newCrew(t, 1, "clusters-file="+credentials.Write("clusters.yaml", []byte(clusters)))
	for i := range files { // The record is there before any command reads it.
		typed(t, "hello\n", "produce orders --command-config "+files[i])
		c.do(fmt.Sprintf("ister admin topics create copy%d --follow orders --source-cluster way%[1]d", i))
	}
	var all sync.WaitGroup // They mostly wait for a clock, so -parallel need not bound them.
	for i, way := range securedkafka.Ways {
		expand := strings.NewReplacer("FILE", "--command-config "+files[i], "RUNS", runs, "SELF", os.Args[0])
		for _, command := range kafkaCommands {
			all.Go(func() {
				status, printed := typed(t, "hello\n", expand.Replace(command[0]))
				// The command of the proof changes nothing, and a busy machine keeps a test from its verdict.
				isDone := status == 0 || status == runfile.ExitInconclusive && strings.Contains(command[0], "RUNS")
				if !isDone || !strings.Contains(printed, command[1]) && !strings.Contains(printed, "this proves nothing") {
					t.Errorf("%s: %s: status %d:\n%s", way.Name, command[0], status, printed)
				}
			})
		}
	}
	all.Wait()
	for i, way := range securedkafka.Ways {
		c.until("the standby of "+way.Name+" has the record", func() bool {
			_, printed := typed(t, "", fmt.Sprintf("consume copy%d --from earliest -e", i))
			return strings.Contains(printed, "hello")
		})
	}
	err := filepath.WalkDir(runs, func(path string, _ fs.DirEntry, err error) error {
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(securedkafka.Secret)) {
			t.Errorf("%s has a secret", path)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestEveryKafkaClientRefusesALoginThatDoesNotWork(t *testing.T) {
	credentials := securedkafka.NewCredentials(t, "127.0.0.1")
	_, text := credentials.Start(securedkafka.Ways[3])
	for says, text := range map[string]string{
		"GSSAPI":                text + "sasl.mechanism=GSSAPI\n",
		"id, secret and scope":  strings.Replace(text, `clientSecret="`, `clientSecret="not-`, 1),
		"x509: ":                strings.Replace(text, "ssl.truststore.location", "#", 1),
		"SASL_AUTHENTICATION_F": strings.Replace(text, "extension_pool", "extension_other", 1),
	} {
		expand := strings.NewReplacer("FILE", "--command-config "+credentials.Write("wrong.properties", []byte(text)),
			"RUNS", t.TempDir(), "SELF", os.Args[0])
		for _, command := range kafkaCommands {
			status, printed := typed(t, "hello\n", expand.Replace(command[0]))
			if status == 0 || !strings.Contains(strings.Join(strings.Fields(printed), " "), says) {
				t.Errorf("%s: status %d, expected an error with %q:\n%s", command[0], status, says, printed)
			}
		}
	}
}
