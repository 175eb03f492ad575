//go:build browser

package console

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// hostileNames are valid as a subject, a user and a group. Each would break a page, a URL or a command line that
// took it as it is.
var hostileNames = []string{
	`<img src=x onerror=alert(1)>`, `it's "q" \ $(exit 9) ` + "`topics list`", "a/b/../c?version=7#d&e=f", "100%", "%2F%zz",
	"..", ".", "-x", "שלום (1)", "constructor", strings.Repeat("W", 250),
}

// reversed has a control character that displays what follows it from right to left. Only subjects can have one.
const reversed = "invoice\u202egpj.exe"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// quote is a string of JavaScript.
func quote(s string) string {
	raw, _ := json.Marshal(s)
	return string(raw)
}

// follow goes to a page as a link does, without loading the console anew. What the last page showed is gone at once.
func (p *person) follow(page string) {
	p.t.Helper()
	p.browser.Evaluate(fmt.Sprintf(`document.getElementById("content").replaceChildren(),
		history.pushState(null, "", %s), window.dispatchEvent(new Event("hashchange"))`, quote(page)), new(bool))
}

// clickInRow presses a link or a button in the row whose cells have this name. Without a label it presses the name.
func (p *person) clickInRow(name, label string) {
	p.t.Helper()
	p.waitFor(label+" in the row of "+name, fmt.Sprintf(`(() => {
		const [name, label] = [%s, %s];
		const cell = [...document.querySelectorAll("main td bdi")].find((e) => e.textContent === name);
		const target = [...(cell?.closest("tr").querySelectorAll("a, button") ?? [])].find((e) => e.textContent === (label || name) && !e.disabled);
		target?.click();
		return target;
	})()`, quote(text.Show(name)), quote(label)))
}

// isIntact checks that no name has become markup, reorders the page, or pushes it out of the window.
func (p *person) isIntact() {
	p.t.Helper()
	var flaws []string
	p.browser.Evaluate(`Object.entries({
		markup: document.querySelector("body img, body script"),
		reordered: /\u202e/.test(document.body.innerText + document.title),
		overflow: [document.documentElement, ...document.querySelectorAll(".card, dialog[open]")].some((e) => e.scrollWidth > e.clientWidth + 1),
	}).filter(([, has]) => has).map(([flaw]) => flaw)`, &flaws)
	if len(flaws) > 0 {
		p.picture("failed")
		p.t.Fatalf("the page has %q", flaws)
	}
}

// finish carries out the open dialog: by its button, or by typing the command that it shows.
func (p *person) finish(button string, byCommand bool, shell func(string)) {
	p.t.Helper()
	p.see("The same on the command line")
	p.isIntact()
	if byCommand {
		var command string
		p.browser.Evaluate(`document.querySelector("dialog form > pre").textContent`, &command)
		shell(command)
		button = "Cancel"
	}
	p.click(button)
	p.waitFor("the dialog to close", `!document.querySelector("dialog form")`)
}

func (p *person) lacks(texts ...string) {
	p.t.Helper()
	var page string
	p.browser.Evaluate(`document.body.innerText`, &page)
	for _, one := range texts {
		if strings.Contains(page, one) {
			p.t.Errorf("the page has %q:\n%s", one, page)
		}
	}
}

func (p *person) tick(role string) {
	p.t.Helper()
	p.waitFor("the box of "+role, fmt.Sprintf(`(() => {
		const box = [...document.querySelectorAll("dialog[open] [type=checkbox]")].find((b) => b.value === %s);
		box?.click();
		return box;
	})()`, quote(role)))
}

func orderSchema(fields string) string {
	return `{"type":"record","name":"Order","doc":"<img src=x>\u202e","fields":[{"name":"id","type":"long"}` + fields + `]}`
}

