//go:build browser

package console

import "testing"

// loggedOut matches the requests that are refused for lack of a session.
const loggedOut = `/ui/state: .* 503|status of 401`

func (p *person) logIn(user string) {
	p.t.Helper()
	p.write("user", user)
	p.write("password", "a long password")
	p.click("Log in")
	p.see("Log out")
}

// openWithUsers is openOrders with authorization on, at the login form. The shell is that of the admin anna.
func openWithUsers(t *testing.T) (*person, func(line string)) {
	t.Helper()
	p, shell := openOrders(t)
	p.expect(loggedOut + `|/ui/records.* 503`)
	shell(`echo 'a long password' >password
		ister consume orders --group billing --count 60
		ister admin users create anna --role admin --password-file password
		ister admin users create olga --role operator --password-file password
		ister admin users create bob --password-file password
		ister admin acls allow bob write topic:orders
		ister admin context add lab --admin-addr "$ISTER_ADMIN_ENDPOINT"
		unset ISTER_ADMIN_ENDPOINT
		ister admin login anna --password-file password
		ister admin access enable`)
	return p, func(line string) { shell("unset ISTER_ADMIN_ENDPOINT; " + line) }
}

func TestRecordsLeaveEveryTabWithTheirUser(t *testing.T) {
	p, _ := openWithUsers(t)
	p.logIn("anna")
	p.see("order 59.")
	p.click("Produce a record")
	p.write("value", "a draft")
	// This tab now counts as hidden, so it does not refresh.
	p.browser.Evaluate(`Object.defineProperty(document, "hidden", {value: true}), true`, new(bool))

	goBack := p.browser.NewTab()
	p.goTo("#/topics")
	p.click("Log out")
	p.logIn("bob")
	goBack()
	p.waitFor("the records and the form to be gone", `!/order 59|a draft|anna/.test(document.body?.textContent ?? "anna")`)

	// The console of another broker on the same host shares the cookie, and can tell this tab nothing.
	p.browser.Call("Page.bringToFront", nil, nil)
	p.click("Log out")
	p.logIn("anna")
	p.see("order 59.")
	p.browser.Evaluate(`fetch("/ui/login", {method: "POST", body: '{"user":"bob","password":"a long password"}'})
		.then((r) => r.ok)`, new(bool))
	p.see("You may not read the records of this topic.")
	p.lacks("order 59.", "anna")
}

func TestEachUserHasAWayOn(t *testing.T) {
	p, shell := openWithUsers(t)
	p.goTo("#/groups/billing")
	p.logIn("olga")
	p.see("To reset its offsets, you need read on the group and on its topics.")
	p.click("Log out")
	p.see("Log in")

	p.goTo("")
	p.logIn("bob") // He may not describe the cluster.
	p.see("/default/orders")
	p.lacks("NOT_AUTHORIZED", "Overview", "Brokers", "Create a topic")
	p.follow("#/users")
	p.click("Change your password")
	p.write("password", "not his password")
	p.write("next", "another password")
	p.click("Change it")
	p.see("LOGIN_FAILED")
	p.write("password", "a long password")
	p.click("Change it")
	p.write("user", "bob")
	p.write("password", "another password")
	p.click("Log in")
	p.see("You are User:bob")

	shell("ister admin users delete bob")
	p.see("Your session has ended")
	p.lacks("ister admin")
	p.logIn("anna")
	p.clickInRow("olga", "Delete")
	p.waitFor("the focus on Cancel", `document.activeElement.id === "dialog-no"`)
}
