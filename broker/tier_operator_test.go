package broker

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/health"
)

// endpoints are the admin addresses of the nodes that run.
func (c tierCluster) endpoints() (addresses []string) {
	for _, n := range c.nodes {
		if n.broker != nil {
			addresses = append(addresses, n.config.AdminAddr)
		}
	}
	return addresses
}

// run types `ister admin` with arguments, and returns what it prints.
func (c tierCluster) run(args ...string) (printed string, exit int) {
	var out bytes.Buffer
	args = append(args, "--admin-addr", strings.Join(c.endpoints(), ","))
	exit = cli.Execute(c.context(), cli.NewCommand(), args, &out, &out)
	return out.String(), exit
}

// mustRun is mustChange for a command: it repeats one whose outcome is unknown.
func (c tierCluster) mustRun(args ...string) string {
	c.t.Helper()
	var printed string
	exit, mayBeDone := 0, false
	eventually(c.t, "the outcome of a command is known", func() bool {
		printed, exit = c.run(args...)
		isUnknown := exit != 0 && strings.Contains(printed, client.ReasonOutcomeUnknown)
		mayBeDone = mayBeDone || isUnknown
		return !isUnknown
	})
	wasCreated := mayBeDone && strings.Contains(printed, "TOPIC_EXISTS")
	if exit != 0 && !wasCreated {
		c.t.Fatalf("%v ends with %d: %s", args, exit, printed)
	}
	return printed
}

// storeFindings are what health says of the store. False: it could not ask every broker.
func (c tierCluster) storeFindings() ([]health.Finding, bool) {
	facts, err := health.Gather(c.context(), client.Options{Endpoints: c.endpoints()})
	if err != nil {
		return nil, false
	}
	findings := health.Judge(facts).Findings
	isKnown := !slices.ContainsFunc(findings, func(f health.Finding) bool { return f.Code == "NOT_READ" })
	isOther := func(f health.Finding) bool { return !strings.HasPrefix(f.Code, "STORE_") }
	return slices.DeleteFunc(findings, isOther), isKnown
}

func (c tierCluster) awaitFinding(code string) {
	c.t.Helper()
	eventually(c.t, "health says "+code, func() bool {
		findings, _ := c.storeFindings()
		return slices.ContainsFunc(findings, func(f health.Finding) bool { return f.Code == code })
	})
}

var advisedCommand = regexp.MustCompile("`ister admin ([^`]*)`")

// followAdvice runs the commands that health advises, until it has nothing to say of the store.
func (c tierCluster) followAdvice() {
	c.t.Helper()
	eventually(c.t, "the advice of health ends in green", func() bool {
		findings, isKnown := c.storeFindings()
		for _, f := range findings {
			if command := advisedCommand.FindStringSubmatch(f.Remedy); command != nil {
				printed, _ := c.run(strings.Fields(command[1])...)
				c.t.Logf("%s: %s\n%s: %s", f.Code, f.Message, command[1], printed)
				return false
			}
		}
		return isKnown && len(findings) == 0
	})
}

// restart stops all nodes, does something, and starts them.
func (c tierCluster) restart(meanwhile func()) {
	c.t.Helper()
	for _, n := range c.nodes {
		n.kill()
	}
	meanwhile()
	for _, n := range c.nodes {
		n.start(c.t)
	}
	for _, n := range c.nodes {
		n.ready(c.t)
	}
}

// snapshot copies the data directory of a single node, and returns what brings it back.
func (c tierCluster) snapshot() (restore func()) {
	dir, copied := c.nodes[0].config.DataDir, c.t.TempDir()
	c.restart(func() { c.mustNot(os.CopyFS(copied, os.DirFS(dir))) })
	return func() {
		c.restart(func() {
			c.mustNot(errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(copied)),
				os.WriteFile(filepath.Join(dir, "restored"), nil, 0o600)))
		})
	}
}

// awaitDescribed waits until the store describes exactly the topics with these Kafka names, as the metadata has them.
func (c tierCluster) awaitDescribed(names ...string) {
	c.t.Helper()
	eventually(c.t, "the catalog is up to date", func() bool {
		im := c.image()
		files, _ := filepath.Glob(filepath.Join(c.store.dir, "catalog", "*", "*"))
		return len(files) == len(names) && !slices.ContainsFunc(names, func(name string) bool {
			want, _ := json.Marshal(im.Describe(im.TopicByKafkaName(name)))
			return !slices.ContainsFunc(files, func(file string) bool {
				data, _ := os.ReadFile(file)
				return bytes.Contains(data, want)
			})
		})
	})
}