func TestSubjectsOfAnyNameByClicks(t *testing.T) {
	p, admin, shell := openConsole(t)
	registry, subjects := admin.Schemas(), append(slices.Clone(hostileNames), reversed)
	p.follow("#/schemas")
	p.see("There are no subjects.")
	p.see("schema registry port is off")
	for _, subject := range subjects {
		p.follow("#/schemas")
		p.click("Register a schema")
		p.write("subject", subject)
		p.write("text", strings.ReplaceAll(orderSchema(""), `\u202e`, "\u202e"))
		p.click("Register")
		p.see("Version 1 (latest), schema ID 1")
	}
	p.follow("#/schemas")
	p.see(text.Show(reversed))
	p.isIntact()
	for i, subject := range subjects {
		p.follow("#/schemas")
		p.clickInRow(subject, "")
		p.waitFor("the heading", `document.querySelector("h1").textContent === `+quote(text.Show(subject)))
		p.see(`"doc": "<img src=x>`)
		p.isIntact()
		p.click("Set compatibility")
		p.write("level", "FULL")
		p.finish("Set it", i%2 == 0, shell)
		if level, err := registry.Level(t.Context(), subject); level != "FULL" {
			t.Fatalf("%q has the level %q, %v", subject, level, err)
		}
		p.click("Delete subject")
		p.finish("Delete it", i%2 == 1, shell)
		p.waitFor("the list", `location.hash === "#/schemas" || `+fmt.Sprint(i%2 == 1))
		left, err := registry.Subjects(t.Context(), false)
		if err != nil || slices.Contains(left, subject) || len(left) != len(subjects)-i-1 {
			t.Fatalf("after deleting %q there are %q, %v", subject, left, err)
		}
	}
	p.expect(`/ui/schemas\?subject=.* 404`) // A page may be read again after its subject is deleted.
	p.goTo("#/schemas/100%")                // as a person may type it
	p.see("Subject '100%' not found")
}

func TestVersionsOfASubjectByClicks(t *testing.T) {
	p, admin, _ := openConsole(t, "--schema-registry-addr", "127.0.0.1:0")
	_, err := admin.Schemas().Register(t.Context(), "money",
		client.Schema{Text: `{"type":"record","name":"Money","fields":[{"name":"cents","type":"long","default":9007199254740993}]}`}, false)
	check(t, err)
	order := func(more string) string {
		return `{"type":"record","name":"Order","fields":[{"name":"total","type":"Money"}` + more + `]}`
	}
	_, err = admin.Schemas().Register(t.Context(), "orders-value",
		client.Schema{Text: order(""), References: []client.SchemaReference{{Name: "Money", Subject: "money", Version: 1}}}, false)
	check(t, err)
	p.goTo("#/schemas")
	p.see("orders-value")
	p.lacks("port is off")
	p.clickInRow("orders-value", "")
	p.click("Register a new version")
	p.write("text", order(`,{"name":"note","type":"string"}`))
	p.click("Register")
	p.expect(`/ui/schemas: .* 409|version=1: .* 404`)
	p.see("Against version 1, at the level BACKWARD: ") // The dialog stays, so that the text can be corrected.
	p.lacks("errorType", "oldSchema")
	p.write("text", order(`,{"name":"note","type":["null","string"],"default":null}`))
	p.click("Register")
	p.see("Version 2 (latest), schema ID 3")
	p.picture("schema")
	p.clickInRow("money", "")
	p.see(`"default": 9007199254740993`)
	p.goTo("#/schemas/orders-value?version=1")
	p.see("Version 1, schema ID 2")
	p.click("Delete version")
	p.click("Delete it")
	p.see("Version 2 (latest)")
	if versions, err := admin.Schemas().Versions(t.Context(), "orders-value", false); !slices.Equal(versions, []int32{2}) {
		t.Errorf("the versions are %v, %v", versions, err)
	}
}

func TestUsersAndACLsOfAnyNameByClicks(t *testing.T) {
	p, admin, shell := openConsole(t)
	for _, name := range hostileNames {
		p.follow("#/users")
		p.click("Create a user")
		p.write("name", name)
		p.tick("reader")
		p.click("Create it")
		p.see("Copy it now")
		p.isIntact()
		p.click("Close")
		p.waitFor("the password to be gone", `!document.getElementById("password")`)
		p.clickInRow(name, "ACLs")
		p.click("Add an ACL")
		p.write("type", "group")
		p.write("name", name+"*")
		p.finish("Add it", true, shell)
	}
	p.follow("#/users")
	p.see("Authorization is off")
	p.isIntact()
	p.follow("#/acls")
	p.see("prefixed")
	p.isIntact()
	p.click("Add an ACL")
	p.write("principal", reversed)
	p.write("name", "orders")
	p.click("Add it")
	p.expect(`/ChangeRules: .* 400`)
	p.see("printable characters")
	p.isIntact()
	p.write("principal", "anna")
	p.write("name", "*.pii")
	p.click("Add it")
	p.see("could never match")
	p.write("action", "write")
	p.write("type", "group")
	p.write("name", "g")
	p.click("Add it")
	p.see("no request needs write on a group")
	p.click("Cancel")

	for i, name := range hostileNames {
		p.follow("#/acls")
		p.clickInRow("User:"+name, "Remove")
		p.finish("Remove it", i%2 == 0, shell)
		p.waitFor("the ACL to be gone", fmt.Sprintf(`document.querySelectorAll("main tbody tr").length === %d`, len(hostileNames)-i-1))
		p.follow("#/users")
		p.clickInRow(name, "Roles")
		p.tick("reader")
		p.tick("writer")
		p.finish("Change them", i%2 == 1, shell)
		acls, err := admin.Access.ListRules(t.Context(), &adminv1.ListRulesRequest{})
		check(t, err)
		users, err := admin.Access.ListUsers(t.Context(), &adminv1.ListUsersRequest{})
		check(t, err)
		isChanged := func(u *adminv1.User) bool {
			return u.GetName() == name && slices.Equal(u.GetRoles(), []string{"writer"})
		}
		if left := len(hostileNames) - i; len(acls.GetRules()) != left-1 || len(users.GetUsers()) != left ||
			!slices.ContainsFunc(users.GetUsers(), isChanged) {
			t.Fatalf("after the changes of %q there are %v and %v", name, acls, users)
		}
		p.clickInRow(name, "Delete")
		p.finish("Delete it", i%2 == 0, shell)
		p.waitFor("the user to be gone", fmt.Sprintf(`document.querySelectorAll("main > div tbody tr").length === %d`, len(hostileNames)-i-1))
	}
	p.see("There are no users.")
}

