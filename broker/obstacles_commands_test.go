package broker

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// errand is a command that reads, copies, moves or checks, with what has to hold if it ends with 0.
type errand struct {
	command string
	args    func(*course) []string
	// moves says that it changes where partitions are. Such commands run one after the other, after all others.
	moves bool
	// confirm is called at once, and confirmLater when the obstacle is gone.
	confirm, confirmLater func(*course, typed) error
}

// courseNames are those of groups, and of open transactions. Different brokers coordinate them.
var courseNames = []string{"billing", "shipping", "audit", "search", "mail", "ledger"}

var errands = []errand{
	{command: "consume", args: fixed("orders --until-end --raw --format %p/%o/%k;"), confirm: printsAllRecords},
	{command: "admin backup create", args: newBackup, confirmLater: backupHasAllRecords},
	{command: "admin backup list", args: theBackup(""), confirm: shows("Z")},
	{command: "admin backup verify", args: theBackup(""), confirmLater: backupHasWhatItHad},
	{command: "admin backup restore", args: theBackup("--topic orders --as restored"), confirmLater: isRestored},
	{command: "admin store list", args: fixed(""), confirm: shows("orders")},
	{command: "admin topics promote", args: newStandby, confirmLater: standbyHasAllRecords},
	{command: "admin topics list", args: fixed(""), confirm: shows("orders", "moved", "widened")},
	{command: "admin topics describe", args: fixed("orders -o json"), confirm: describesAllPartitions},
	{command: "admin groups list", args: fixed(""), confirm: shows(courseNames...)},
	{command: "admin groups describe", args: fixed("billing"), confirm: hasRowForEachPartition},
	{command: "admin groups lag", args: fixed(""), confirm: shows(courseNames...)},
	{command: "admin transactions list", args: fixed(""), confirm: shows(courseNames...)},
	{command: "admin schemas list", args: fixed(""), confirm: shows("teas-value")},
	{command: "admin schemas export", args: fixed(""), confirm: shows("teas-value", "f1")},
	{command: "admin schemas import", args: newExport, confirmLater: isImported},
	{command: "admin verify", args: fixed("--topic widened"), confirm: everyBrokerAnswers},
	{command: "admin cluster health", args: fixed("--fail-on error"), confirm: everyBrokerAnswers},
	{command: "admin topics move", args: moveToOther, moves: true, confirm: isLedByOther},
	{command: "admin topics set-replication", args: fixed("widened 3 --wait"), moves: true, confirm: hasThreeCopies},
	{command: "admin brokers rebalance", args: fixed("--wait -o json"), moves: true, confirm: planIsCarriedOut},
	{command: "admin brokers unload", args: ofVictim, moves: true, confirm: victimIsEmpty},
}

// otherCommands are not tried before obstacles. A name also stands for the commands below it.
var otherCommands = map[string][]string{
	"it makes one change to the metadata, or shows what one broker has of it": {
		"access", "acls", "audit", "config", "namespaces", "quotas", "roles", "tokens", "users", "log-level",
		"brokers activate", "brokers cordon", "brokers uncordon", "brokers leader-broker", "brokers list",
		"cluster balancing", "cluster join-tokens", "cluster members", "cluster moves", "cluster operations",
		"cluster preflight", "cluster status", "cluster tls", "cluster upgrade", "store purge", "store replace",
		"topics add-partitions", "topics alter", "topics create", "topics delete", "topics settings",
	},
	"it is about one object, which one coordinator or leader answers for": {
		"groups alter", "groups delete", "groups reset-offsets", "schemas check", "schemas config", "schemas delete",
		"schemas get", "schemas mode", "schemas register", "transactions abort", "transactions describe",
		"topics delete-records", "topics recover",
	},
	"it changes who is a member, and moves partitions as unload and rebalance do": {
		"brokers add", "brokers remove", "brokers replace", "cluster add-node", "cluster decommission",
		"cluster demote-node", "cluster onboarding", "cluster promote-node", "cluster recover", "cluster remove-node",
		"cluster scale-in", "cluster transfer-leadership", "cluster voters",
	},
	"it shows measurements":    {"brokers balance", "brokers profile", "capacity", "topics standby", "top"},
	"it needs a lost cluster":  {"store restore"},
	"it needs no cluster":      {"context", "login", "logout"},
	"it repeats backup create": {"backup schedule"},
	"it only writes":           {"produce"},
}

