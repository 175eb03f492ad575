package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	protocol "github.com/mark3labs/mcp-go/mcp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/setups/porttest"
)

// topicLines have every command that takes a topic, as TOPIC. None of them changes what another command prints.
var topicLines = []string{
	"admin topics describe TOPIC", "admin topics settings TOPIC", "admin topics create TOPIC", "admin topics standby TOPIC",
	"admin topics alter TOPIC --config retention.ms=1d --dry-run", "admin topics delete TOPIC --dry-run",
	"admin topics add-partitions TOPIC --partitions 2 --dry-run", "admin topics move TOPIC --dry-run",
	"admin topics delete-records TOPIC --before 1 --dry-run", "admin topics promote TOPIC --dry-run",
	"admin topics recover TOPIC --dry-run", "admin topics set-replication TOPIC 1 --dry-run",
	"admin topics create copy --follow TOPIC --dry-run", "admin verify --topic TOPIC",
	"admin groups reset-offsets g --topic TOPIC --to 1 --dry-run",
	"admin groups alter g --config errors.deadletterqueue.topic.name=TOPIC --dry-run",
	"admin acls deny dora read topic:TOPIC", "admin acls allow dora write topic:TOPIC", "admin acls list --resource topic:TOPIC",
	"admin access explain dora read topic:TOPIC", "admin acls remove deny dora read topic:TOPIC; admin acls deny dora read topic:KAFKA",
	"admin backup restore PLACE --topic TOPIC --as other --dry-run", "admin backup restore PLACE --topic KAFKA --as TOPIC2 --dry-run",
	"consume TOPIC -e", "consume TOPIC -e --broker-addr BROKER", "produce TOPIC",
}

// topicsElsewhere are the commands whose topics other tests give in both forms, or that pass them to a command in
// topicLines.
var topicsElsewhere = []string{
	"admin backup create", "admin backup schedule", "admin store restore", "admin capacity plan", "perf consume", "dev", "test", "prove",
}

// varying is what differs between two calls. Sizes, rates and offsets come with the brokers' periodic reports.
var varying = regexp.MustCompile(`"(topic_id|created_at|checked_at|expires_at|plan_id|took|seconds|` +
	`\w*bytes|\w*_per_second|\w*coefficient_of_variation|log_end_offset|log_start_offset|high_watermark)":\s*"?[^",}]*|[0-9.]+m?s\b`)

