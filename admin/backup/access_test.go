package backup

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
)

// accessOf is the part of a cluster that knows who may do what.
type accessOf struct {
	adminv1connect.UnimplementedAccessServiceHandler
	users  []*adminv1.User
	rules  []*adminv1.Rule
	hidden bool
	calls  []string

	findings []*adminv1.Finding
}

func (a *accessOf) GetAccess(context.Context, *adminv1.GetAccessRequest) (*adminv1.GetAccessResponse, error) {
	return &adminv1.GetAccessResponse{Findings: a.findings}, nil
}

func (a *accessOf) ListUsers(context.Context, *adminv1.ListUsersRequest) (*adminv1.ListUsersResponse, error) {
	if a.hidden {
		err := connect.NewError(connect.CodePermissionDenied, errors.New("no"))
		detail, _ := connect.NewErrorDetail(&adminv1.Refusal{Kind: adminv1.Refusal_DENIED, Reason: "NOT_AUTHORIZED"})
		err.AddDetail(detail)
		return nil, err
	}
	return &adminv1.ListUsersResponse{Users: a.users}, nil
}

func (a *accessOf) ListRules(context.Context, *adminv1.ListRulesRequest) (*adminv1.ListRulesResponse, error) {
	return &adminv1.ListRulesResponse{Rules: a.rules}, nil
}

func (a *accessOf) ChangeRules(_ context.Context, r *adminv1.ChangeRulesRequest) (*adminv1.ChangeRulesResponse, error) {
	a.calls, a.rules = append(a.calls, "rules"), append(a.rules, r.GetAdd()...)
	return &adminv1.ChangeRulesResponse{}, nil
}

func (a *accessOf) CreateUser(_ context.Context, r *adminv1.CreateUserRequest) (*adminv1.CreateUserResponse, error) {
	if !r.GetWithoutPassword() || r.GetPassword() != "" {
		return nil, errors.New("a password that nobody knows")
	}
	a.calls, a.users = append(a.calls, r.GetName()), append(a.users, &adminv1.User{Name: r.GetName(), Roles: r.GetRoles()})
	return &adminv1.CreateUserResponse{}, nil
}

func (a *accessOf) options(t *testing.T) Options {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle(adminv1connect.NewAccessServiceHandler(a))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	admin, err := client.New(client.Options{Endpoints: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(admin.Close)
	return Options{Admin: admin}
}

// TestARestoreLetsNobodyInAndLocksNobodyOut: users come back without a password, and those who are there already are left alone.
func TestARestoreLetsNobodyInAndLocksNobodyOut(t *testing.T) {
	old := &accessOf{
		users: []*adminv1.User{{Name: "anna", Roles: []string{"admin"}, Mechanisms: []string{"SCRAM-SHA-256"}}, {Name: "bob", Roles: []string{"billing"}}},
		rules: []*adminv1.Rule{{Effect: "allow", Principal: "Role:billing", Action: "write", Resource: "topic:bills-*", Host: "10.0.0.7"}},
	}
	kept, err := old.options(t).rights(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(kept)
	if err != nil || strings.Contains(string(text), "SCRAM") {
		t.Fatalf("%s %v", text, err)
	}
	fresh := &accessOf{users: []*adminv1.User{{Name: "anna", Roles: []string{"reader"}}}}
	to := fresh.options(t)
	for _, isDryRun := range []bool{true, false} {
		got, err := to.restoreAccess(t.Context(), kept, isDryRun)
		if want := (&AccessRestored{Users: 1, Rules: 1, Kept: []string{"anna"}}); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("dry run %v: %+v %v, expected %+v", isDryRun, got, err, want)
		}
		if isDryRun && len(fresh.calls) > 0 {
			t.Errorf("a dry run did %v", fresh.calls)
		}
	}
	if want := []string{"rules", "bob"}; !reflect.DeepEqual(fresh.calls, want) || fresh.users[0].GetRoles()[0] != "reader" {
		t.Errorf("%v, expected %v; anna is %v", fresh.calls, want, fresh.users[0])
	}
	if again, err := to.rights(t.Context()); err != nil || !reflect.DeepEqual(again.Rules, kept.Rules) {
		t.Errorf("rules came back as %v, %v", again, err)
	}
	if hidden, err := (&accessOf{hidden: true}).options(t).rights(t.Context()); hidden != nil || err != nil {
		t.Errorf("a backup by somebody who may not see users: %v %v", hidden, err)
	}
}

func TestARestoreDoesNotMakeTheFirstAdminOfASecureCluster(t *testing.T) {
	fresh := &accessOf{findings: []*adminv1.Finding{{Code: "NO_ADMIN_YET"}}}
	kept := &Access{Users: []User{{Name: "anna", Roles: []string{"admin"}}}}
	_, err := fresh.options(t).restoreAccess(t.Context(), kept, false)
	if !client.IsReason(err, "LAST_ADMIN") || len(fresh.calls) > 0 {
		t.Errorf("got %v after %v, expected LAST_ADMIN before any change", err, fresh.calls)
	}
}
