package broker

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// rightsRig is a broker with authorization, with secrets in it. The admin anna changes the ACLs of the user ben.
type rightsRig struct {
	*testCluster
	anna, ben string // tokens
	asAnna    *kgo.Broker
	asBen     *kgo.Broker
	requests  map[string]kmsg.Request
	rules     []*adminv1.Rule // of ben
}

const rigPassword = "not-a-real-password"

func newRightsRig(t *testing.T) *rightsRig {
	ports := map[string]string{"http-addr": "127.0.0.1:0", "mqtt-addr": "0", "mqtt-rules": "#=payroll"}
	c := (&testCluster{t: t}).form(1, ports)
	r := &rightsRig{testCluster: c}
	r.must("", "AlterBrokerConfig", `{"config":{"leader.replication.throttled.rate":"54321098"}}`)
	c.createTopic("orders", "a")
	c.createTopic("payroll", "a", "b")
	c.createTopic("source")
	r.must("", "FollowTopic", `{"name":"copy","source":{"topic":"source"}}`)
	r.must("", "AlterTopic", `{"name":"payroll","config":{"retention.ms":"987654321"}}`)
	c.setPosition("billing", "orders", 0, "")
	c.setPosition("billing", "payroll", 1, "note-of-the-offset")
	r.must("", "AlterGroup", `{"group_id":"billing","config":{"consumer.session.timeout.ms":"777111"}}`)
	c.register("payroll-value", numbered(1))
	producer := c.client(kgo.TransactionalID("transfers"), kgo.TransactionTimeout(10*time.Minute))
	c.mustNot(producer.BeginTransaction())
	c.mustNot(producer.ProduceSync(c.context(), &kgo.Record{Topic: "payroll"}).FirstErr())
	_, err := c.kadm().AlterClientQuotas(c.context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("quota-of-*")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: access.ProducerByteRate, Value: 1e6}},
	}})
	c.mustNot(err)
	r.must("", "ChangeRules", `{"add":[{"principal":"acl-of-somebody","action":"read","resource":"topic:x"}]}`)
	r.anna, r.asAnna = r.addUser("anna", `"admin"`)
	r.ben, r.asBen = r.addUser("ben", ``)
	r.must(r.anna, "SwitchAccess", `{"enabled":true}`)
	r.requests = kafkaRequests(c.nodes[0].broker.Image().TopicByKafkaName("payroll").ID)
	return r
}

func (r *rightsRig) addUser(name, roles string) (token string, kafka *kgo.Broker) {
	r.must("", "CreateUser", fmt.Sprintf(`{"name":%q,"password":%q,"roles":[%s]}`, name, rigPassword, roles))
	made, err := r.admin.Access.CreateToken(r.context(), &adminv1.CreateTokenRequest{User: name})
	r.mustNot(err)
	login := scram.Auth{User: name, Pass: rigPassword}.AsSha256Mechanism()
	return made.GetToken(), r.client(kgo.SASL(login)).SeedBrokers()[0]
}

// call asks by a route. It returns the status as in HTTP.
func (r *rightsRig) call(token, route, body string) (status int, answer string) {
	r.t.Helper()
	node := r.nodes[0]
	method, url := http.MethodPost, "http://"+node.config.AdminAddr
	switch {
	case route == "MQTT":
		return r.publish(token, body), ""
	case strings.HasPrefix(route, "/v1/"):
		filled := strings.NewReplacer("{topic}", "payroll", "{group}", "workers", "/receive", "/receive?topic=payroll")
		url = "http://" + node.broker.Gateways().HTTP + filled.Replace(route)
	case strings.HasPrefix(route, "/"):
		method, url = http.MethodGet, url+route
	default:
		url += "/ister.admin.v1." + adminMethods()[route]
	}
	request, err := http.NewRequestWithContext(r.context(), method, url, strings.NewReader(body))
	r.mustNot(err)
	request.Header.Set("Content-Type", "application/json")
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := http.DefaultClient.Do(request)
	r.mustNot(err)
	text, err := io.ReadAll(response.Body)
	r.mustNot(err)
	r.mustNot(response.Body.Close())
	return response.StatusCode, strings.ReplaceAll(string(text), `": `, `":`)
}

