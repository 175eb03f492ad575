package adminapi_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/certs"
)

// as is a client that shows a login.
func (c *cluster) as(login client.Options, node model.NodeID) *client.Client {
	c.t.Helper()
	login.Endpoints, login.RetryFor = []string{c.nodes[node].address}, testWait
	admin, err := client.New(login)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(admin.Close)
	return admin
}

// closed is a cluster of three with authorization on, and a token for each role.
func closed(t *testing.T) (c *cluster, tokens map[string]string) {
	t.Helper()
	c = newCluster(t, 3)
	c.must(&metadata.CreateTopic{Name: name("orders")})
	open := c.client(2)
	made, err := open.Access.CreateUser(t.Context(), &adminv1.CreateUserRequest{Name: "root", Roles: []string{"admin"}})
	if err != nil || made.GetPassword() == "" {
		t.Fatal(made, err)
	}
	if _, err := open.Access.SwitchAccess(t.Context(), &adminv1.SwitchAccessRequest{Enabled: true}); !client.IsReason(err, "LAST_ADMIN") {
		t.Fatalf("somebody who has not logged in switched authorization on: %v", err)
	}
	root := c.as(client.Options{User: "root", Password: made.GetPassword()}, 2)
	if _, err := root.Access.SwitchAccess(t.Context(), &adminv1.SwitchAccessRequest{Enabled: true}); err != nil {
		t.Fatal(err)
	}
	tokens = map[string]string{}
	for _, user := range []string{"root", "operator", "writer", "reader", "nobody"} {
		if user != "root" {
			request := &adminv1.CreateUserRequest{Name: user, Roles: []string{user}, WithoutPassword: true}
			if user == "nobody" {
				request.Roles = nil
			}
			if _, err := root.Access.CreateUser(t.Context(), request); err != nil {
				t.Fatal(err)
			}
		}
		token, err := root.Access.CreateToken(t.Context(), &adminv1.CreateTokenRequest{User: user})
		if err != nil {
			t.Fatal(err)
		}
		tokens[user] = token.GetToken()
	}
	return c, tokens
}

// TestWhoMayDoWhat asks through the controller and through another node, which sends the request on.
func TestWhoMayDoWhat(t *testing.T) {
	c, tokens := closed(t)
	ctx := t.Context()
	for _, try := range []struct {
		what string
		may  string
		call func(*client.Client) error
	}{
		{"status", "root operator reader", func(a *client.Client) error {
			_, err := a.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
			return err
		}},
		{"describe a topic", "root operator writer reader", func(a *client.Client) error {
			_, err := a.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: "/default/orders"})
			return err
		}},
		{"create a topic", "root operator", func(a *client.Client) error {
			_, err := a.Topics.CreateTopic(ctx, &adminv1.CreateTopicRequest{Name: "new", DryRun: true})
			return err
		}},
		{"rebalance", "root operator", func(a *client.Client) error {
			_, err := a.Brokers.Rebalance(ctx, &adminv1.RebalanceRequest{DryRun: true})
			return err
		}},
		{"list users", "root operator", func(a *client.Client) error {
			_, err := a.Access.ListUsers(ctx, &adminv1.ListUsersRequest{})
			return err
		}},
		{"become admin", "root", func(a *client.Client) error {
			_, err := a.Access.AlterUser(ctx, &adminv1.AlterUserRequest{Name: "writer", Grant: []string{"writer"}})
			return err
		}},
		{"make a token for an admin", "root", func(a *client.Client) error {
			_, err := a.Access.CreateToken(ctx, &adminv1.CreateTokenRequest{User: "root"})
			return err
		}},
		{"make a token", "root operator writer reader nobody", func(a *client.Client) error {
			_, err := a.Access.CreateToken(ctx, &adminv1.CreateTokenRequest{})
			return err
		}},
		{"read metrics", "root operator reader", func(a *client.Client) error {
			r, err := a.Get(ctx, "/metrics")
			if err != nil {
				return err
			}
			defer r.Body.Close()
			if r.StatusCode != http.StatusOK {
				return &client.Refusal{Reason: map[int]string{401: "LOGIN_REQUIRED", 403: "NOT_AUTHORIZED"}[r.StatusCode]}
			}
			return nil
		}},
	} {
		for _, node := range []model.NodeID{1, 2} {
			for user, token := range tokens {
				err := try.call(c.as(client.Options{Token: token}, node))
				if may := strings.Contains(" "+try.may+" ", " "+user+" "); may != (err == nil) || !may && !client.IsReason(err, "NOT_AUTHORIZED") {
					t.Errorf("%s by %s through node %d: %v", try.what, user, node, err)
				}
			}
			if err := try.call(c.as(client.Options{}, node)); !client.IsReason(err, "LOGIN_REQUIRED") {
				t.Errorf("%s by nobody through node %d: %v", try.what, node, err)
			}
			if err := try.call(c.as(client.Options{Token: "ister-admin-1-2"}, node)); !client.IsReason(err, "LOGIN_FAILED") && try.what != "read metrics" {
				t.Errorf("%s with a wrong token through node %d: %v", try.what, node, err)
			}
		}
	}
	for user, want := range map[string]int{"root": 1, "nobody": 0} {
		r, err := c.as(client.Options{Token: tokens[user]}, 2).Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{})
		if err != nil || len(r.GetTopics()) != want {
			t.Errorf("%s sees %d topics, expected %d: %v", user, len(r.GetTopics()), want, err)
		}
	}
}

