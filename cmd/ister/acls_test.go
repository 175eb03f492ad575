package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/cli"
	clusterhealth "github.com/ister-mq/ister/admin/health"
)

// Every way to write "dora must not read hr.pay" is either refused or denies it.
func TestDenyThatIsAcceptedDenies(t *testing.T) {
	c := newCrew(t, 1)
	c.do("ister admin users create dora --role reader --no-password")
	accepted := 0
	for _, who := range []string{"dora", "User:dora", "*", "Role:reader", "reader", "dor*", "dora,anna", "User:User:dora", "Role:*"} {
		for _, what := range []string{
			"topic:hr.pay", "topic:/hr/pay", "topic:/hr/*", "topic:/hr/p*", "topic:hr.*", "topic:*.pay", "topic:hr.pay,other",
			"topic:hr/pay", "topic:/hr", "topic:/hr/", "topic:/*", "topic:hr.p?y", "topic:/*/pay", "topic:.*pay", "topic:/default/*",
			"group:hr.pay", "group:*.pay", "group:hr.pay,other",
		} {
			rule := " " + who + " read " + what
			if out, status := c.quiet("ister admin acls deny" + rule); status != 0 {
				if status != cli.ExitUsage || !strings.Contains(out, "What to do") {
					t.Errorf("deny%s: status %d: %s", rule, status, out)
				}
				continue
			}
			accepted++
			kind, _, _ := strings.Cut(what, ":")
			pipe(t, "", "admin access explain dora read "+kind+":hr.pay", 0, "a rule says deny")
			pipe(t, "", "admin acls remove deny"+rule, 0, "is gone")
		}
	}
	if accepted != 4*6 {
		t.Errorf("%d ACLs were accepted, expected 24", accepted)
	}
	pipe(t, "", "admin acls deny dora write group:g", cli.ExitUsage, "no request needs write on a group")
	pipe(t, "", "admin acls allow dora write group:g", cli.ExitUsage, "no request needs write on a group")
	pipe(t, "", "admin acls allow dora read transactional-id:t", cli.ExitUsage, "no request needs read on a")
	pipe(t, "", "admin acls deny dorra read topic:*", 0, `There is no user "dorra"`)
	pipe(t, "", "admin acls allow dora read group:a,b", 0, "ACL_DOUBTFUL")
	pipe(t, "", "admin acls deny dora read group:a,b --literal", 0, "There is a rule now")
	pipe(t, "", "admin acls deny *.example.com read topic:*", 0, "a certificate or an OIDC token may have that name")
	pipe(t, "", "admin quotas set --user *.example.com --writes 1MB", 0, "*.example.com")
	pipe(t, "", "admin quotas set --user dor* --writes 1MB", cli.ExitUsage, "would limit nobody")
	pipe(t, "", "admin quotas set --user Role:reader --writes 1MB", cli.ExitUsage, "would limit nobody")
}

// Kafka's protocol takes names letter by letter, as earlier releases did everywhere. An ACL or quota that never matches
// shows in health and grants nothing, even after a restore. The command that health prints deletes it, and touches
// nothing else.
func TestStoredRowsThatNeverMatchShowInHealth(t *testing.T) {
	c := newCrew(t, 1)
	c.do("ister admin topics create payroll")
	kafka, err := kgo.NewClient(kgo.SeedBrokers(c.brokers[0].flags["broker-addr"]))
	if err != nil {
		t.Fatal(err)
	}
	defer kafka.Close()
	admin := kadm.NewClient(kafka)
	c.do("ister admin acls deny eve read topic:pay*")
	c.do("ister admin acls deny eve read topic:payroll")
	c.do("ister admin quotas set --user dora --writes 1MB")
	c.do("ister admin quotas set --client-id * --writes 1GB")
	stored := func() string { return c.do("ister admin acls list") + c.do("ister admin quotas list") }
	sound := stored()
	dead := kadm.NewACLs().Topics("/default/payroll", "pay*", "payroll,bonus").ResourcePatternType(kadm.ACLPatternLiteral).
		Operations(kadm.OpRead).Allow("User:dora").AllowHosts().Deny("User:eve").DenyHosts()
	if _, err := admin.CreateACLs(t.Context(), dead); err != nil {
		t.Fatal(err)
	}
	limit := []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}}
	if _, err := admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{
		{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("User:dora")}}, Ops: limit},
		{Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("*")}}, Ops: limit},
	}); err != nil {
		t.Fatal(err)
	}
	place, all := t.TempDir(), c.do("ister admin acls list")
	c.do("ister admin backup create --rate 1GB " + place)

	c = newCrew(t, 1)
	c.do("ister admin backup restore --access " + place)
	if got := c.do("ister admin acls list"); got != all {
		t.Errorf("restored:\n%s\nexpected:\n%s", got, all)
	}
	pipe(t, "", "admin access explain dora read topic:/default/payroll", 0, "no rule allows it")
	var out, errOut bytes.Buffer
	cli.Execute(t.Context(), newCommand(), strings.Fields("admin cluster health -o json"), &out, &errOut)
	var report clusterhealth.Report
	if err := json.Unmarshal(out.Bytes(), &report); err != nil {
		t.Fatal(err)
	}
	findings := slices.DeleteFunc(report.Findings, func(f clusterhealth.Finding) bool { return !strings.HasSuffix(f.Code, "_NEVER_MATCHES") })
	if len(findings) != 8 || report.Status != clusterhealth.Degraded {
		t.Errorf("%s with %d findings, expected degraded with 8: %s", report.Status, len(findings), &out)
	}
	for _, f := range findings {
		c.do(strings.ReplaceAll(commandWith(f.Remedy, " remove "), "'", ""))
	}
	if got := stored(); got != sound {
		t.Errorf("left:\n%s\nexpected:\n%s", got, sound)
	}
}

// A program that was written for an earlier release, such as that release's restore, gets exactly the ACLs that it asks
// for.
func TestTheAPITakesNamesLetterByLetter(t *testing.T) {
	c := newCrew(t, 1)
	c.do("ister admin topics create payroll")
	api := adminv1connect.NewAccessServiceClient(http.DefaultClient, "http://"+c.brokers[0].flags["admin-addr"])
	for _, resource := range []string{"topic:/default/payroll", "topic:*.pii", "topic:a,b"} {
		for _, effect := range []string{"allow", "deny"} {
			rule := &adminv1.Rule{Effect: effect, Principal: "User:dora", Action: "read", Resource: resource}
			changed, err := api.ChangeRules(t.Context(), &adminv1.ChangeRulesRequest{Add: []*adminv1.Rule{rule}})
			if err != nil || changed.GetAdded()[0].GetResource() != resource || len(changed.GetWarnings()) != 1 {
				t.Errorf("%s %s: %v, %v; expected it as it is, with a warning", effect, resource, changed, err)
			}
		}
	}
	pipe(t, "", "admin access explain dora read topic:payroll", 0, "no rule allows it")
}

// A backup of a partition without a leader is one to try again.
func TestBackupWithoutALeaderIsUnavailable(t *testing.T) {
	c := newCrew(t, 3)
	c.do("ister admin topics create single --partitions 3 --replication-factor 1")
	c.brokers[2].stop()
	c.until("a partition is offline", func() bool {
		out, _ := c.quiet("ister admin cluster health")
		return strings.Contains(out, "PARTITIONS_OFFLINE")
	})
	pipe(t, "", "admin backup create --topic single "+t.TempDir(), cli.ExitUnavailable, "without a leader")
}