func (r *rightsRig) publish(token, payload string) (status int) {
	d := dialMQTT(r.t, r.nodes[0].broker, nil).connect(packets.Connect{Username: "ben", Password: []byte(token)}, 0)
	d.send(publish(1, "x", payload))
	acknowledged, isAcknowledged := d.next().(*packets.Puback)
	r.mustNot(d.conn.Close())
	if isAcknowledged && acknowledged.ReasonCode == 0 {
		return http.StatusOK
	}
	return http.StatusForbidden
}

func (r *rightsRig) must(token, route, body string) string {
	r.t.Helper()
	status, answer := r.call(token, route, body)
	if status != http.StatusOK {
		r.t.Fatalf("%s: %d %s", route, status, answer)
	}
	return answer
}

var authorizationFailed = regexp.MustCompile(fmt.Sprintf(`"ErrorCode":(%d|%d|%d|%d)\b`,
	kerr.TopicAuthorizationFailed.Code, kerr.GroupAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code,
	kerr.TransactionalIDAuthorizationFailed.Code))

// kafkaAllows reports whether ben's request meets no authorization error.
func (r *rightsRig) kafkaAllows(name string) bool {
	r.t.Helper()
	response, err := r.asBen.Request(r.context(), r.requests[name])
	if err != nil {
		r.t.Fatalf("%s: %v", name, err)
	}
	text, err := json.Marshal(response)
	r.mustNot(err)
	return !authorizationFailed.Match(text)
}

// give replaces the ACLs of ben. Each is written as "allow read topic:orders".
func (r *rightsRig) give(acls []string) {
	change := &adminv1.ChangeRulesRequest{Remove: r.rules}
	for _, acl := range acls {
		words := strings.Fields(acl)
		change.Add = append(change.Add,
			&adminv1.Rule{Effect: words[0], Principal: "User:ben", Action: words[1], Resource: words[2]})
	}
	body, err := json.Marshal(change)
	r.mustNot(err)
	r.must(r.anna, "ChangeRules", string(body))
	r.rules = change.GetAdd()
}

var allRights = []string{"allow all topic:*", "allow all group:*", "allow all transactional-id:*", "allow all cluster"}

// aclSets are: no right; all; all but one, for each; one alone, for each kind of resource; and drawn mixtures.
func aclSets() [][]string {
	var rights []string
	for _, of := range []struct{ resources, actions string }{
		{"topic:payroll", "all read write delete alter describe describe-configs alter-configs"},
		{"topic:fresh", "create delete"},
		{"topic:source", "describe"},
		{"group:billing", "all read describe describe-configs alter-configs"},
		{"group:workers group:nobody", "all"},
		{"transactional-id:transfers", "write describe"},
		{"cluster", "create alter describe describe-configs alter-configs"},
		{"cluster.node cluster.placement cluster.access", "alter describe"},
	} {
		for resource := range strings.FieldsSeq(of.resources) {
			for action := range strings.FieldsSeq(of.actions) {
				rights = append(rights, action+" "+resource)
			}
		}
	}
	sets := [][]string{nil, allRights}
	for i := range allRights {
		sets = append(sets, allRights[i:i+1], slices.Delete(slices.Clone(allRights), i, i+1))
	}
	for _, right := range rights {
		sets = append(sets, append(slices.Clone(allRights), "deny "+right))
	}
	dice := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		var set []string
		for _, right := range append(rights, "describe topic:*", "read topic:pay*", "read group:*") {
			if n := dice.IntN(24); n < 7 {
				set = append(set, "allow "+right)
			} else if n == 7 {
				set = append(set, "deny "+right)
			}
		}
		sets = append(sets, set)
	}
	return sets
}

