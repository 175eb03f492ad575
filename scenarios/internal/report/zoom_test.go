//go:build browser

package report

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/testkit/chromium"
)

// reader uses a page with the mouse and the keyboard.
type reader struct {
	*chromium.Browser
	t   *testing.T
	url string
}

func newReader(t *testing.T, name string) reader {
	t.Helper()
	path := filepath.Join(t.TempDir(), "report.html")
	if err := os.WriteFile(path, pageOf(t, name), 0o600); err != nil {
		t.Fatal(err)
	}
	r := reader{chromium.Start(t), t, "file://" + path}
	r.Call("Emulation.setDeviceMetricsOverride",
		map[string]any{"width": 1280, "height": 800, "deviceScaleFactor": 1, "mobile": false}, nil)
	return r
}

type place struct{ X, Y, Width float64 }

func (r reader) find(selector string) (p place) {
	r.t.Helper()
	r.Evaluate(`(e => {
		e.scrollIntoView({block: 'nearest'});
		return e.getBoundingClientRect().toJSON();
	})(document.querySelector('`+selector+`'))`, &p)
	return p
}

func (r reader) drag(from, to, y float64) {
	for i, kind := range []string{"mousePressed", "mouseMoved", "mouseReleased"} {
		x := []float64{from, to, to}[i]
		r.Call("Input.dispatchMouseEvent", map[string]any{"type": kind, "x": x, "y": y, "button": "left", "clickCount": 1}, nil)
	}
}

func (r reader) click(selector string) {
	r.t.Helper()
	p := r.find(selector)
	r.drag(p.X+p.Width/2, p.X+p.Width/2, p.Y+8)
}

func (r reader) press(key string) {
	r.Call("Input.dispatchKeyEvent", map[string]any{"type": "keyDown", "key": key}, nil)
}

// sees checks the text that is shown of the timeline and the moment. A word after "!" must not be there.
func (r reader) sees(after string, words ...string) {
	r.t.Helper()
	var shown string
	r.Evaluate(`['#period', '#detail'].map(s => document.querySelector(s).innerText).join('\n') + location.hash`, &shown)
	for _, word := range words {
		if word, isAbsent := strings.CutPrefix(word, "!"); strings.Contains(shown, word) == isAbsent {
			r.t.Errorf("after %s, %q (absent: %v) in:\n%s", after, word, isAbsent, shown)
		}
	}
}

func TestTheTimelineZoomsToWhatIsSelected(t *testing.T) {
	r := newReader(t, "outage")
	r.Open(r.url)
	atKill := []string{"18.50 s to 33.50 s", "Do kill", "3.0 s", "b1 → b2", "0 fenced", "b2@25000.", "!b2@45000.", "!Do calm"}
	atCalm := []string{"44.50 s to 47.50 s", "Do calm", "5 ms", "b2@45000.", "!b2@25000.", "!Do kill", "#step-calm"}
	r.sees("opening", atKill...)
	axis, bar := r.find("#axis"), r.find(`.lanes [href="#step-kill"]`)
	if from, length := (bar.X-axis.X)/axis.Width, bar.Width/axis.Width; int(from*1500+0.5) != 150 || int(length*150+0.5) != 100 {
		t.Errorf("a fault from 1.5 s to 11.5 s of 15 s begins at %.3f of the axis, and has %.3f of it", from, length)
	}

	r.click(`#steps [href="#step-calm"]`)
	r.sees("a click on a step", atCalm...)
	r.press("ArrowUp")
	r.sees("the key up", "Do back", "#step-back")
	r.press("Escape")
	r.sees("Esc", "0.00 s to 60.00 s", "The whole run", "b2@25000.", "b2@45000.")
	r.press("+")
	r.sees("the key +", "15.00 s to 45.00 s")
	r.click(`.lanes [href="#step-kill"]`)
	r.sees("a click on the timeline", atKill...)
	r.click(`button[data-key="Escape"]`)
	axis = r.find("#axis")
	r.drag(axis.X+1, axis.X+axis.Width/10, axis.Y+5)
	r.sees("a drag", "b2@5000.", "!b2@7000.")
	r.click("#failures a")
	r.sees("a click on a failure", atKill...)

	r.Open("about:blank")
	r.Open(r.url + "#step-calm")
	r.sees("a link", atCalm...)
	var top float64
	r.Evaluate(`document.querySelector('#timeline').getBoundingClientRect().top`, &top)
	if top < 0 || top > 400 {
		t.Errorf("after a link the timeline is %.0f pixels down", top)
	}

	r.Call("Emulation.setScriptExecutionDisabled", map[string]any{"value": true}, nil)
	r.Open(r.url)
	r.sees("opening without the script", "since the first step", "Do kill", "b1 → b2", "b2@45000.", "!Do calm")
	r.click(`#steps [href="#step-calm"]`)
	r.sees("a click without the script", "Do calm", "!Do kill")
}

func TestAClickOnAViolationZoomsThere(t *testing.T) {
	r := newReader(t, "program")
	r.Open(r.url)
	r.press("Escape")
	r.sees("Esc", "0.00 s to 7.00 s")
	r.click(`[data-moment="violation-2"]`)
	r.sees("the click", "2.50 s to 3.90 s", "lost: id 2", "#violation-2")
}

// A busy browser handles input before its timers, so here no timer fires.
func TestADragSwallowsOnlyItsOwnClick(t *testing.T) {
	const bar = `.lanes [href="#step-kill"]`
	drags := map[string]func(r reader, p place){
		"on one bar":  func(r reader, p place) { r.drag(p.X+p.Width/4, p.X+p.Width/2, p.Y+8) },
		"off the bar": func(r reader, p place) { r.drag(p.X+p.Width/4, p.X+p.Width*2, p.Y+8) },
		"with no click": func(r reader, _ place) {
			r.Evaluate(`['mousedown', 'mouseup'].every((type, i) => document.querySelector('.lanes')
				.dispatchEvent(new MouseEvent(type, {bubbles: true, clientX: 400 + 100 * i})))`, new(bool))
		},
	}
	follows := map[string]func(r reader){
		"the mouse": func(r reader) { r.click("#failures a") },
		"the keyboard": func(r reader) {
			r.Evaluate(`(document.querySelector('#failures a').focus(), true)`, new(bool))
			r.Call("Input.dispatchKeyEvent", map[string]any{"type": "keyDown", "key": "Enter", "windowsVirtualKeyCode": 13}, nil)
		},
	}
	r := newReader(t, "outage")
	r.Call("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": "setTimeout = () => 0"}, nil)
	for where, drag := range drags {
		for with, follow := range follows {
			r.Open(r.url)
			r.press("Escape")
			drag(r, r.find(bar))
			r.sees("a drag "+where, "#run", "!0.00 s to 60.00 s")
			follow(r)
			r.sees("a drag "+where+" and a link followed with "+with, "18.50 s to 33.50 s", "Do kill")
		}
	}
}
