//go:build browser

package console

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/testkit/chromium"
)

// clickable names the cluster for the process that clicks; scenarios set it for their commands.
const clickable = "SCENARIO_ADMIN"

// waitingBrokers names two new brokers for it. The outer test starts them, since they must run until the verdict.
const waitingBrokers = "WAITING_BROKERS"

const binaries = "../../bin"

// TestScalingByClicks adds a broker, drains and removes another, and replaces a third, all by clicking, while a
// scenario writes and reads. The scenario's verdict is the test's: nothing lost, doubled or out of order. The
// scenario runs this same test as its command, which then finds a cluster and clicks.
func TestScalingByClicks(t *testing.T) {
	if endpoints := os.Getenv(clickable); endpoints != "" {
		scaleByClicks(t, strings.Split(endpoints, ",")[0])
		return
	}
	myself, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	during := fmt.Sprintf("%s=%s,%s %s -test.run '^%s$' -test.v -test.timeout 4m",
		waitingBrokers, startWaiting(t), startWaiting(t), myself, t.Name())
	runs := t.TempDir()
	run := exec.Command(binaries+"/scenario", "run", "delivery-check", "--ister-bin", binaries+"/ister", "--runs-dir", runs, "--quiet",
		"--param", "during="+during, "--param", "within=4m")
	if out, err := run.CombinedOutput(); err != nil {
		logs, _ := filepath.Glob(filepath.Join(runs, "*", "hand", "*.log"))
		for _, log := range logs {
			said, _ := os.ReadFile(log)
			t.Logf("%s", said)
		}
		t.Fatalf("%v\n%s", err, out)
	}
}

func scaleByClicks(t *testing.T, endpoint string) {
	p := newPerson(t, strings.TrimPrefix(strings.TrimSuffix(endpoint, "/"), "http://"))
	p.expect(`net::ERR_CONNECTION|status of 503|GetDrainCertificate|RemoveNode`) // Two brokers leave under the page.
	address, replacement, _ := strings.Cut(os.Getenv(waitingBrokers), ",")

	p.goTo("#/brokers")
	p.waitFor("a bar for each disk", `document.querySelectorAll(".loads figure:last-child .now").length >= 3`)
	p.see("100 %")
	p.see("Client load")
	p.click("Add a broker")
	p.write("address", address)
	p.see("ister admin brokers add " + address)
	p.click("Add it")
	p.waitFor("the balance", `/rebalance.*succeeded/.test(document.body.innerText)`)

	p.click("Set throttle")
	p.write("speed", "500")
	p.see("ister admin cluster moves throttle 500MiB")
	p.click("Set it")
	p.see("The replication throttle is 500 MiB/s per broker.")
	p.click("Set throttle")
	p.see("ister admin cluster moves throttle 500MiB") // The dialog begins with what the cluster says.
	p.click("Cancel")
	p.waitFor("the link for keyboards to stay on the page", `(document.querySelector(".skip").click(),
		location.hash === "#/operations" && document.activeElement.id === "content")`)

	p.goTo("#/")
	p.see("4 of 4 brokers online")
	p.see("3 of 3 voters online") // As after brokers add: a fourth voter would be of no use.
	p.waitFor("the traffic", `document.querySelector(".chart .line")?.getAttribute("d").split("L").length > 4`)
	p.picture("overview")

	p.goTo("#/brokers/2")
	p.click("Drain")
	p.see("Drain broker 2")
	p.picture("plan")
	p.click("Drain it")
	p.see("It is safe to remove")
	p.picture("removal")
	p.click("Remove permanently")
	p.click("Remove it")
	p.see("Add a broker")
	p.browser.Evaluate(`location.origin + "/ui/"`, &p.ui) // the removed broker may have served the page
	p.goTo("#/")
	p.see("3 of 3 brokers online")

	p.goTo("#/brokers/3")
	p.click("Replace")
	p.write("address", replacement)
	p.click("Replace it")
	p.see("unload 3")
	p.goTo("#/")
	p.see("3 of 3 brokers online")

	p.goTo("#/topics//default/delivery-check-1")
	p.see("Newest first")
}

// startWaiting starts a broker that waits to be added, and returns its admin address.
func startWaiting(t *testing.T) string { return startBroker(t, "--join") }

// startBroker starts a broker on free ports, and returns its admin address.
func startBroker(t *testing.T, flags ...string) string {
	t.Helper()
	return startProcess(t, flags...).admin
}

type brokerProcess struct {
	*os.Process
	admin string
}

