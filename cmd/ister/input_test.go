package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/testkit/saved"
)

// pipe runs `ister LINE` with an input, expects an exit status and a text in what is printed, and returns the output.
func pipe(t *testing.T, in, line string, status int, want string) string {
	t.Helper()
	var out, errOut bytes.Buffer
	root := newCommand()
	root.SetIn(strings.NewReader(in))
	got := cli.Execute(t.Context(), root, strings.Fields(line), &out, &errOut)
	if printed := out.String() + errOut.String(); got != status || !strings.Contains(printed, want) {
		t.Fatalf("%s: status %d, expected %d; printed %.600q, expected %q", line, got, status, printed, want)
	}
	return out.String()
}

// useContext has commands use a context of the test's own, which keeps a login.
func useContext(t *testing.T, address string) {
	t.Helper()
	t.Setenv(client.EndpointVariable, "")
	t.Setenv(client.ContextFileVariable, filepath.Join(t.TempDir(), "contexts.yaml"))
	pipe(t, "", "admin context add test --admin-addr "+address, 0, "in use")
}

func kafkaAddress(t *testing.T) string {
	t.Helper()
	var who struct {
		Address string `json:"kafka_address"`
	}
	if err := json.Unmarshal([]byte(pipe(t, "", "admin access status -o json", 0, "")), &who); err != nil {
		t.Fatal(err)
	}
	return who.Address
}