// everyCall is the twins, and the reads as pairs without a Kafka request.
func everyCall() []pair {
	calls := slices.Clone(twins)
	for _, route := range slices.Sorted(maps.Keys(reads)) {
		calls = append(calls, paired(route, reads[route]))
	}
	return calls
}

// isIn reports whether an answer tells the secret to a caller who has not named it.
func (s secret) isIn(p pair, answer string) bool {
	isNamed := strings.Contains(p.body, s.shown) || strings.HasPrefix(p.route, "/v1/")
	return !isNamed && (s.routes == nil || slices.Contains(s.routes, p.route)) && strings.Contains(answer, s.shown)
}

// TestNoPortGivesMoreThanKafka asks for everything by Kafka's API and by the other ports, under many sets of ACLs.
// What Kafka's API refuses or hides, the others must refuse or hide too.
func TestNoPortGivesMoreThanKafka(t *testing.T) {
	t.Parallel()
	r := newRightsRig(t)
	wasRefused, wasShown, wasReported := map[string]bool{}, map[int]bool{}, map[string]bool{}
	fail := func(acls []string, format string, arguments ...any) {
		if what := fmt.Sprintf(format, arguments...); !wasReported[what] {
			wasReported[what] = true
			t.Errorf("%s, with the ACLs %q", what, acls)
		}
	}
	for _, acls := range aclSets() {
		r.give(acls)
		refused := map[string]bool{}
		for name := range r.requests {
			refused[name] = !r.kafkaAllows(name)
			wasRefused[name] = wasRefused[name] || refused[name]
		}
		isAllowed := func(names []string) bool {
			return !slices.ContainsFunc(names, func(name string) bool { return refused[name] })
		}
		for _, p := range everyCall() {
			status, answer := r.call(r.ben, p.route, p.body)
			switch isRefused := status == http.StatusForbidden; {
			case !isRefused && !isAllowed(p.kafka):
				fail(acls, "%s %s gives %d, where Kafka refuses one of %q", p.route, p.body, status, p.kafka)
			case isRefused && slices.Equal(acls, allRights):
				fail(acls, "%s %s is refused: %s", p.route, p.body, answer)
			}
			for i, s := range secrets {
				if !s.isIn(p, answer) {
					continue
				}
				wasShown[i] = true
				if !slices.ContainsFunc(s.ways, isAllowed) {
					fail(acls, "%s %s tells %s, which Kafka hides", p.route, p.body, s.shown)
				}
			}
		}
	}
	for name := range r.requests {
		if !wasRefused[name] {
			t.Errorf("Kafka's API never refused %q, so nothing was compared with it", name)
		}
	}
	for i, s := range secrets {
		if !wasShown[i] {
			t.Errorf("no answer told %s %v, so nothing shows that it can be hidden", s.shown, s.routes)
		}
	}
}

// adminMethods gives Service/Method by the name of the method.
func adminMethods() map[string]string {
	out := map[string]string{}
	for _, e := range adminapi.Permissions() {
		_, method, _ := strings.Cut(e.Name, "/")
		out[method] = e.Name
	}
	return out
}

