package app

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ister-mq/ister/scenarios/internal/postgres"
)

func TestAMistakeInTheDependenciesIsNamedWithoutItsPassword(t *testing.T) {
	t.Setenv("PGSERVICE", "")
	const shop = "postgres://app@localhost/shop"
	pay := []string{"pay"}
	for want, d := range map[string]Dependencies{
		"postgres: expected a URL":              {Postgres: "host=db password=s3cret"},
		"postgres: the URL holds a password":    {Postgres: "postgres://app:s3cret@localhost/shop"},
		"postgres_init: there is no database":   {PostgresInit: []string{"schema.sql"}},
		"missing.sql":                           {Postgres: shop, PostgresInit: []string{"missing.sql"}},
		"output_query: there is no database":    {OutputQuery: []string{"select id from paid"}},
		"it has 2 statements":                   {Postgres: shop, OutputQuery: []string{"select 1; select 2"}},
		"it is no query":                        {Postgres: shop, OutputQuery: []string{"delete from paid"}},
		"http: the URL has no name":             {HTTP: []string{"http://app:s3cret@localhost"}},
		"http: the URL of pay has a login":      {HTTP: []string{"pay=http://app:s3cret@localhost"}},
		"http: what follows pay= is no URL":     {HTTP: []string{"pay=localhost:8080"}},
		"is not a name":                         {HTTP: []string{"Pay-1"}},
		"http: pay is named twice":              {HTTP: []string{"pay", "pay"}},
		"http: the name database is taken":      {HTTP: []string{"database"}},
		"output_http: no service is called pai": {HTTP: pay, OutputHTTP: []string{"pai/charges"}},
		"http_key: there is no service":         {HTTPKey: "id"},
		"neither header:NAME nor a field":       {HTTP: pay, HTTPKey: "header:"},
	} {
		_, err := d.needs()
		if _, isNamed := errors.AsType[*SettingError](err); !isNamed || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%+v: got %v, expected %q", d, err, want)
		}
	}
}

func TestAPasswordReachesTheProgramAndNeitherTheSettingsNorItsLog(t *testing.T) {
	t.Setenv("PGSERVICE", "")
	for _, password := range []string{"p@ss w/rd+&=%'?#", "correct-horse", "postgres", "pw"} {
		t.Setenv("PGPASSWORD", "another")
		bare := TakePasswords("postgres://app:" + escaped(password) + "@localhost/shop")
		if bare != "postgres://app@localhost/shop" || os.Getenv("PGPASSWORD") != password {
			t.Errorf("%q: the settings have %s", password, bare)
		}
		d := &postgres.Database{Name: "copy", User: "app", Password: password}
		values := valuesOf(postgresGrants(d, loopback, 1))
		t.Setenv("PGPASSWORD", "")
		if config, err := pgconn.ParseConfig(values["postgres"]); err != nil || config.Password != password {
			t.Errorf("%q: the program gets %s (%v)", password, values["postgres"], err)
		}
		hidden := valuesOf(postgresGrants(&postgres.Database{Name: "copy", User: "app", Password: "X"}, loopback, 1))
		line := func(v map[string]string) string {
			return fmt.Sprintf("%s %s PGPASSWORD=%s", v["postgres"], v["postgres_jdbc"], v["postgres_password"])
		}
		if got := secretsOf(t.Context(), d).Text(line(values)); got != strings.ReplaceAll(line(hidden), "X", "*****") {
			t.Errorf("%q: the log has %s", password, got)
		}
	}
}

func TestASoleColumnIsTheIDWhateverItsName(t *testing.T) {
	for rows, want := range map[string]string{
		`{"order_id":9007199254740993}`:   `{"order":{"no":9007199254740993}}`,
		`{"payload":{"order":{"no":17}}}`: `{"order":{"no":17}}`,
		`{"a":1,"b":2}`:                   `{"a":1,"b":2}`,
	} {
		if got := withSoleColumnAs([]byte(rows+"\n"), place{name: "order.no"}); string(got) != want+"\n" {
			t.Errorf("%s: got %s", rows, got)
		}
	}
}
