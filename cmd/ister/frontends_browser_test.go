//go:build browser

package main

import (
	"fmt"

	"github.com/ister-mq/ister/internal/testkit/chromium"
)

func init() { frontEnds["console"] = viaConsole }

// clickThrough runs the action of a button, fills in and confirms its dialog, and returns the refusal that the page
// shows. The action is called directly, since the page has no button for a broker that is not there.
const clickThrough = `(async (name, id, address) => {
	const { actions } = await import("/ui/brokers.js");
	const { refusal } = await import("/ui/dialog.js");
	const box = document.getElementById("dialog");
	box.close();
	box.replaceChildren();
	let refusedInForm;
	const staysOpen = new Promise((done) => { refusedInForm = done; });
	const person = setInterval(() => {
		if (!box.open) return;
		if (box.querySelector("#problem [role=alert]")) return refusedInForm();
		const field = box.querySelector("input[name=address]");
		if (field) field.value = address;
		box.querySelector("#dialog-yes")?.click();
	}, 20);
	let shown;
	try {
		await Promise.race([staysOpen, actions[name]({ id }, await (await fetch("/ui/state")).json())]);
		shown = box.open && box.querySelector("[role=alert]");
	} catch (error) {
		shown = refusal(error);
	} finally {
		clearInterval(person);
	}
	if (!shown) return {};
	const advice = shown.querySelector("p");
	advice.querySelectorAll("code").forEach((code) => code.replaceWith("\x60" + code.textContent + "\x60"));
	return { Reason: shown.querySelector(":scope > p.dim").textContent, Advice: advice.textContent.slice("What to do: ".length, -1) };
})(%q, %d, %q)`

func viaConsole(c *crew) frontEnd {
	actions := map[string]string{
		"add": "addBroker", "promote": "promote", "drain": "drain", "remove": "remove", "replace": "replaceBroker",
	}
	browser := chromium.Start(c.t)
	browser.Open("http://" + c.brokers[0].admin + "/ui/")
	return func(r request) (got refused, isOffered bool) {
		if actions[r.change] == "" {
			return got, false // The console takes a broker away by drain and remove.
		}
		browser.Evaluate(fmt.Sprintf(clickThrough, actions[r.change], r.id, r.address), &got)
		return got, true
	}
}