func TestEveryRouteIsComparedWithKafkaOrHasNoTwin(t *testing.T) {
	t.Parallel()
	routes := append(slices.Collect(maps.Keys(adminMethods())), "MQTT")
	for file, pattern := range map[string]string{
		"internal/httpapi/handler.go":       `mux\.Handle\w*\("(?:GET )?/([^"]*)",`,
		"internal/adminapi/handler.go":      `mux\.Handle\w*\("(?:GET )?/([^"]*)",`,
		"internal/registry/rest/handler.go": `\{http\.Method\w+, "([^"/]*)`,
	} {
		source, err := os.ReadFile(file)
		found := regexp.MustCompile(pattern).FindAllSubmatch(source, -1)
		if len(found) == 0 {
			t.Errorf("no routes in %s: %v", file, err)
		}
		for _, match := range found {
			routes = append(routes, "/"+string(match[1]))
		}
	}
	listed := slices.Concat(slices.Collect(maps.Values(withoutTwin))...)
	for _, p := range everyCall() {
		listed = append(listed, p.route)
		for _, name := range p.kafka {
			if kafkaRequests([16]byte{})[name] == nil {
				t.Errorf("%s: there is no Kafka request %q", p.route, name)
			}
		}
	}
	for _, route := range routes {
		if !slices.Contains(listed, route) {
			t.Errorf("%s is in none of twins, reads and withoutTwin", route)
		}
	}
	for _, route := range listed {
		if !slices.Contains(routes, route) {
			t.Errorf("%s is no route", route)
		}
	}
}

func TestAResetMovesNoHiddenOffset(t *testing.T) {
	t.Parallel()
	r := newRightsRig(t)
	const reset = `{"group_id":"billing","to_latest":true}`
	offsets := func() string {
		described := r.must(r.anna, "DescribeGroup", `{"group_id":"billing"}`)
		return strings.Join(regexp.MustCompile(`"committed":"\d+"`).FindAllString(described, -1), " ")
	}
	for _, step := range []struct {
		acls   []string
		status int
		want   string // for orders and payroll
	}{
		{nil, http.StatusOK, `"committed":"0" "committed":"1"`},
		{[]string{"allow read topic:orders", "allow describe topic:payroll"}, http.StatusForbidden,
			`"committed":"0" "committed":"1"`},
		{[]string{"allow read topic:*", "deny all topic:payroll"}, http.StatusOK, `"committed":"1" "committed":"1"`},
	} {
		r.give(append(step.acls, "allow read group:billing"))
		if status, answer := r.call(r.ben, "ResetOffsets", reset); status != step.status || offsets() != step.want {
			t.Errorf("with %q: %d %s, and then %s", step.acls, status, answer, offsets())
		}
	}
}

// TestOnlyAReaderDirectsDeadLetters tries each change by which the records of a share group could go to another topic.
func TestOnlyAReaderDirectsDeadLetters(t *testing.T) {
	t.Parallel()
	r := newRightsRig(t)
	r.must(r.anna, "/v1/groups/{group}/receive", "")
	const topicKey, copyKey = metadata.KeyDeadLetterTopic, metadata.KeyDeadLetterCopy
	for _, mayRead := range []bool{false, true} {
		acls := []string{"allow all topic:orders", "allow all group:workers"}
		if mayRead {
			acls = append(acls, "allow read topic:payroll")
		}
		r.give(acls)
		for _, change := range []struct {
			key    string
			value  *string // nil: it is deleted
			copies bool
		}{
			{topicKey, new("orders"), true}, {copyKey, new("true"), true}, {copyKey, nil, true},
			{topicKey, nil, false}, {copyKey, new("false"), false},
		} {
			body, op := fmt.Sprintf(`"delete_config":[%q]`, change.key), kmsg.IncrementalAlterConfigOpDelete
			var whole []kmsg.AlterConfigsRequestResourceConfig
			if change.value != nil {
				body, op = fmt.Sprintf(`"config":{%q:%q}`, change.key, *change.value), kmsg.IncrementalAlterConfigOpSet
				whole = append(whole, kmsg.AlterConfigsRequestResourceConfig{Name: change.key, Value: change.value})
			}
			one := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: change.key, Op: op, Value: change.value}
			r.requests["some"] = &kmsg.IncrementalAlterConfigsRequest{
				Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
					ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
					Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{one},
				}},
			}
			r.requests["whole"] = &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers", Configs: whole,
			}}}
			want := mayRead || !change.copies
			status, answer := r.call(r.ben, "AlterGroup", `{"group_id":"workers",`+body+`}`)
			if (status == http.StatusOK) != want || strings.Contains(answer, "payroll") {
				t.Errorf("may read %v, %s: %d %s", mayRead, body, status, answer)
			}
			if r.kafkaAllows("some") != want || r.kafkaAllows("whole") != (want || whole == nil) {
				t.Errorf("may read %v, %s: Kafka's API decides otherwise", mayRead, body)
			}
		}
	}
}