func TestEveryCommandMeetsObstaclesOrIsOfAnotherKind(t *testing.T) {
	unused := map[string]bool{}
	for _, e := range errands {
		unused[strings.TrimPrefix(e.command, "admin ")] = true
	}
	for _, names := range otherCommands {
		for _, name := range names {
			unused[name] = true
		}
	}
	var visit func(*cobra.Command)
	visit = func(command *cobra.Command) {
		name := strings.TrimPrefix(strings.TrimPrefix(command.CommandPath(), "ister "), "admin ")
		if unused[name] {
			delete(unused, name)
			return
		}
		if !command.HasSubCommands() && !command.Hidden {
			t.Errorf("%s is neither among errands nor among otherCommands", name)
		}
		for _, below := range command.Commands() {
			visit(below)
		}
	}
	visit(commandTree())
	if len(unused) > 0 {
		t.Errorf("there are no such commands: %v", unused)
	}
}

func fixed(line string) func(*course) []string {
	return func(*course) []string { return strings.Fields(line) }
}

func newBackup(c *course) []string { return []string{"--topic", "orders", c.t.TempDir()} }

func theBackup(line string) func(*course) []string {
	return func(c *course) []string { return append(strings.Fields(line), c.backups) }
}

// newStandby makes a standby, which has to copy past the obstacle.
func newStandby(c *course) []string {
	request := &adminv1.FollowTopicRequest{Name: "/default/standby", Source: &adminv1.Source{Topic: "orders"}}
	if _, err := c.admin.Topics.FollowTopic(c.context(), request); err != nil {
		c.t.Logf("there is no standby to promote: %v", err)
	}
	return []string{"standby", "--force"}
}

func newExport(c *course) []string {
	version := numbered(2)
	version.Subject, version.Version, version.ID = "imported-value", 1, 900
	data, err := json.Marshal(client.SchemaExport{Versions: []client.Schema{version}})
	c.mustNot(err)
	file := filepath.Join(c.t.TempDir(), "schemas.json")
	c.mustNot(os.WriteFile(file, data, 0o600))
	return []string{file}
}

func (c *course) other() int32 { return c.nodes[(slices.Index(c.nodes, c.victim)+1)%courseNodes].id() }

func moveToOther(c *course) []string {
	return []string{"moved", "--replicas", "--wait", "--to", fmt.Sprint(c.other())}
}

func ofVictim(c *course) []string { return []string{fmt.Sprint(c.victim.id()), "--wait"} }

func shows(words ...string) func(*course, typed) error {
	return func(_ *course, got typed) error {
		for _, word := range words {
			if !strings.Contains(got.stdout, word) {
				return fmt.Errorf("it does not show %s", word)
			}
		}
		return nil
	}
}

func placeOf(r *kgo.Record) string { return fmt.Sprintf("%d/%d/%s;", r.Partition, r.Offset, r.Key) }

// committed is the records of orders that were acknowledged outside an open transaction.
func (c *course) committed() []string { return placesOf(c.orders.want) }

func placesOf(records []*kgo.Record) (places []string) {
	for _, r := range records {
		places = append(places, placeOf(r))
	}
	return places
}

func haveAll(got, want []string) error {
	lacking := slices.DeleteFunc(slices.Clone(want), func(place string) bool { return slices.Contains(got, place) })
	if len(lacking) > 0 {
		return fmt.Errorf("%d of %d records are missing, such as %s", len(lacking), len(want), lacking[0])
	}
	return nil
}

