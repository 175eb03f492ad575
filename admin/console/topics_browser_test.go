//go:build browser

package console

import (
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// The names have each character that a topic may have and that means something in a regular expression.
func TestATopicIsDeletedOnlyByItsName(t *testing.T) {
	address := startBroker(t)
	admin, err := client.New(client.Options{Endpoints: []string{address}})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	p := newPerson(t, address)
	p.goTo("#/")
	p.see("1 of 1")
	p.expect(`/DescribeTopic: .* 404`) // A page may be read again after its topic is deleted.
	for _, name := range []string{"/default/payments-prod", "/default/v1.orders", "/default/plain_1"} {
		if _, err := admin.Topics.CreateTopic(t.Context(), &adminv1.CreateTopicRequest{Name: name}); err != nil {
			t.Fatal(err)
		}
		exists := func() bool {
			_, err := admin.Topics.DescribeTopic(t.Context(), &adminv1.DescribeTopicRequest{Name: name})
			if err != nil && !client.IsReason(err, "TOPIC_NOT_FOUND") {
				t.Fatal(err)
			}
			return err == nil
		}
		p.goTo("#/topics/" + name)
		p.click("Delete")
		for _, slip := range []string{"/default/payments-test", "/default/v1xorders", name + "2", name[:len(name)-1], ".*"} {
			p.write("name", slip)
			p.click("Delete it")
			p.see(`You typed "` + slip + `"`)
			if !exists() {
				t.Fatalf("%q deleted %s", slip, name)
			}
		}
		p.write("name", name)
		p.click("Delete it")
		p.waitFor("the list", `location.hash === "#/topics"`)
		if exists() {
			t.Errorf("%s is not deleted", name)
		}
	}
}

// A browser checks nothing where a pattern is not valid, so each field with a pattern is tried.
func TestAThrottleThatIsNoRateIsNotSent(t *testing.T) {
	p := newPerson(t, startBroker(t))
	p.goTo("#/")
	p.see("1 of 1")
	p.goTo("#/operations")
	p.click("Set throttle")
	for typed, isValid := range map[string]bool{"auto": true, "off": true, "1.5": true, "5O": false, "of": false} {
		p.write("speed", typed)
		var got bool
		p.browser.Evaluate(`document.querySelector("dialog[open] form").checkValidity()`, &got)
		if got != isValid {
			t.Errorf("%q is valid: %v", typed, got)
		}
	}
}

func TestARefusalKeepsTheForm(t *testing.T) {
	p, _, shell := openConsole(t)
	shell(`ister admin topics create prices --partitions 1 --config cleanup.policy=compact
		echo '"long"' | ister admin schemas register prices-value -`)
	p.expect(`(CreateTopic|AlterTopic|AddPartitions|CreateUser|/ui/records|/ui/schemas): .* (400|409|503)`)
	for _, c := range []struct {
		page, button, goOn, want string
		typed                    map[string]string
	}{
		{"topics", "Create a topic", "Create it", "TOPIC_EXISTS", map[string]string{"name": "prices"}},
		{"topics/prices", "Edit a config", "Change it", "soon", map[string]string{"setting": "retention.ms", "value": "soon"}},
		{"topics/prices", "Add partitions", "Add them", "2000000000", map[string]string{"partitions": "2000000000"}},
		{"topics/prices", "Produce a record", "Produce it", "no record without a key", map[string]string{"value": "1"}},
		{"topics/prices", "Produce a record", "Produce it", "expected name=value", map[string]string{"headers": "a: b"}},
		{"topics/prices", "Produce a record", "Produce it", "the value", map[string]string{"value": "{}", "schema": "latest"}},
		{"operations", "Set throttle", "Set it", "expected at most", map[string]string{"speed": "99999999999999999"}},
		{"users", "Create a user", "Create it", "white space", map[string]string{"name": "bob "}},
		{"schemas", "Register a schema", "Register", "white space", map[string]string{"subject": "a-value ", "text": `"int"`}},
	} {
		p.follow("#/" + c.page)
		p.click(c.button)
		for field, text := range c.typed {
			p.write(field, text)
		}
		p.click(c.goOn)
		p.waitFor(c.want+" in the form", `document.querySelector("dialog[open] #problem")?.innerText.includes(`+quote(c.want)+`)`)
		for field, text := range c.typed {
			p.waitFor("what was typed", `document.querySelector("dialog form").elements[`+quote(field)+`].value === `+quote(text))
		}
		p.click("Cancel")
		p.waitFor("the focus on "+c.button, `document.activeElement.innerText === `+quote(c.button))
	}
	for page, want := range map[string]string{"operations/x": "expected an id such as op-2", "brokers/1e9": "expected an id"} {
		p.follow("#/" + page)
		p.see(want)
	}
	p.follow("#/topics/prices")
	p.click("Edit a config")
	p.write("setting", "cleanup.policy")
	p.write("value", "compact, delete")
	p.finish("Change it", true, shell)
}

func TestATopicThatIsCreatedAgainHasNoRecords(t *testing.T) {
	p, shell := openOrders(t)
	p.seeRecords(20)
	p.expect(`/DescribeTopic: .* 404`)
	shell("ister admin topics delete orders; ister admin namespaces create hr; ister admin topics create orders /hr/pay")
	p.see("There are no records.")
	p.follow("#/topics")
	p.write("search", "hr.pay")
	p.click("Search")
	p.waitFor("one topic", `document.querySelector("main tbody")?.innerText.startsWith("/hr/pay")`)
}
