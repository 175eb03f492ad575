package app

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/scenarios/internal/dependency"
	"github.com/ister-mq/ister/scenarios/internal/postgres"
	"github.com/ister-mq/ister/scenarios/internal/secret"
)

// DependencyError says that the run could not set up a database, an engine or an address.
// The program is not at fault.
type DependencyError struct{ error }

// Unwrap gives the cause.
func (e *DependencyError) Unwrap() error { return e.error }

// dependencies is what a run has set up for Dependencies. Without any, the proxy has nothing behind it.
type dependencies struct {
	server   *postgres.Server   // nil unless the run has started it
	database *postgres.Database // or nil
	services []dependency.Service
	proxy    *dependency.Proxy
	tools    *dependency.Endpoint // for the user's commands
	listings []listing
	secrets  *secret.Scrubber
}

func (a *App) openDependencies(ctx context.Context) error {
	d := &a.dependencies
	n, err := a.config.needs()
	if err != nil {
		return err
	}
	if a.config.Postgres != "" {
		if err := a.openDatabase(ctx, n); err != nil {
			return &DependencyError{err}
		}
	} else {
		a.tellWithheld()
	}
	d.services, d.secrets = n.services, secretsOf(ctx, d.database)
	d.proxy = dependency.New(dependency.Config{Database: d.database, Services: n.services, Key: n.key})
	if d.tools, err = d.proxy.Open("the output command", loopback, nil, nil); err != nil {
		return err
	}
	d.listings, err = a.dependencyListings(ctx)
	return err
}

func (a *App) openDatabase(ctx context.Context, n needs) (err error) {
	d := &a.dependencies
	if n.server == nil {
		if d.server, err = postgres.StartServer(ctx, a.host.Dir); err != nil {
			return err
		}
		n.server = d.server.Config
	}
	d.database, err = postgres.Create(ctx, n.server, n.scripts, a.host.Say)
	return err
}

// close comes after the copies have ended. It tells left of all that it cannot remove.
func (d *dependencies) close(left func(string)) {
	if d.proxy != nil {
		d.proxy.Close()
	}
	var err error
	if d.server != nil {
		err = d.server.Stop()
	} else if d.database != nil {
		err = d.database.Drop()
	}
	if err != nil {
		left(err.Error())
	}
}

// dependencyGrants opens the ports of one process, until it is dead.
func (a *App) dependencyGrants(r *replica, p *process) ([]grant, error) {
	access := a.site.access(r.service)
	endpoint, err := a.dependencies.proxy.Open(p.name, cmp.Or(access.Bind, loopback), p, p.endpoint)
	if err != nil {
		return nil, err
	}
	a.workers.Go(func() {
		<-p.dead
		endpoint.Close()
	})
	return a.dependencies.grants(endpoint, cmp.Or(access.Host, loopback)), nil
}

// commandGrants are those of the user's commands, such as the output command.
func (a *App) commandGrants() []grant {
	return append(a.sharedGrants(), a.dependencies.grants(a.dependencies.tools, loopback)...)
}

func (d *dependencies) grants(e *dependency.Endpoint, host string) (grants []grant) {
	if d.database != nil {
		grants = postgresGrants(d.database, host, e.Port(dependency.Postgres))
	}
	for _, s := range d.services {
		address := "http://" + net.JoinHostPort(host, strconv.Itoa(e.Port(s.Name))) + s.Path()
		grants = append(grants, grant{s.Name + "_url", strings.ToUpper(s.Name) + "_URL", address})
	}
	return grants
}

// escaped is a text as any part of a URL, for libpq and for JDBC.
func escaped(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }

func postgresGrants(d *postgres.Database, host string, port int) []grant {
	place, login, query := net.JoinHostPort(host, strconv.Itoa(port))+"/"+d.Name, escaped(d.User), "?user="+escaped(d.User)
	if d.Password != "" {
		login, query = login+":"+escaped(d.Password), query+"&password="+escaped(d.Password)
	}
	grants := []grant{
		{"postgres", "DATABASE_URL", "postgresql://" + login + "@" + place + "?sslmode=disable"},
		{"postgres_jdbc", "JDBC_DATABASE_URL", "jdbc:postgresql://" + place + query + "&sslmode=disable"},
		{"postgres_host", "PGHOST", host}, {"postgres_port", "PGPORT", strconv.Itoa(port)},
		{"postgres_database", "PGDATABASE", d.Name}, {"postgres_user", "PGUSER", d.User},
		{"postgres_password", "PGPASSWORD", d.Password}, {"", "PGSSLMODE", "disable"},
	}
	// What the user has set for the real server would lead around the proxy, or insist on TLS.
	for _, g := range []grant{
		{"", "PGHOSTADDR", host}, {"", "PGCHANNELBINDING", "disable"}, {"", "PGGSSENCMODE", "disable"},
		{"", "PGSSLNEGOTIATION", "postgres"}, {"", "PGSSLCERTMODE", "disable"}, {"", "PGSSLROOTCERT", ""},
	} {
		if os.Getenv(g.variable) != "" {
			grants = append(grants, g)
		}
	}
	return grants
}

// secretsOf returns the Scrubber of the run, which then also knows the password of the database.
func secretsOf(ctx context.Context, d *postgres.Database) *secret.Scrubber {
	secrets := secret.FromContext(ctx)
	if d != nil {
		secrets.Spare(d.User)
		secrets.Add(d.Password)
	}
	return secrets
}

// unreached explains missing outputs by a dependency that the program has not used, or that has failed it; or is "".
func (a *App) unreached() (hint string) {
	d := &a.dependencies
	explain := func(name, source string) {
		if isReached, problem := d.proxy.Reached(name); !isReached {
			hint += fmt.Sprintf("; it has not connected to %s, whose address it must take from %s", name, source)
		} else if problem != "" {
			hint += fmt.Sprintf("; the last error of %s: %s", name, excerpt(problem))
		}
	}
	if d.database != nil {
		explain(dependency.Postgres, "$DATABASE_URL, the PG* variables or {{postgres}}")
	}
	for _, s := range d.services {
		explain(s.Name, fmt.Sprintf("$%s_URL or {{%s_url}}", strings.ToUpper(s.Name), s.Name))
	}
	return hint
}
