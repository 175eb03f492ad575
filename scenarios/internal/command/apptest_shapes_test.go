//go:build linux

package command

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/runfile"
)

// asShape, as the first argument, makes the test binary a program of the shape that the second names.
const asShape = "as-shape"

func init() {
	if len(os.Args) > 2 && os.Args[1] == asShape {
		_, _ = fmt.Fprintln(os.Stderr, "fatal:", shapedProgram(os.Args[2]))
		os.Exit(7)
	}
}

// shapedProgram returns only an error.
func shapedProgram(shape string) error {
	ctx := context.Background()
	options := []kgo.Opt{
		kgo.SeedBrokers(os.Getenv("KAFKA_BOOTSTRAP_SERVERS")), kgo.ProducerLinger(0), kgo.FetchMaxWait(100 * time.Millisecond),
	}
	switch {
	case shape == "no-group-late" && os.Getenv("ISTER_COPY") == "2": // Its first inputs come after the other's outputs.
		options = append(options, kgo.ConsumeTopics("orders"), kgo.FetchMinBytes(1<<20), kgo.FetchMaxWait(time.Second))
	case strings.HasPrefix(shape, "no-group"):
		options = append(options, kgo.ConsumeTopics("orders"))
	case !strings.HasPrefix(shape, "web"):
		options = append(options, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders", "refunds"),
			kgo.DisableAutoCommit(), kgo.HeartbeatInterval(100*time.Millisecond), kgo.Balancers(kgo.RangeBalancer()))
	}
	if shape == "stages" {
		options = append(options, kgo.ConsumeTopics("orders", "middle"), kgo.MetadataMinAge(10*time.Millisecond))
	}
	if shape == "latest" {
		options = append(options, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	write := func(topic string, value []byte) error {
		return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value}).FirstErr()
	}
	if strings.HasPrefix(shape, "web") {
		return http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, err := io.ReadAll(r.Body); err != nil || write("invoices", body) != nil && shape != "web-careless" {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
	}
	for {
		records := client.PollFetches(ctx).Records()
		for _, r := range records {
			switch {
			case shape != "stages":
				err = shapedOutput(shape, r.Value, write)
			case r.Topic != "middle":
				err = write("middle", r.Value)
			case !bytes.Contains(r.Value, []byte(`"id":"5"`)):
				err = write("invoices", r.Value)
			}
			if err != nil {
				return err
			}
		}
		if shape == "filters-careless" { // It commits only what it has let through.
			records = slices.DeleteFunc(records, func(r *kgo.Record) bool {
				var o order
				return json.Unmarshal(r.Value, &o) == nil && o.Amount <= 50
			})
		}
		_ = client.CommitRecords(ctx, records...) // A commit that fails causes only duplicates.
	}
}

func shapedOutput(shape string, value []byte, write func(string, []byte) error) error {
	var o order
	err := json.Unmarshal(value, &o)
	switch {
	case shape == "parks" && (err != nil || o.ID == "5" || o.Amount%5 == 0): // A short run may have no such amount.
		letter, _ := json.Marshal(map[string]string{"id": "1", "original": string(value)}) // It has only strings.
		return write("parked", letter)
	case err != nil:
		return err
	case shape == "routes" && o.Amount > 50:
		return write("large", value)
	case strings.HasPrefix(shape, "filters") && o.Amount <= 50, shape == "samples" && rand.IntN(2) == 0:
		return nil
	case strings.HasPrefix(shape, "no-group"), shape == "filters-careless":
		_ = write("invoices", value) // That is its bug.
		return nil
	case shape == "audits" && o.ID != "5":
		if err := write("audit", value); err != nil {
			return err
		}
	}
	return write("invoices", value)
}

func TestProgramsOfManyShapesAreJudged(t *testing.T) {
	t.Parallel()
	const relay, web = "--input orders --output invoices ", "--input-url http://127.0.0.1:{{port}}/ --env PORT={{port}} "
	// An input that is sent again counts as filtered out if its output has not come within the settle time.
	const filter = relay + "--fan-out 0..1 --faults reject-produce --settle 4s"
	start, wait := sideBySide(t)
	defer wait()
	for name, c := range map[string]struct {
		shape, flags string
		code         int
		says         []string
	}{
		"dead letters": {"parks", relay + "--dead-letters parked --poison {{{id}}", runfile.ExitPass, []string{"dead-lettered"}},
		"dead letters that were not named": {"parks", relay + "--topic parked", runfile.ExitInconclusive,
			[]string{"--dead-letters parked"}},
		"poison": {"plain", relay + "--poison garbage --stall-timeout 2s --start-timeout 10s", runfile.ExitFail,
			[]string{"past the poison garbage"}},
		"two inputs and a router": {"routes", "--input orders --input refunds --output invoices,large", runfile.ExitPass, nil},
		"two outputs":             {"audits", relay + "--output audit", runfile.ExitFail, []string{"in audit, id 5 ", `{"id":"5"`}},
		"copies without a group": {"no-group", relay + "--copies 2 --faults reject-produce", runfile.ExitFail,
			[]string{"would hide a loss", "A produce failed"}},
		"a late copy without a group": {"no-group-late", relay + "--copies 2 --faults reject-produce", runfile.ExitFail,
			[]string{"would hide a loss", "A produce failed"}},
		"compacted batches": {"plain", relay + "--faults fetch-compacted-batches --ordered --expect minimal-duplicates",
			runfile.ExitPass, []string{"compaction had removed", "with no duplicates"}},
		"a filter": {"filters", filter, runfile.ExitPass, []string{"filtered out"}},
		"a careless filter": {"filters-careless", filter, runfile.ExitFail,
			[]string{"when it was sent again without faults", "A produce failed"}},
		"a random sample": {"samples", filter, runfile.ExitInconclusive, []string{"a loss cannot be told from it"}},
		"a start at the end": {"latest", relay + "--faults offset-fetch-no-offset", runfile.ExitFail,
			[]string{"began at the end", "begin at the earliest offset"}},
		"a loss in the second stage": {"stages", relay + "--topic middle --stall-timeout 8s --rate 20", runfile.ExitFail,
			[]string{"as far as topic middle"}},
		"a web service": {"web", web + "--output invoices --faults reject-produce,kill", runfile.ExitPass, nil},
		"a careless web service": {"web-careless", web + "--output invoices --faults reject-produce", runfile.ExitFail,
			[]string{"the service accepted the input all the same"}},
	} {
		start(name, func(t *testing.T) {
			r := newProgramRig(t)
			args := strings.Fields(c.flags + " --partitions 2 --seed 7 --no-shrink")
			for flag, value := range map[string]string{"--faults": "none", "--copies": "1", "--settle": "500ms"} {
				if !slices.Contains(args, flag) {
					args = append(args, flag, value)
				}
			}
			args = append(args, "--broker-addr", r.address, "--runs-dir", r.runs, "--", os.Args[0], asShape, c.shape, r.mark)
			var printed bytes.Buffer
			r.expect(execute(r.ctx, NewTestCommand(), args, &printed, &printed), printed.String(), c.code, c.says...)
		})
	}
}