func startProcess(t *testing.T, flags ...string) brokerProcess {
	t.Helper()
	const anyPort = "127.0.0.1:0"
	broker := exec.Command(binaries+"/ister", "broker", "--data-dir", t.TempDir(), "--broker-addr", anyPort, "--admin-addr", anyPort, "--raft-addr", anyPort, "--log-format", "json")
	broker.Args = append(broker.Args, flags...)
	log, err := broker.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := broker.Start(); err != nil {
		t.Fatalf("%v; make build makes the binaries", err)
	}
	t.Cleanup(func() {
		_ = broker.Process.Kill()
		_ = broker.Wait()
	})
	lines := bufio.NewScanner(log)
	for lines.Scan() {
		var line struct{ Msg, Admin string }
		if json.Unmarshal(lines.Bytes(), &line) == nil && line.Msg == "ister node started" {
			go func() {
				for lines.Scan() { // it must be able to write on
				}
			}()
			return brokerProcess{broker.Process, line.Admin}
		}
	}
	t.Fatal("the broker ended before it had started")
	return brokerProcess{}
}

// person uses the page as people do: by what stands on it.
type person struct {
	t        *testing.T
	browser  *chromium.Browser
	ui       string
	expected []*regexp.Regexp
}

// newPerson opens a browser for the console at an admin address. Any error in the browser's log fails the test, except
// those of requests that the test has said will fail.
func newPerson(t *testing.T, address string) *person {
	t.Helper()
	p := &person{t: t, browser: chromium.Start(t), ui: "http://" + address + "/ui/"}
	p.resize(1280, 800)
	t.Cleanup(func() {
		for _, logged := range p.browser.Errors() {
			isExpected := slices.ContainsFunc(p.expected, func(e *regexp.Regexp) bool { return e.MatchString(logged) })
			if !isExpected || !strings.Contains(logged, ": Failed to load resource: ") {
				t.Errorf("the browser has logged %s", logged)
			}
		}
	})
	return p
}

// expect names requests that will fail, by a regular expression for "URL: why". A browser logs every refusal.
func (p *person) expect(failed string) { p.expected = append(p.expected, regexp.MustCompile(failed)) }

func (p *person) resize(width, height int) {
	p.browser.Call("Emulation.setDeviceMetricsOverride",
		map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false}, nil)
}

func (p *person) goTo(page string) {
	p.t.Helper()
	p.browser.Open("about:blank")
	p.browser.Open(p.ui + page)
}

// waitFor runs an expression in the page until it is true, for at most 55 s: Chromium itself may be silent for a minute.
func (p *person) waitFor(what, expression string) {
	p.t.Helper()
	var found string
	p.browser.Evaluate(fmt.Sprintf(`(async () => {
		for (const until = Date.now() + 55_000; Date.now() < until; await new Promise((done) => setTimeout(done, 50)))
			if (%s) return "";
		return document.body.innerText;
	})()`, expression), &found)
	if found != "" {
		p.picture("failed")
		p.t.Fatalf("waited for %s; the page says:\n%s", what, found)
	}
}

func (p *person) see(text string) {
	p.t.Helper()
	p.waitFor(text, fmt.Sprintf(`(document.body?.innerText ?? "").includes(%q)`, text))
}

// click presses the button with this text; one in a dialog counts before those under it.
func (p *person) click(text string) {
	p.t.Helper()
	p.waitFor("the button "+text, fmt.Sprintf(`(() => {
		const scope = document.querySelector("dialog[open]") || document;
		const button = [...scope.querySelectorAll("button")].find((b) => b.innerText === %q && !b.disabled && !b.form?.disabled);
		button?.focus();
		button?.click();
		return button;
	})()`, text))
}

func (p *person) write(field, text string) {
	p.t.Helper()
	p.waitFor("the field "+field, fmt.Sprintf(`(() => {
		const input = (document.querySelector("dialog[open]") || document).querySelector("[name=" + %q + "]");
		if (input) input.value = %q;
		input?.dispatchEvent(new Event("input", {bubbles: true}));
		return input;
	})()`, field, text))
}

// pictureMax is how large a picture in the documentation may be, in bytes.
const pictureMax = 150_000

// picture shows what is in the window. It goes to the directory in BROWSER_SHOTS, from where the documentation has it.
func (p *person) picture(name string) {
	dir := os.Getenv("BROWSER_SHOTS")
	if dir == "" {
		return
	}
	var shot struct{ Data string }
	p.browser.Call("Page.captureScreenshot", nil, &shot)
	data, err := base64.StdEncoding.DecodeString(shot.Data)
	if err == nil && len(data) > pictureMax && name != "failed" {
		p.t.Errorf("the picture %s has %d bytes, expected at most %d", name, len(data), pictureMax)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "console-"+name+".png"), data, 0o644)
	}
	if err != nil {
		p.t.Error(err)
	}
}