// holds reads a topic with a Kafka consumer, up to a record that it writes behind all others.
func (c *course) holds(topic string, want []string) error {
	c.awaitThawed()
	c.awaitTopics(topic)
	writer := c.eagerClient(kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for partition := range int32(courseNodes) {
		last := &kgo.Record{Partition: partition, Key: []byte("last")}
		if err := writer.ProduceSync(c.context(), last).FirstErr(); err != nil {
			return fmt.Errorf("%s takes no record: %w", topic, err)
		}
	}
	var got []string
	reader := c.eagerClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for ctx, open := c.context(), courseNodes; open > 0; c.mustNot(ctx.Err()) {
		for r := range reader.PollFetches(ctx).RecordsAll() {
			if got = append(got, placeOf(r)); string(r.Key) == "last" {
				open--
			}
		}
	}
	return haveAll(got, want)
}

func printsAllRecords(c *course, got typed) error {
	return haveAll(strings.SplitAfter(got.stdout, ";"), c.committed())
}

// restoresTo restores the backup that a command has named last.
func (c *course) restoresTo(got typed, name string, want []string) error {
	c.awaitThawed()
	location := got.args[len(got.args)-1]
	if printed, exit := c.run("backup", "restore", location, "--topic", "orders", "--as", name); exit != 0 {
		return fmt.Errorf("its restore ends with %d: %s", exit, printed)
	}
	return c.holds(name, want)
}

func backupHasAllRecords(c *course, got typed) error { return c.restoresTo(got, "made", c.committed()) }

func backupHasWhatItHad(c *course, got typed) error { return c.restoresTo(got, "verified", c.backedUp) }

func isRestored(c *course, _ typed) error { return c.holds("restored", c.backedUp) }

func standbyHasAllRecords(c *course, _ typed) error { return c.holds("standby", c.committed()) }

func describesAllPartitions(_ *course, got typed) error {
	var topic adminv1.Topic
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(got.stdout), &topic); err != nil {
		return err
	}
	if count := len(topic.GetPartitions()); count != courseNodes {
		return fmt.Errorf("it shows %d partitions of %d", count, courseNodes)
	}
	return nil
}

func hasRowForEachPartition(_ *course, got typed) error {
	if rows := strings.Count(got.stdout, "/default/orders "); rows < courseNodes {
		return fmt.Errorf("it shows %d offsets of %d", rows, courseNodes)
	}
	return nil
}

func isImported(c *course, _ typed) error {
	c.awaitThawed()
	return shows("imported-value")(c, typed{stdout: c.mustRun("schemas", "list")})
}

// everyBrokerAnswers holds wherever a check has seen the whole cluster.
func everyBrokerAnswers(c *course, _ typed) error {
	if c.isFrozen {
		return fmt.Errorf("broker %d has not answered", c.victim.id())
	}
	return nil
}

// eachPartition asks the controller about a topic, or about all topics.
func (c *course) eachPartition(topic string, isRight func(topic string, p *adminv1.Partition) bool) error {
	names := []string{topic}
	if topic == "" {
		names = []string{"orders", "moved", "widened"}
	}
	for _, name := range names {
		described, err := c.admin.Topics.DescribeTopic(c.context(), &adminv1.DescribeTopicRequest{Name: name})
		if err != nil {
			return err
		}
		for _, p := range described.GetTopic().GetPartitions() {
			if !isRight(described.GetTopic().GetName(), p) {
				return fmt.Errorf("%s has the partition %v", name, p)
			}
		}
	}
	return nil
}

func isLedByOther(c *course, _ typed) error {
	return c.eachPartition("moved", func(_ string, p *adminv1.Partition) bool {
		isPreferred := p.GetReplicas()[0] == c.other() && !slices.Contains(p.GetAdding(), c.other())
		return p.GetLeader() == c.other() || isPreferred
	})
}

func hasThreeCopies(c *course, _ typed) error {
	return c.eachPartition("widened", func(_ string, p *adminv1.Partition) bool {
		return len(p.GetReplicas()) == 3 && len(p.GetAdding()) == 0
	})
}

func planIsCarriedOut(c *course, got typed) error {
	var answer adminv1.RebalanceResponse
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(got.stdout), &answer); err != nil {
		return err
	}
	return c.eachPartition("", func(topic string, p *adminv1.Partition) bool {
		return !slices.ContainsFunc(answer.GetPlan().GetMoves(), func(m *adminv1.Move) bool {
			isOwn := m.GetTopic() == topic && m.GetPartition() == p.GetIndex()
			return isOwn && (len(p.GetAdding()) > 0 || p.GetOperationId() == answer.GetOperation().GetOperationId())
		})
	})
}

func victimIsEmpty(c *course, _ typed) error {
	return c.eachPartition("", func(_ string, p *adminv1.Partition) bool {
		return !slices.Contains(p.GetReplicas(), c.victim.id())
	})
}