// Both names that `topics list` prints of a topic get the same answer from every command, tool and route.
func TestBothNamesOfATopicMeanTheSame(t *testing.T) {
	gateway := porttest.Addresses(t, 1)[0]
	c := newCrew(t, 1, "http-addr="+gateway)
	c.do("ister admin users create dora --no-password")
	c.do("ister admin topics create late.x") // It is older than its namespace, and stays in the default one.
	c.do("ister admin namespaces create late")
	c.do("ister admin namespaces create hr")
	for _, name := range []string{"orders.v1", "hr.pay", "/hr/a.b", "default.x"} {
		c.do("ister admin topics create " + name)
	}
	var listed struct {
		Topics []struct {
			Name  string
			Kafka string `json:"kafka_name"`
		}
	}
	if err := json.Unmarshal([]byte(c.do("ister admin topics list -o json")), &listed); err != nil || len(listed.Topics) < 5 {
		t.Fatalf("%v, %v", listed, err)
	}
	pipe(t, "", "admin topics describe /hr/pay", 0, "hr.pay")
	for _, topic := range listed.Topics {
		if !strings.HasPrefix(topic.Kafka, "__") {
			pipe(t, "in "+topic.Name+"\n", "produce "+topic.Kafka, 0, topic.Name)
		}
	}
	pipe(t, "", "consume hr.pay --group g -n 1", 0, "in /hr/pay")
	place := t.TempDir()
	c.do("ister admin backup create --rate 1GB " + place)
	a := newAgent(t, c.endpoints())
	for _, toolset := range []string{"topic-changes", "groups"} {
		a.call("toolsets_enable", map[string]any{"toolset": toolset})
	}
	asks := map[string]func(name, kafka string) string{
		"console": func(name, _ string) string {
			return fetch(t, "GET", c.brokers[0].admin+"/ui/records?partition=0&from=earliest&limit=1&topic="+url.QueryEscape(name), "")
		},
		"http": func(name, _ string) string {
			answer := fetch(t, "POST", gateway+"/v1/topics/"+url.PathEscape(name)+"/produce-batch", `{"records": [{"value": "v"}]}`)
			return regexp.MustCompile(`"offset":"?\d+`).ReplaceAllString(answer, "")
		},
	}
	for _, line := range topicLines {
		asks[line] = func(name, kafka string) (all string) {
			if kafka == "late.x" && strings.Contains(line, "TOPIC2") { // A new late.x2 is in the namespace.
				return ""
			}
			filled := strings.NewReplacer("TOPIC", name, "KAFKA", kafka, "PLACE", place, "BROKER", c.brokers[0].flags["broker-addr"])
			for one := range strings.SplitSeq(filled.Replace(line), "; ") {
				out, status := c.quiet("ister " + one + " -o json")
				all += fmt.Sprintln(status, out)
			}
			return all
		}
	}
	for tool, args := range a.topicTools() {
		asks[tool] = func(name, _ string) string {
			got := a.call(tool, args(name))
			return fmt.Sprint(got["code"], got["status"], got["topic"] != nil, got["positions"], got["records"])
		}
	}
	for _, topic := range listed.Topics {
		if strings.HasPrefix(topic.Kafka, "__") {
			continue
		}
		c.do("ister admin acls deny dora read topic:" + topic.Kafka)
		for what, ask := range asks {
			same := func(name string) string {
				return varying.ReplaceAllString(strings.ReplaceAll(ask(name, topic.Kafka), topic.Name, topic.Kafka), "")
			}
			if full, kafka := same(topic.Name), same(topic.Kafka); full != kafka || strings.Contains(full, "_NOT_FOUND") {
				t.Errorf("%s:\n%s: %s\n%s: %s", what, topic.Name, full, topic.Kafka, kafka)
			}
		}
	}
}

// topicTools finds the tools that take a topic by their schemas, and gives the arguments of each for a name.
func (a *agent) topicTools() map[string]func(name string) map[string]any {
	listed, err := a.client.ListTools(a.t.Context(), protocol.ListToolsRequest{})
	if err != nil {
		a.t.Fatal(err)
	}
	more := map[string]map[string]any{
		"topics_alter": {"config": map[string]string{"retention.ms": "1d"}}, "topics_add_partitions": {"partitions": 2},
		"topics_set_replication": {"replication_factor": 1}, "topics_delete_records": {"before_offset": 1},
		"records_read": {"from": "earliest", "limit": 1}, "records_write": {"values": []string{"v"}},
	}
	tools := map[string]func(string) map[string]any{"groups_reset_offsets": func(name string) map[string]any {
		return map[string]any{"group_id": "g", "to": "earliest", "topics": []string{name}}
	}}
	for _, tool := range listed.Tools {
		if strings.Contains(fmt.Sprint(tool.InputSchema.Properties["name"]), "/namespace/topic") {
			tools[tool.Name] = func(name string) map[string]any {
				args := map[string]any{"name": name}
				for key, value := range more[tool.Name] {
					args[key] = value
				}
				return args
			}
		}
	}
	if len(tools) < 10 {
		a.t.Fatalf("only %d tools take a topic", len(tools))
	}
	return tools
}

// call makes one call, and returns its result or its error.
func (a *agent) call(tool string, args map[string]any) (got map[string]any) {
	a.t.Helper()
	var request protocol.CallToolRequest
	request.Params.Name, request.Params.Arguments = tool, args
	answer, err := a.client.CallTool(a.t.Context(), request)
	if err == nil {
		err = json.Unmarshal([]byte(answer.Content[0].(protocol.TextContent).Text), &got)
	}
	if err != nil {
		a.t.Fatalf("%s: %v", tool, err)
	}
	return got
}