func TestValuesAsPeopleTypeThem(t *testing.T) {
	t.Setenv(client.EndpointVariable, startBroker(t))
	pipe(t, "", "admin topics create t --config retention.ms=7d --config cleanup.policy=compact --timeout 1d", 0, "")
	pipe(t, "", "admin topics describe t -o json", 0, `"604800000"`)
	pipe(t, "", "admin topics alter t --config retention.bytes=1,5GB", 2, "comma")
	pipe(t, "", "admin cluster moves throttle 1,5GB", 2, "comma")
	pipe(t, "", "admin cluster moves throttle 10MiB/s", 0, "10.0 MiB/s")
	pipe(t, "", "admin quotas set --client-id a --writes 5MB/s -o json", 0, "5000000")
	pipe(t, "", "admin capacity plan --rate 1MB/s --retention 7d --network 1Gbit/s --disk 2TB", 0, "")
	pipe(t, "", "admin topics delete-records t --before 01/02/2026", 2, "ambiguous")

	pipe(t, "", "consume t --from 1,5h", 2, "comma")

	pipe(t, "one\n\n", "produce t --key a", 0, "Skipped 1 blank line.")
	pipe(t, "b:\r\n", `produce t -f %k:%v\n`, 0, "Wrote 1 ")
	pipe(t, "c:\n", `produce t -f %k:%v\n --tombstone`, 0, "Wrote 1 ")
	pipe(t, "d:1\n:2\ne:3\n", `produce t -f %k:%v\n`, 2, "1 record was acknowledged: record 2 of the input (line 2)")
	pipe(t, "f:1\ng:"+strings.Repeat("x", 2<<20)+"\nh:3\n", `produce t -f %k:%v\n`, 2, "nothing after them was written")

	kafka, err := kgo.NewClient(kgo.SeedBrokers(kafkaAddress(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer kafka.Close()
	asPythonSends := map[string]*string{"preallocate": new("True"), "retention.ms": new(" 5")}
	if _, err := kadm.NewClient(kafka).CreateTopic(t.Context(), 1, 1, asPythonSends, "python"); err != nil {
		t.Fatal(err)
	}
	pipe(t, "", "admin topics describe python -o json", 0, `"preallocate": "true"`)

	pipe(t, "", "admin topics create copy", 0, "")
	pipe(t, pipe(t, "", "consume t -e --from 2001-01-31 -o json", 0, ""), "produce copy -f json", 0, "Wrote 5 ")
	var got []string
	for line := range strings.Lines(pipe(t, "", "consume copy -e --from 7d -o json", 0, "")) {
		var r struct{ Key, Value any }
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprint(r.Key, "=", r.Value))
	}
	if want := "a=one b= c=<nil> d=1 f=1"; strings.Join(got, " ") != want {
		t.Errorf("the copy has %q, expected %s", got, want)
	}
}

func TestPasswordsAndTokensAsPeopleSaveThem(t *testing.T) {
	const password = "correct-horse-battery"
	address := startBroker(t)
	useContext(t, address)
	withMark := saved.File(t, []byte("\uFEFF"+password+"\r\n"))

	// This is how earlier releases stored the password of that file.
	admin, err := client.New(client.Options{Endpoints: []string{address}})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	_, err = admin.Access.CreateUser(t.Context(), &adminv1.CreateUserRequest{
		Name: "anna", Password: "\uFEFF" + password, Roles: []string{"admin"},
	})
	if err != nil {
		t.Fatal(err)
	}
	pipe(t, "", "admin login anna --password-file "+withMark, 0, "users alter anna --password-file")
	pipe(t, "", "admin access enable", 0, "")
	pipe(t, "", "admin users alter anna --password-file "+withMark, 0, "")
	pipe(t, password, "admin login anna", 0, "Logged in")

	saved.EachFile(t, password+"\n", func(t *testing.T, name string) {
		pipe(t, "", "admin login anna --password-file "+name, 0, "Logged in")
	})
	pipe(t, "caf\xE9-horse-battery", "admin users create ben --password-file -", 2, "another encoding")
	pipe(t, strings.Repeat("x", userinput.SecretBytesMax+1), "admin login anna", 2, "longer than the limit")
	saved.EachFile(t, pipe(t, "", "admin tokens create", 0, ""), func(t *testing.T, name string) {
		pipe(t, "", "admin users list --token-file "+name, 0, "anna")
	})
	pipe(t, "", "admin users list --token-file "+saved.File(t, nil), 2, "is empty")
}

// withOneReplica starts three brokers, and gives the topic t to one of them, which the context names.
func withOneReplica(t *testing.T) (*crew, *member) {
	t.Helper()
	c := newCrew(t, 3)
	c.do("ister admin topics create t --replication-factor 1")
	var described struct{ Leaders []int }
	if err := json.Unmarshal([]byte(pipe(t, "", "admin topics describe t -o json", 0, "")), &described); err != nil {
		t.Fatal(err)
	}
	leader := c.brokers[described.Leaders[0]-1]
	useContext(t, leader.admin)
	return c, leader
}

func (c *crew) stopAllBut(leader *member) {
	for _, m := range c.brokers {
		if m != leader {
			m.stop()
		}
	}
	c.until("no controller is known", func() bool {
		status, _ := c.try("ister admin cluster status -o json")
		return strings.Contains(status, `"controller_id": 0`)
	})
}

func TestAStaleTokenStopsNoRecordsWhileAuthorizationIsOff(t *testing.T) {
	c, leader := withOneReplica(t)
	pipe(t, pipe(t, "", "admin users create anna --role admin", 0, ""), "admin login anna", 0, "")
	pipe(t, "", "admin users delete anna", 0, "")
	pipe(t, "one\n", "produce t", 0, "Wrote 1 ")
	c.stopAllBut(leader)
	c.until("the broker's lease has ended", func() bool {
		_, status := c.try("ister consume nowhere -e")
		return status == cli.ExitUnavailable
	})
	pipe(t, "two\n", "produce t", 0, "Wrote 1 ")
	pipe(t, "", "consume t -e", 0, "one\ntwo\n")
}

func TestRecordsFlowWithoutAControllerAndWithoutTheRightToListBrokers(t *testing.T) {
	c, leader := withOneReplica(t)
	pipe(t, pipe(t, "", "admin users create anna --role admin", 0, ""), "admin login anna", 0, "")
	pipe(t, "", "admin users create app --role writer", 0, "")
	asWriter := " --token-file " + saved.File(t, []byte(pipe(t, "", "admin tokens create --user app", 0, "")))
	pipe(t, "", "admin access enable", 0, "")
	pipe(t, "one\n", "produce t"+asWriter, 0, "Wrote 1 record to /default/t.")

	c.stopAllBut(leader)
	pipe(t, "two\n", "produce t", 0, "Wrote 1 record to /default/t.")
	pipe(t, "three\n", "produce /default/t --broker-addr "+leader.flags["broker-addr"]+asWriter, 0, "Wrote 1 ")
	pipe(t, "", "consume t -e", 0, "one\ntwo\nthree\n")
	// The topic may have been created beyond this broker's reach, which it takes into account once its lease has ended.
	c.until("a topic that the broker lacks is not called missing", func() bool {
		printed, status := c.try("ister consume nowhere -e")
		return status == cli.ExitUnavailable && strings.Contains(printed, `knows no topic "nowhere"`)
	})
}

func TestProduceGoesOnWhenBrokersHaveNoProducerIDs(t *testing.T) {
	t.Parallel() // It waits for the id.
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	if err != nil {
		t.Fatal(err)
	}
	defer kafka.Close()
	kafka.ControlKey(kmsg.InitProducerID.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		response := request.ResponseKind().(*kmsg.InitProducerIDResponse)
		response.ErrorCode = kerr.CoordinatorLoadInProgress.Code
		return response, nil, true
	})
	at := " --broker-addr " + strings.TrimPrefix(kafka.ListenAddrs()[0], "127.0.0.1:")
	pipe(t, "one\n", "produce t"+at, 0, "not tried again")
	pipe(t, "", "consume t -e"+at, 0, "one\n")
}

// Each type of flag is given a value that only userinput can parse. A flag of a new type fails until it is listed.
func TestEveryTypedFlagReadsItsValueAsAllOthersDo(t *testing.T) {
	probes := map[string][2]string{
		"duration": {"1d", "24h0m0s"}, "bool": {"Yes", "true"}, "float64": {"1,000", "1000"}, "int": {"010", "10"},
		"int32": {"010", "10"}, "int64": {"010", "10"}, "uint32": {"010", "10"}, "uint64": {"010", "10"},
		"id": {"010", "10"}, "int32Slice": {"010", "[10]"}, "intSlice": {"010", "[10]"},
		"size": {"1 KiB", "1024"},
	}
	var visit func(*cobra.Command)
	visit = func(command *cobra.Command) {
		command.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			kind := flag.Value.Type()
			if strings.HasPrefix(kind, "string") || strings.Contains(kind, "|") {
				return
			}
			probe, isKnown := probes[kind]
			if err := flag.Value.Set(probe[0]); !isKnown || err != nil || flag.Value.String() != probe[1] {
				t.Errorf("%s --%s, of type %s, reads %q as %s (%v)",
					command.CommandPath(), flag.Name, kind, probe[0], flag.Value, err)
			}
		})
		for _, child := range command.Commands() {
			visit(child)
		}
	}
	visit(newCommand())
}
