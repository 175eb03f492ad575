package app

import (
	"os/exec"
	"slices"
	"testing"

	"github.com/ister-mq/ister/admin/client"
)

func TestProcessesInheritTheUsersClusterOnlyIfTheRunIsAttached(t *testing.T) {
	for name, ofRun := range map[string]string{
		client.ContextVariable: "", client.EndpointVariable: "b1:1,b2:1",
		client.TokenVariable: "", client.CAVariable: "", client.CertificateVariable: "",
	} {
		t.Setenv(name, "exported")
		for _, c := range []struct {
			isAttached bool
			env        []string
			want       string
		}{{false, nil, ofRun}, {true, nil, "exported"}, {false, []string{name + "=given"}, "given"}} {
			a := &App{host: Host{IsAttached: c.isAttached, Admins: func() []string { return []string{"b1:1", "b2:1"} }}}
			a.config.Env = c.env
			r := &replica{app: a, service: &service{command: []string{"program", "argument"}}}
			for what, cmd := range map[string]*exec.Cmd{
				"a copy": r.command(t.Context(), nil), "a command": {Env: a.environment(nil)},
			} {
				if !slices.Contains(cmd.Environ(), name+"="+c.want) {
					t.Errorf("%+v: %s has another %s", c, what, name)
				}
			}
		}
	}
}

func TestProcessesInheritNoAddressOfARealStore(t *testing.T) {
	const ofRun = "http://127.0.0.1:8081"
	for name, want := range map[string]string{"DATABASE_URL": "", "JDBC_DATABASE_URL": "", RegistryVariable: ofRun} {
		t.Setenv(name, "exported")
		for given, want := range map[string]string{"OTHER=1": want, name + "=given": "given"} {
			a := &App{registry: ofRun, host: Host{Admins: func() []string { return nil }}}
			a.config.Env = []string{given}
			r := &replica{app: a, service: &service{command: []string{"program", "argument"}}}
			for what, cmd := range map[string]*exec.Cmd{
				"a copy": r.command(t.Context(), a.sharedGrants()), "a command": {Env: a.environment(nil)},
			} {
				if !slices.Contains(cmd.Environ(), name+"="+want) {
					t.Errorf("with --env %s, %s does not have %s=%s", given, what, name, want)
				}
			}
		}
	}
}