// TestNobodyIsAnsweredByOldRules: a node that joins a closed cluster passes through metadata in which everybody had all
// rights. What it would answer by itself, such as calls about groups, waits until it has the present rules.
func TestNobodyIsAnsweredByOldRules(t *testing.T) {
	c, tokens := closed(t)
	c.must(&metadata.CreateTopic{Name: model.TransactionsTopic, Partitions: 1}) // Otherwise the controller gives the list.
	ctx := t.Context()
	status := func(a *client.Client) error {
		_, err := a.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
		return err
	}
	calls := map[string]func(*client.Client) error{
		"status": status,
		"delete a group": func(a *client.Client) error {
			_, err := a.Groups.DeleteGroup(ctx, &adminv1.DeleteGroupRequest{GroupId: "billing"})
			return err
		},
		"list transactions": func(a *client.Client) error {
			_, err := a.Transactions.ListTransactions(ctx, &adminv1.ListTransactionsRequest{})
			return err
		},
		"read the audit log": func(a *client.Client) error {
			_, err := a.Access.ListAudit(ctx, &adminv1.ListAuditRequest{})
			return err
		},
	}
	joining := c.nodes[2]
	for _, age := range []adminapi.RulesAge{adminapi.RulesUnknown, adminapi.RulesOld} {
		joining.behind.Store(int32(adminapi.RulesPresent - age))
		for what, call := range calls {
			for _, login := range []client.Options{{}, {Token: tokens["root"]}} {
				err := call(c.as(login, 2))
				if what == "status" && age == adminapi.RulesOld {
					if (err == nil) != (login.Token != "") {
						t.Errorf("status by the last known rules: %v", err)
					}
				} else if !client.IsReason(err, "NODE_NOT_READY") {
					t.Errorf("%s with rules of age %d: %v", what, age, err)
				}
			}
		}
	}
	// A call that comes early is answered once the rules are there.
	answered := make(chan error, 1)
	go func() { answered <- calls["read the audit log"](c.as(client.Options{Token: tokens["root"]}, 2)) }()
	joining.behind.Store(0)
	if err := <-answered; err != nil {
		t.Error(err)
	}
}