func (r *rightsRig) countDenials() (sum int) {
	series := regexp.MustCompile(`(?m)^ister_access_denied_total\S* (\d+)$`)
	for _, match := range series.FindAllStringSubmatch(r.must(r.anna, "/metrics", ""), -1) {
		n, err := strconv.Atoi(match[1])
		r.mustNot(err)
		sum += n
	}
	return sum
}

// TestEveryDenialIsCountedAndNothingElse asks without any right, and with all.
func TestEveryDenialIsCountedAndNothingElse(t *testing.T) {
	t.Parallel()
	r := newRightsRig(t)
	r.requests["list topics"], r.requests["list groups"] = &kmsg.MetadataRequest{}, &kmsg.ListGroupsRequest{}
	calls := append(everyCall(), paired("/schemas/ids/1", ""), paired("/subjects/payroll-value/versions", ""),
		paired("/debug/pprof/cmdline", ""))
	count := r.countDenials()
	check := func(what string, isRefused bool) {
		now := r.countDenials()
		if isRefused && now != count+1 || !isRefused && now != count {
			t.Errorf("%s: refused %v, and %d denials counted", what, isRefused, now-count)
		}
		count = now
	}
	for _, acls := range [][]string{nil, allRights} {
		r.give(acls)
		for name := range r.requests {
			check(name, !r.kafkaAllows(name))
		}
		for _, p := range calls {
			status, _ := r.call(r.ben, p.route, p.body)
			check(p.route, status == http.StatusForbidden)
		}
	}
}

// TestAnACLForASubjectProtectsOrIsRefused sends what kafka-acls.sh would, and the same by the admin API.
func TestAnACLForASubjectProtectsOrIsRefused(t *testing.T) {
	t.Parallel()
	r := newRightsRig(t)
	r.give([]string{"allow read topic:payroll"})
	for _, one := range []struct {
		effect    access.Effect
		principal string
		isTaken   bool
	}{
		{access.Deny, "User:CN=ben", true},
		{access.Deny, "User:CN=ben,OU=x,O=y", true},
		{access.Deny, "User:OU=x,O=y", false},
		{access.Deny, "Group:interns", false},
		{access.Allow, "User:CN=ben", false},
	} {
		rule := fmt.Sprintf(`[{"effect":%q,"principal":%q,"action":"read","resource":"topic:payroll"}]`,
			one.effect, one.principal)
		byAdmin := func() bool {
			status, _ := r.call(r.anna, "ChangeRules", `{"is_typed":true,"add":`+rule+`}`)
			return status == http.StatusOK
		}
		byKafka := func() bool {
			made, err := (&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
				ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "payroll", Principal: one.principal, Host: "*",
				ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationRead,
				PermissionType: kmsg.ACLPermissionType(one.effect),
			}}}).RequestWith(r.context(), r.asAnna)
			r.mustNot(err)
			return made.Results[0].ErrorCode == 0
		}
		for way, add := range map[string]func() bool{"admin": byAdmin, "Kafka": byKafka} {
			isTaken, reads := add(), r.kafkaAllows("fetch")
			explained := r.must(r.anna, "Explain",
				`{"principal":"CN=ben,O=z","action":"read","resource":"topic:payroll"}`)
			if isTaken != one.isTaken || reads == isTaken || strings.Contains(explained, `"allowed":true`) != reads {
				t.Errorf("%s by %s: taken %v, ben reads %v, explained as %s", rule, way, isTaken, reads, explained)
			}
			if isTaken {
				r.must(r.anna, "ChangeRules", `{"remove":`+rule+`}`)
			}
		}
	}
}
