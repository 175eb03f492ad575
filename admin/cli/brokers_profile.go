package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/atomicfile"
)

var (
	profileKinds = []string{"cpu", "trace", "heap", "allocs", "goroutine", "mutex", "block"}
	// profileSeconds has the kinds that are recorded for a time, with its default.
	profileSeconds = map[string]int{"cpu": 30, "trace": 1, "mutex": 30, "block": 30}
)

// profileSecondsMax is the broker's bound.
const profileSecondsMax = 300

func (a *app) profileCommand() *cobra.Command {
	var id int32
	var seconds int
	var file string
	c := &cobra.Command{
		Use: "profile [ID] [KIND]", Short: "Save a Go profile or an execution trace of a running broker",
		Long: `Save a Go profile or an execution trace of a running broker.

KIND is cpu (the default), trace, mutex or block, which are recorded for --seconds, or heap,
allocs or goroutine, which are snapshots. Once authorization is on, only admins may.`,
		Example: `  ister admin brokers profile 2 --seconds 10
  ister admin brokers profile heap --file before.pprof`,
		Args: cobra.MaximumNArgs(1), ValidArgs: profileKinds,
		RunE: a.runFor(profileSecondsMax*time.Second+defaultTimeout, func(c *call) error {
			kind := "cpu"
			if len(c.args) == 1 {
				if err := (choiceValue{&kind, profileKinds}).Set(c.args[0]); err != nil {
					return c.misuse(fmt.Sprintf("KIND %q: %v", c.args[0], err), "correct it")
				}
			}
			switch given := c.command.Flags().Changed("seconds"); {
			case given && profileSeconds[kind] == 0:
				return c.misuse("--seconds: the "+kind+" profile is a snapshot, and takes no time", "leave it out")
			case given && (seconds < 1 || seconds > profileSecondsMax):
				return c.wrong("--seconds", fmt.Sprint(seconds), fmt.Sprintf("1 to %d", profileSecondsMax))
			}
			return c.saveProfile(id, kind, cmp.Or(seconds, profileSeconds[kind]), file)
		}),
	}
	c.Flags().Var(idValue{&id}, "broker-id", "the broker (default: the one at the first admin address)")
	_ = c.RegisterFlagCompletionFunc("broker-id", a.complete(nodeIDs))
	c.Flags().IntVar(&seconds, "seconds", 0, "how long to record (default 30; 1 for a trace)")
	c.Flags().StringVar(&file, "file", "", "where to save it (default: a name with the broker, the kind and the time)")
	return c
}

func (c *call) saveProfile(id int32, kind string, seconds int, file string) error {
	broker := c.Client
	if id != 0 {
		var err error
		if broker, err = c.brokerClient(id); err != nil {
			return err
		}
		defer broker.Close()
	}
	asking, cancel := context.WithTimeout(c.context, askBrokerTimeout)
	defer cancel()
	info, err := broker.NodeInfo(asking)
	if err != nil {
		return err
	}
	path, tool := "/debug/pprof/"+strings.Replace(kind, "cpu", "profile", 1), "pprof"
	if kind == "trace" {
		tool = "trace"
	}
	if seconds != 0 {
		path += fmt.Sprintf("?seconds=%d", seconds)
	}
	file = cmp.Or(file, fmt.Sprintf("broker-%d-%s-%s.%s", info.Node, kind, time.Now().Format("20060102-150405"), tool))
	if old, err := os.Stat(file); err == nil && !old.Mode().IsRegular() {
		return c.wrong("--file", file, "the name of a regular file")
	}
	var size int64
	opened := false
	err = atomicfile.Fill(file, 0o600, func(f *os.File) (err error) {
		opened = true
		if seconds != 0 && c.output == formatTable {
			_, _ = fmt.Fprintf(c.stderr, "recording broker %d for %d s\n", info.Node, seconds)
		}
		size, err = download(c.context, broker, path, f)
		return err
	})
	if err != nil && !opened {
		return c.misuse(fmt.Sprintf("cannot write %s: %v", file, err), "give another --file")
	} else if err != nil {
		return err
	}
	saved := map[string]any{"broker_id": info.Node, "kind": kind, "file": file, "bytes": size}
	return c.printPlain(saved, func(w io.Writer) {
		_, _ = fmt.Fprintf(w, "Saved %s. Read it with `go tool %s`.\n", file, tool)
	})
}

// brokerClient is a client of one broker. The caller closes it.
func (c *call) brokerClient(id int32) (*client.Client, error) {
	listed, err := c.Brokers.ListBrokers(c.context, &adminv1.ListBrokersRequest{})
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(listed.GetBrokers(), func(b *adminv1.Broker) bool { return b.GetBrokerId() == id })
	if at < 0 {
		return nil, c.misuse(fmt.Sprintf("there is no broker %d", id), "see `ister admin brokers list`")
	}
	return c.At(listed.GetBrokers()[at].GetEndpoints().GetAdmin())
}

func download(ctx context.Context, broker *client.Client, path string, w io.Writer) (int64, error) {
	response, err := broker.Get(ctx, path)
	if err != nil {
		return 0, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return 0, profileRefusal(response)
	}
	size, err := io.Copy(w, response.Body)
	if err != nil {
		return 0, fmt.Errorf("the profile was cut short, and is not saved: %w", err)
	}
	return size, nil
}

// profileRefusal reads the handler's two lines of text, or the JSON of the guards before it.
func profileRefusal(response *http.Response) *client.Refusal {
	body, _ := io.ReadAll(io.LimitReader(response.Body, 4<<10)) // The status says enough if this fails.
	r := &client.Refusal{Kind: adminv1.Refusal_UNAVAILABLE, Reason: "UNREACHABLE"}
	r.Message, r.Advice, _ = strings.Cut(strings.TrimSpace(string(body)), "\n")
	var guard struct{ Message string }
	if json.Unmarshal(body, &guard) == nil {
		r.Message, r.Advice = guard.Message, ""
	}
	switch response.StatusCode {
	case http.StatusUnauthorized:
		r.Kind, r.Reason = adminv1.Refusal_UNAUTHENTICATED, "LOGIN_REQUIRED"
	case http.StatusForbidden:
		r.Kind, r.Reason = adminv1.Refusal_DENIED, "NOT_AUTHORIZED"
	case http.StatusBadRequest:
		r.Kind, r.Reason = adminv1.Refusal_INVALID, "INVALID_ARGUMENT"
	case http.StatusNotFound:
		r.Kind, r.Reason = adminv1.Refusal_NOT_FOUND, "NOT_ADMIN_API"
		r.Message, r.Advice = "this broker's version serves no profiles", "upgrade it"
	}
	r.Reason = cmp.Or(response.Header.Get("Ister-Reason"), r.Reason)
	return r
}
