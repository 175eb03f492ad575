//go:build browser

package console

import (
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/testkit/chromium"
)

// The names have each character that a topic may have and that means something in a regular expression.
func TestATopicIsDeletedOnlyByItsName(t *testing.T) {
	address := startBroker(t)
	admin, err := client.New(client.Options{Endpoints: []string{address}})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	p := &person{t: t, browser: chromium.Start(t), ui: "http://" + address + "/ui/"}
	p.goTo("#/")
	p.see("1 of 1")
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
	for _, complaint := range p.complaints {
		t.Error(complaint)
	}
}

// A browser checks nothing where a pattern is not valid, so each field with a pattern is tried.
func TestAThrottleThatIsNoRateIsNotSent(t *testing.T) {
	p := &person{t: t, browser: chromium.Start(t), ui: "http://" + startBroker(t) + "/ui/"}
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