// Each user sees and is offered what their ACLs allow, and nothing that the user before them saw.
func TestPagesRespectTheRightsOfWhoIsLoggedIn(t *testing.T) {
	p, _, shell := openConsole(t)
	shell(`echo 'a long password' >password
		ister admin topics create orders salaries
		echo confidential | ister produce orders
		for topic in orders salaries; do echo '"string"' | ister admin schemas register $topic-value -; done
		ister admin users create anna --role admin --password-file password
		for user in auditor billing; do ister admin users create $user --password-file password; done
		ister admin acls allow auditor describe cluster.access
		ister admin acls allow billing write topic:orders
		ister admin acls allow billing describe-configs topic:orders
		ister admin acls allow Role:payments read 'group:pay-*' --from 10.0.0.0/8
		ister admin acls deny 'User:*' delete topic:salaries
		ister admin context add lab --admin-addr "$ISTER_ADMIN_ENDPOINT"
		unset ISTER_ADMIN_ENDPOINT
		ister admin login anna --password-file password
		ister admin access enable`)
	visit := func(page, want string) {
		p.follow(page)
		p.see(want)
	}
	p.expect(loggedOut + `|/ui/schemas.* 403`)
	p.goTo("#/schemas")
	p.logIn("anna")
	p.see("salaries-value")
	p.see("Set default compatibility")
	visit("#/users", "Create a user")
	visit("#/acls", "Role:payments")
	p.picture("acls")
	p.click("Add an ACL")
	p.write("principal", "billing")
	p.write("type", "group")
	p.write("name", "billing")
	p.finish("Add it", false, shell)
	p.see("User:billing\tallow\tread\tgroup\tbilling\tliteral\t*")
	visit("#/topics/orders", "confidential")
	p.click("Log out")

	p.logIn("billing")
	p.see("You may not read the records of this topic.")
	p.lacks("confidential", "Add partitions", "Edit a config", "Delete")
	visit("#/schemas", "orders-value")
	p.lacks("salaries", "Set default compatibility")
	visit("#/schemas/orders-value", "Register a new version")
	p.lacks("Delete subject", "Set compatibility")
	visit("#/schemas/salaries-value", "NOT_AUTHORIZED")
	var status int
	p.browser.Evaluate(`fetch("/ui/schemas", {method: "POST", body: '{"action":"delete","subject":"orders-value"}'}).then((r) => r.status)`, &status)
	if status != 403 {
		t.Errorf("a deletion without its button got the status %d", status)
	}
	visit("#/users", "You are User:billing")
	p.lacks("anna", "Create a user")
	visit("#/acls", "Check access")
	p.lacks("Role:payments", "Add an ACL")
	p.click("Check access")
	p.write("action", "write")
	p.write("name", "orders")
	p.click("Check")
	p.see("Allowed")
	p.click("Close")
	p.click("Log out")

	p.logIn("auditor")
	p.see("Role:payments")
	p.lacks("Add an ACL", "Remove")
	visit("#/users", "SCRAM-SHA-256")
	p.lacks("Create a user", "New password", "Delete")
	visit("#/brokers", "NOT_AUTHORIZED")
}