// TestForgedHeadersGainNothing: what a node says of the caller is believed from nodes only, and a rule for
// one address is not met by sending the request through a node at that address.
func TestForgedHeadersGainNothing(t *testing.T) {
	c, tokens := closed(t)
	c.must(&metadata.ChangeRules{Add: []access.Rule{{
		Principal: access.User("nobody"), Host: "127.0.0.1", Resource: access.NodePart, Pattern: access.Literal, Action: access.Describe, Effect: access.Allow,
	}}})
	post := func(node model.NodeID, method string, headers map[string]string) (int, string) {
		t.Helper()
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+c.nodes[node].address+"/ister.admin.v1."+method, strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/json")
		for name, value := range headers {
			request.Header.Set(name, value)
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return response.StatusCode, string(body)
	}
	forged := map[string]string{"Ister-Origin-Principal": "User:root", "Ister-Origin-Host": "127.0.0.1"}
	for _, node := range []model.NodeID{1, 2} {
		if status, body := post(node, "AccessService/ListUsers", forged); status != http.StatusUnauthorized {
			t.Errorf("a forged principal through node %d: %d %s", node, status, body)
		}
		forged["Ister-Forwarded-By"] = "3"
		if status, body := post(1, "AccessService/ListUsers", forged); status != http.StatusUnauthorized {
			t.Errorf("a forged principal of another node: %d %s", status, body)
		}
		delete(forged, "Ister-Forwarded-By")
	}
	login := map[string]string{"Authorization": "Bearer " + tokens["nobody"]}
	if status, body := post(1, "BrokersService/ListBrokers", login); status != http.StatusOK {
		t.Errorf("a rule for this address: %d %s", status, body)
	}
	if status, body := post(2, "BrokersService/ListBrokers", login); status != http.StatusForbidden {
		t.Errorf("the address of the node that sent the request on was taken for the caller's: %d %s", status, body)
	}
	if status, body := post(1, "AccessService/GetAccess", map[string]string{"Ister-Actor": "User:root"}); status != http.StatusBadRequest {
		t.Errorf("a caller that calls itself a principal: %d %s", status, body)
	}
}

func TestAuditSaysWho(t *testing.T) {
	c, tokens := closed(t)
	root := c.as(client.Options{Token: tokens["root"], Actor: "cli:mallory"}, 2)
	if _, err := root.Namespaces.CreateNamespace(t.Context(), &adminv1.CreateNamespaceRequest{Name: "shop"}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.as(client.Options{Token: tokens["reader"]}, 2).Namespaces.DeleteNamespace(t.Context(), &adminv1.DeleteNamespaceRequest{Name: "shop"}); err == nil {
		t.Fatal("a reader deleted a namespace")
	}
	r, err := c.as(client.Options{Token: tokens["root"]}, 1).Access.ListAudit(t.Context(), &adminv1.ListAuditRequest{Limit: 2})
	if err != nil || len(r.GetEntries()) != 2 {
		t.Fatal(r, err)
	}
	refused, done := r.GetEntries()[0], r.GetEntries()[1]
	if refused.GetPrincipal() != "User:reader" || refused.GetOutcome() != "refused" || refused.GetReason() != "NOT_AUTHORIZED" {
		t.Errorf("got %v", refused)
	}
	if done.GetPrincipal() != "User:root" || done.GetClient() != "cli:mallory" || done.GetMethod() != "CreateNamespace" || done.GetOutcome() != "done" {
		t.Errorf("got %v", done)
	}
}

// TestATokenDoesNotOutliveItself by making another.
func TestATokenDoesNotOutliveItself(t *testing.T) {
	c, _ := closed(t)
	first, err := c.as(client.Options{}, 1).Access.CreateToken(t.Context(), &adminv1.CreateTokenRequest{User: "root"})
	if !client.IsReason(err, "LOGIN_REQUIRED") {
		t.Fatal(first, err)
	}
	password, err := c.password("reader")
	if err != nil {
		t.Fatal(err)
	}
	short, err := c.as(client.Options{User: "reader", Password: password}, 1).Access.CreateToken(t.Context(), &adminv1.CreateTokenRequest{ValidSeconds: 60})
	if err != nil {
		t.Fatal(err)
	}
	next, err := c.as(client.Options{Token: short.GetToken()}, 1).Access.CreateToken(t.Context(), &adminv1.CreateTokenRequest{ValidSeconds: 600})
	if err != nil || next.GetInfo().GetExpiresAt().AsTime() != short.GetInfo().GetExpiresAt().AsTime() {
		t.Errorf("got %v %v, expected the end of %v", next, err, short)
	}
	if _, err := c.as(client.Options{Token: short.GetToken()}, 1).Access.AlterUser(t.Context(), &adminv1.AlterUserRequest{Name: "reader", NewPassword: true}); !client.IsReason(err, "NOT_AUTHORIZED") {
		t.Errorf("a token changed the password: %v", err)
	}
}

// password gives a user a known one.
func (c *cluster) password(user string) (string, error) {
	scram, err := access.ScramOfPassword(access.ScramSHA256, "correct horse", bytes.Repeat([]byte{7}, 16), access.Iterations)
	if err == nil {
		_, err = c.propose(&metadata.ChangeUser{Name: user, Set: map[access.Mechanism]access.Scram{access.ScramSHA256: scram}})
	}
	return "correct horse", err
}

// secure is what somebody with a certificate of the cluster's authority shows and expects.
func (c *cluster) secure(id certs.Identity) *tls.Config {
	c.t.Helper()
	key, err := certs.NewKey()
	if err != nil {
		c.t.Fatal(err)
	}
	leaf, err := c.authority.Issue(certs.Request{Identity: id, Key: key.Public(), Hosts: []string{"127.0.0.1"}, Valid: time.Hour}, time.Now())
	if err != nil {
		c.t.Fatal(err)
	}
	pair, err := certs.Pair(key, []*x509.Certificate{leaf})
	if err != nil {
		c.t.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(c.authority.Certificate)
	return &tls.Config{
		Certificates: []tls.Certificate{pair}, RootCAs: trusted, ClientCAs: trusted, ClientAuth: tls.VerifyClientCertIfGiven, NextProtos: []string{"h2", "http/1.1"},
	}
}

// TestACertificateCountsThroughEveryNode: a node that sends a request on says whose certificate it saw, and
// adds nothing of its own.
func TestACertificateCountsThroughEveryNode(t *testing.T) {
	authority, err := certs.NewAuthority(time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	c := newSecureCluster(t, 2, authority)
	if _, err := c.password("anna"); err != nil {
		t.Fatal(err)
	}
	c.must(&metadata.ChangeUser{Name: "anna", Grant: []string{"admin"}})
	c.must(&metadata.SwitchAccess{Enabled: true, By: "User:anna"})
	c.must(&metadata.ChangeRules{Add: []access.Rule{{
		Principal: access.User("bob"), Host: "127.0.0.1", Resource: access.NodePart, Pattern: access.Literal, Action: access.Describe, Effect: access.Allow,
	}}})
	for _, node := range []model.NodeID{1, 2} {
		for _, try := range []struct {
			id           certs.Identity
			lists, alter string
		}{
			{certs.Identity{Role: certs.RoleClient, Name: "anna"}, "", ""},
			{certs.Identity{Role: certs.RoleClient, Name: "bob"}, "", "NOT_AUTHORIZED"},
			{certs.Identity{Cluster: testCluster, Role: certs.RoleNode, Node: 2, Incarnation: "inc-2"}, "LOGIN_REQUIRED", "LOGIN_REQUIRED"},
		} {
			admin := c.as(client.Options{TLS: c.secure(try.id)}, node)
			_, err := admin.Brokers.ListBrokers(t.Context(), &adminv1.ListBrokersRequest{})
			if (try.lists == "") != (err == nil) || err != nil && !client.IsReason(err, try.lists) {
				t.Errorf("%s lists brokers through node %d: %v", try.id, node, err)
			}
			_, err = admin.Brokers.Cordon(t.Context(), &adminv1.CordonRequest{BrokerId: 2, DryRun: true})
			if (try.alter == "") != (err == nil) || err != nil && !client.IsReason(err, try.alter) {
				t.Errorf("%s cordons through node %d: %v", try.id, node, err)
			}
		}
	}
	// A node says who the caller is. Nobody else can: not a former member, and no node of another cluster.
	for _, try := range []struct {
		id   certs.Identity
		want int
	}{
		{certs.Identity{Cluster: testCluster, Role: certs.RoleNode, Node: 2, Incarnation: "inc-2"}, http.StatusOK},
		{certs.Identity{Cluster: testCluster, Role: certs.RoleNode, Node: 2, Incarnation: "inc-old"}, http.StatusUnauthorized},
		{certs.Identity{Cluster: testCluster, Role: certs.RoleNode, Node: 9, Incarnation: "inc-9"}, http.StatusUnauthorized},
		{certs.Identity{Cluster: "other", Role: certs.RoleNode, Node: 2, Incarnation: "inc-2"}, http.StatusUnauthorized},
		{certs.Identity{Role: certs.RoleClient, Name: "bob"}, http.StatusForbidden},
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+c.nodes[1].address+"/ister.admin.v1.AccessService/ListUsers", strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		for name, value := range map[string]string{"Content-Type": "application/json", "Ister-Forwarded-By": "2", "Ister-Origin-Principal": "User:anna", "Ister-Origin-Host": "10.0.0.1"} {
			request.Header.Set(name, value)
		}
		config := c.secure(try.id)
		config.NextProtos = nil
		transport := &http.Transport{TLSClientConfig: config}
		response, err := transport.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		transport.CloseIdleConnections()
		if response.StatusCode != try.want {
			t.Errorf("%s sends a request on: %d, expected %d", try.id, response.StatusCode, try.want)
		}
	}
}

// TestClosingAClusterByHand is what docs/operate/security.md has people do.
func TestClosingAClusterByHand(t *testing.T) {
	c := newCluster(t, 3)
	dir := t.TempDir()
	t.Setenv("ISTER_CONTEXT_FILE", dir+"/contexts.yaml")
	run := func(line string, exit int, words string) string {
		t.Helper()
		var out, errors bytes.Buffer
		got := cli.Execute(t.Context(), cli.NewCommand(), strings.Fields(line), &out, &errors)
		if all := out.String() + errors.String(); got != exit || !strings.Contains(all, words) {
			t.Fatalf("%s: exit %d, expected %d with %q:\n%s", line, got, exit, words, all)
		}
		return strings.TrimSpace(out.String())
	}
	run("context add lab --admin-addr "+c.nodes[2].address+","+c.nodes[1].address, 0, "in use")
	run("access status", 0, "off")
	run("access enable", 4, "users create NAME --role admin")
	password := run("users create anna --role admin", 0, "Created user anna")
	run("access enable", 4, "login anna")
	file := dir + "/password"
	if err := os.WriteFile(file, []byte("wrong\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run("login anna --password-file "+file, 7, "LOGIN_FAILED")
	if err := os.WriteFile(file, []byte(password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run("login anna --password-file "+file, 0, "in context lab")
	run("access enable", 0, "Authorization is on")
	run("access status", 0, "You are User:anna, with admin")
	run("topics create orders", 0, "Created")
	run("--admin-addr "+c.nodes[1].address+" topics create clicks", 7, "ister admin login")
	run("users create bob --role reeder", 3, "reader")
	run("users create bob --role reader", 0, "bob")
	run("access explain bob read topic:orders", 0, "may read topic:orders: a rule says allow Role:reader read topic:*")
	run("access explain bob write topic:orders", 0, "no rule allows it")
	run("acls allow bob write topic:ord*", 0, "allow User:bob write topic:ord*")
	run("access explain bob write topic:orders", 0, "may write")
	run("acls list --resource topic:orders", 0, "topic:ord*")
	run("acls remove allow bob write topic:ord*", 0, "gone")
	run("acls remove allow bob write topic:ord*", 3, "RULE_NOT_FOUND")
	run("users delete anna", 4, "LAST_ADMIN")
	run("roles list", 0, "users: bob")
	run("users alter bob --revoke reader --new-password", 0, "no role")
	run("tokens create --user bob --valid 1h --note ci", 0, "Valid for bob")
	run("tokens list", 0, "ci")
	run("audit", 0, "User:anna")
	run("context list", 0, "anna")
	run("logout", 0, "Logged out")
	run("topics list", 0, "") // it lists what anybody may see
	run("users list", 7, "LOGIN_REQUIRED")
}

// A token is taken in place of a password. That must not turn it into a login without an end.
func TestATokenInPlaceOfAPasswordIsStillAToken(t *testing.T) {
	c, tokens := closed(t)
	short, err := c.as(client.Options{Token: tokens["reader"]}, 1).Access.CreateToken(t.Context(),
		&adminv1.CreateTokenRequest{ValidSeconds: 60})
	if err != nil {
		t.Fatal(err)
	}
	thief := c.as(client.Options{User: "reader", Password: short.GetToken()}, 1)
	next, err := thief.Access.CreateToken(t.Context(), &adminv1.CreateTokenRequest{})
	if err != nil || next.GetInfo().GetExpiresAt().AsTime() != short.GetInfo().GetExpiresAt().AsTime() {
		t.Errorf("got %v %v, expected the end of %v", next.GetInfo(), err, short.GetInfo())
	}
	_, err = thief.Access.AlterUser(t.Context(), &adminv1.AlterUserRequest{Name: "reader", NewPassword: true})
	if !client.IsReason(err, "NOT_AUTHORIZED") {
		t.Errorf("a token changed the password: %v", err)
	}
}

// A password would still count after the certificate has expired, or its CA was replaced.
func TestACertificateSetsNoPassword(t *testing.T) {
	authority, err := certs.NewAuthority(time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	c := newSecureCluster(t, 1, authority)
	var password string
	for _, user := range []string{"anna", "bob"} {
		if password, err = c.password(user); err != nil {
			t.Fatal(err)
		}
	}
	c.must(&metadata.ChangeUser{Name: "anna", Grant: []string{"admin"}})
	c.must(&metadata.SwitchAccess{Enabled: true, By: "User:anna"})
	login := client.Options{TLS: c.secure(certs.Identity{Role: certs.RoleClient, Name: "bob"})}
	change := &adminv1.AlterUserRequest{Name: "bob", NewPassword: true}
	if _, err := c.as(login, 1).Access.AlterUser(t.Context(), change); !client.IsReason(err, "NOT_AUTHORIZED") {
		t.Fatalf("with the certificate alone: %v", err)
	}
	login.User, login.Password = "bob", password
	if _, err := c.as(login, 1).Access.AlterUser(t.Context(), change); err != nil {
		t.Errorf("with the old password: %v", err)
	}
}

// Overview knows no group.
func (n *fakeNode) Overview(_ context.Context, id group.ID) (group.Overview, error) {
	return group.Overview{}, refusal.New(refusal.GroupNotFound, string(id), "there is no such group", "")
}

// Brokers copy records for standby topics and to dead letter topics without asking for anybody's rights.
func TestBrokersCopyNoRecordsPastTheRules(t *testing.T) {
	c, tokens := closed(t)
	_, err := c.as(client.Options{Token: tokens["root"]}, 1).Access.ChangeRules(t.Context(),
		&adminv1.ChangeRulesRequest{Add: []*adminv1.Rule{
			{Principal: "nobody", Action: "all", Resource: "topic:mine*"},
			{Principal: "nobody", Action: "all", Resource: "group:mine"},
			{Principal: "nobody", Action: "alter", Resource: "cluster.placement"},
		}})
	if err != nil {
		t.Fatal(err)
	}
	c.must(&metadata.CreateTopic{Name: name("mine")})
	for _, try := range []struct {
		user, topic        string
		mayFollow, maySend bool
	}{
		{"nobody", "orders", false, false}, {"nobody", "mine", true, true},
		{"operator", "orders", false, true}, {"root", "orders", true, true},
	} {
		admin := c.as(client.Options{Token: tokens[try.user]}, 1)
		_, followed := admin.Topics.FollowTopic(t.Context(), &adminv1.FollowTopicRequest{
			Name: "mine-copy", Source: &adminv1.Source{Topic: "/default/" + try.topic}, DryRun: true,
		})
		_, altered := admin.Groups.AlterGroup(t.Context(), &adminv1.AlterGroupRequest{
			GroupId: "mine", Config: map[string]string{metadata.KeyDeadLetterTopic: try.topic}, DryRun: true,
		})
		for what, err := range map[string]error{"follows": followed, "sends dead letters to": altered} {
			may := map[string]bool{"follows": try.mayFollow, "sends dead letters to": try.maySend}[what]
			if may && err != nil || !may && !client.IsReason(err, "NOT_AUTHORIZED") {
				t.Errorf("%s %s %s: %v", try.user, what, try.topic, err)
			}
		}
	}
}

// The address of a request that was passed on counts for no rule. A caller must not hide behind that.
func TestAuditSaysFromWhere(t *testing.T) {
	c, tokens := closed(t)
	for onBehalf, want := range map[bool]string{false: "127.0.0.1", true: "via 127.0.0.1"} {
		root := c.as(client.Options{Token: tokens["root"], OnBehalf: onBehalf}, 1)
		if _, err := root.Access.CreateToken(t.Context(), &adminv1.CreateTokenRequest{}); err != nil {
			t.Fatal(err)
		}
		r, err := root.Access.ListAudit(t.Context(), &adminv1.ListAuditRequest{Limit: 1})
		if err != nil || r.GetEntries()[0].GetHost() != want {
			t.Errorf("got %v %v, expected the host %q", r, err, want)
		}
	}
}

// Authorization is off here, as it is in a cluster that was just formed with TLS.
func TestOtherMachinesLogInFromTheStart(t *testing.T) {
	c := newCluster(t, 1)
	password, err := c.password("anna")
	if err != nil {
		t.Fatal(err)
	}
	page := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	metrics := func(func(access.Resource) bool) http.Handler { return page }
	handler := adminapi.Handler(c.nodes[1], adminapi.Config{OthersLogIn: true, Console: page, Metrics: metrics})
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 1})
	const users = "POST /ister.admin.v1.AccessService/ListUsers"
	for _, try := range []struct {
		from, call, password string
		want                 int
	}{
		{"127.0.0.1", users, "", http.StatusOK},
		{"10.0.0.1", users, "", http.StatusOK},
		{"10.0.0.2", users, password, http.StatusOK},
		{"10.0.0.2", users, "", http.StatusUnauthorized},
		{"10.0.0.2", users, "wrong", http.StatusUnauthorized},
		{"10.0.0.2", "GET /metrics", "", http.StatusUnauthorized},
		{"10.0.0.2", "GET /ui/records", "", http.StatusUnauthorized},
		{"10.0.0.2", "GET /ui/state", "", http.StatusUnauthorized},
		{"10.0.0.2", "GET /ui/index.html", "", http.StatusOK},
		{"10.0.0.2", "GET /readyz", "", http.StatusOK},
	} {
		method, target, _ := strings.Cut(try.call, " ")
		request := httptest.NewRequestWithContext(ctx, method, target, strings.NewReader("{}"))
		request.RemoteAddr = try.from + ":1234"
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Ister-Forwarded-By", "2") // Anybody can say so.
		if try.password != "" {
			request.SetBasicAuth("anna", try.password)
		}
		answer := httptest.NewRecorder()
		if handler.ServeHTTP(answer, request); answer.Code != try.want {
			t.Errorf("%+v: %d %s", try, answer.Code, answer.Body)
		}
	}
}