// fetch returns the body of an answer that has to be 200.
func fetch(t *testing.T, method, address, body string) string {
	t.Helper()
	request, _ := http.NewRequestWithContext(t.Context(), method, "http://"+address, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	text, _ := io.ReadAll(answer.Body)
	if answer.StatusCode != http.StatusOK {
		t.Errorf("%s: %s: %s", address, answer.Status, text)
	}
	return string(text)
}

// A new command that takes a topic has to be added to topicLines.
func TestEveryCommandWithATopicIsTried(t *testing.T) {
	var look func(*cobra.Command)
	look = func(c *cobra.Command) {
		path := strings.TrimPrefix(c.CommandPath(), "ister ")
		takes := strings.Contains(c.Use, "TOPIC") || strings.Contains(c.Use, "RESOURCE") ||
			strings.HasPrefix(path, "admin topics ") && strings.Contains(c.Use, "NAME")
		c.Flags().VisitAll(func(f *pflag.Flag) {
			takes = takes || slices.Contains([]string{"topic", "topics", "like", "follow", "resource"}, f.Name)
		})
		isTried := slices.ContainsFunc(topicLines, func(line string) bool { return strings.HasPrefix(line, path+" ") })
		isForKafka := strings.HasPrefix(path, "kafka ") // A topic of Apache Kafka has only one name.
		likesCluster := path == "scenario new"          // Its --like takes an address.
		if takes && !isTried && !isForKafka && !likesCluster && !slices.Contains(topicsElsewhere, path) {
			t.Errorf("%s takes a topic, and is not in topicLines", path)
		}
		for _, child := range c.Commands() {
			look(child)
		}
	}
	look(newCommand())
}

// A user is the same as dora and as User:dora, and a role as reader and as Role:reader.
func TestBothFormsOfAPrincipalMeanTheSame(t *testing.T) {
	newCrew(t, 1)
	t.Setenv(client.ContextFileVariable, filepath.Join(t.TempDir(), "contexts.yaml"))
	for _, form := range [][2]string{{"dora", "reader"}, {"User:dora", "Role:reader"}} {
		for _, step := range [][2]string{
			{"users create USER --role ROLE --password-file -", "Created user dora, with reader"},
			{"users alter USER --revoke ROLE", "dora has no role"}, {"users alter USER --grant ROLE", "dora has reader"},
			{"tokens create --user USER", "Valid for dora"},
			{"acls deny USER read topic:*", "deny User:dora read"}, {"acls list --user USER", "User:dora"},
			{"access explain USER read topic:t", "may not"}, {"acls remove deny USER read topic:*", "is gone"},
			{"quotas set --user USER --writes 1MB", "\ndora "}, {"quotas list", "\ndora "},
			{"quotas remove --user USER", ""}, {"quotas list", "no quotas"},
			{"login USER", "Logged in as dora"}, {"access status", "You are User:dora,"}, {"logout", "Logged out"},
			{"users delete USER", "Deleted user dora"},
		} {
			line := strings.NewReplacer("USER", form[0], "ROLE", form[1]).Replace(step[0])
			pipe(t, "not-a-real-password\n", "admin "+line, 0, step[1])
		}
	}
}

// However the cluster is named, the command after a login runs as its user. No other command gets that login.
func TestLoginCountsWhereItWasMade(t *testing.T) {
	address := startBroker(t)
	alias := strings.Replace(address, "127.0.0.1", "localhost", 1)
	pipe(t, "not-a-real-password\n", "admin users create anna --password-file - --admin-addr "+address, 0, "")
	for ways := range 8 {
		t.Setenv(client.ContextFileVariable, filepath.Join(t.TempDir(), "contexts.yaml"))
		t.Setenv(client.EndpointVariable, strings.Repeat(address, ways&1))
		flag := strings.Repeat(" --admin-addr "+address, ways>>1&1)
		if ways&4 != 0 || ways == 0 {
			pipe(t, "", "admin context add lab --admin-addr "+address, 0, "")
		}
		pipe(t, "not-a-real-password\n", "admin login anna"+flag, 0, "Logged in")
		pipe(t, "", "admin access status"+flag, 0, "You are User:anna")
		pipe(t, "", "admin access status --admin-addr "+alias, 0, "You are User:ANONYMOUS")
		if ways&3 == 0 {
			pipe(t, "", "admin access status --admin-addr "+address, 0, "You are User:ANONYMOUS")
		}
		pipe(t, "", "admin logout"+flag, 0, "Logged out")
		pipe(t, "", "admin access status"+flag, 0, "You are User:ANONYMOUS")
	}
	t.Setenv(client.EndpointVariable, "")
	t.Setenv(client.ContextFileVariable, filepath.Join(t.TempDir(), "contexts.yaml"))
	for _, at := range []string{address, alias, address} {
		pipe(t, "not-a-real-password\n", "admin login anna --admin-addr "+at, 0, "Logged in")
		if now, err := client.Resolve(client.Given{}); err != nil || !strings.HasSuffix(now.Endpoints[0], at) {
			t.Errorf("after a login at %s, commands go to %v: %v", at, now.Endpoints, err)
		}
	}
	if as, err := client.Resolve(client.Given{Endpoints: []string{address}, CertificateFile: "bob.pem"}); as.Token != "" {
		t.Errorf("a stored login counts in place of a certificate that was given: %v", err)
	}
}

// A time that is printed is that moment wherever a place in a log is given. As a number it is refused.
func TestTimesMeanTheSameEverywhere(t *testing.T) {
	c := newCrew(t, 1)
	c.do("ister admin topics create t")
	c.do("ister admin users create dora --no-password")
	pipe(t, "a\nb\n", "produce t", 0, "")
	pipe(t, "", "consume t --group g -n 1", 0, "a")
	a := newAgent(t, c.endpoints())
	a.call("toolsets_enable", map[string]any{"toolset": "groups"})
	printed := regexp.MustCompile(`\d{4}-\d\d-\d\d\S*`).FindString(c.do("ister admin users list"))
	for _, at := range []string{printed, "1h", "0"} {
		pipe(t, "", "consume t -e --from "+at, 0, "a\nb\n")
		pipe(t, "", "admin groups reset-offsets g --topic t --dry-run -o json --to "+at, 0, `"to": "0"`)
		pipe(t, "", "admin topics delete-records t --dry-run -o json --before "+at, 0, `"log_start_after": "0"`)
		if got := a.call("records_read", map[string]any{"name": "t", "from": at}); !strings.HasPrefix(fmt.Sprint(got["summary"]), "2 records") {
			t.Errorf("records_read from %s: %v", at, got)
		}
	}
	hourAgo := time.Now().Add(-time.Hour)
	for _, number := range []any{hourAgo.Unix(), hourAgo.UnixMilli(), hourAgo.UnixNano(), hourAgo.Format("20060102")} {
		at := fmt.Sprint(number)
		pipe(t, "", "consume t -e --from "+at, 2, "for the time, write 20")
		pipe(t, "", "admin groups reset-offsets g --topic t --to "+at, 2, "for the time, write 20")
		if out, status := c.quiet("ister admin topics delete-records t --before " + at); status == 0 {
			t.Errorf("delete-records --before %s: %s", at, out)
		}
		for tool, args := range map[string]map[string]any{
			"records_read":         {"name": "t", "from": at},
			"groups_reset_offsets": {"group_id": "g", "topics": []string{"t"}, "to": "offset", "value": at},
		} {
			if got := a.call(tool, args); !strings.Contains(fmt.Sprint(got["message"]), "for the time, write 20") {
				t.Errorf("%s at %s: %v", tool, at, got)
			}
		}
	}
	pipe(t, "", "consume t -e", 0, "a\nb\n")
}
