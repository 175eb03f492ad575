//go:build browser

package report

import (
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/testkit/chromium"
)

// looks are the ways in which the page is opened.
var looks = []struct {
	width  int
	scheme string
	mobile bool
}{{390, "light", true}, {390, "dark", true}, {800, "light", false}, {1400, "light", false}, {1400, "dark", false}}

// shown is what the page looks like, as measure.js finds it.
type shown struct {
	Overflow []string `json:"overflow"` // elements that stick out at the right
	Charts   []box    `json:"charts"`
	Sections []box    `json:"sections"`
	Bars     int      `json:"bars"`
	Hidden   []string `json:"hidden"`             // graphics without an extent
	Contrast []string `json:"contrast"`           // texts that are hard to read
	Small    []string `json:"small"`              // texts that are too small
	Back     float64  `json:"back"`               // luminance of the background, 0 to 1
	Height   float64  `json:"height,omitempty"`   // of the page as it opens
	Timeline float64  `json:"timeline,omitempty"` // the width of its axis
}

type box struct {
	ID     string  `json:"id"`
	X      float64 `json:"x"`
	Width  float64 `json:"width"`
	Height float64 `json:"height"`
}

//go:embed testdata/measure.js
var measureJS string

// The page of a recorded run, of a run that failed and of one with a record lost:
// one file, no complaint of the browser, every chart there, nothing that sticks
// out, texts that can be read, in light and dark. Pictures go to the directory in
// BROWSER_SHOTS.
func TestPageInABrowser(t *testing.T) {
	c := chromium.Start(t)
	for _, name := range []string{"recorded", "recorded-failed", "lost", "program", "outage", "objective"} {
		path := filepath.Join(t.TempDir(), name+".html")
		if err := os.WriteFile(path, pageOf(t, name), 0o644); err != nil {
			t.Fatal(err)
		}
		boxes := map[string]shown{}
		for _, look := range looks {
			title := fmt.Sprintf("%s-%d-%s", name, look.width, look.scheme)
			c.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": look.width, "height": 900, "deviceScaleFactor": 1, "mobile": look.mobile}, nil)
			c.Call("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]any{"name": "prefers-color-scheme", "value": look.scheme}}}, nil)
			for _, complaint := range complaints(c.Open("file://"+path), "file://"+path) {
				t.Errorf("%s: %s", title, complaint)
			}
			shoot(t, c, title)
			var s shown
			c.Evaluate(measureJS, &s)
			checkShown(t, title, s, look.scheme)
			if look.width > 1000 && (s.Height > 2000 || s.Timeline < 0.85*float64(look.width)) {
				t.Errorf("%s: the page opens %.0f pixels high, with a timeline %.0f wide", title, s.Height, s.Timeline)
			}
			isRecorded := name != "program" && name != "outage" && name != "objective"
			if isRecorded && (len(s.Charts) < 6 || s.Bars < 10) {
				t.Errorf("%s: %d charts and %d bars", title, len(s.Charts), s.Bars)
			}
			boxes[fmt.Sprint(look.width)] = shown{Charts: s.Charts, Sections: s.Sections}
		}
		var pdf struct{ Data string }
		c.Call("Page.printToPDF", nil, &pdf)
		if len(pdf.Data) < 20_000 {
			t.Errorf("%s: printed, the page is %d characters of base64", name, len(pdf.Data))
		}
		if name == "recorded" {
			checkLayout(t, boxes)
		}
	}
}

// pageOf renders a recorded run; "lost" is one with a record lost.
func pageOf(t *testing.T, name string) []byte {
	t.Helper()
	if name == "program" {
		r, dir := programRun(t, 3)
		return mustHTML(t, r, dir)
	}
	if name == "outage" {
		return outageRun().page(t)
	}
	if name == "objective" {
		e := outageRun()
		e.history.Objectives = append(e.history.Objectives, wave())
		return e.page(t)
	}
	from := name
	if name == "lost" {
		from = "recorded"
	}
	r, h, events := recorded(t, from)
	if name == "lost" {
		lose(h)
	}
	data, err := HTML(r, h, events, nil)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// complaints are requests besides the page itself, and all that the browser has
// to say.
func complaints(events []chromium.Message, page string) []string {
	var found []string
	for _, m := range events {
		switch m.Method {
		case "Network.requestWillBeSent":
			var p struct{ Request struct{ URL string } }
			if err := json.Unmarshal(m.Params, &p); err != nil || p.Request.URL != page && !strings.HasPrefix(p.Request.URL, "data:") {
				found = append(found, "asked for "+p.Request.URL)
			}
		case "Log.entryAdded", "Runtime.consoleAPICalled", "Runtime.exceptionThrown", "Network.loadingFailed":
			found = append(found, m.Method+": "+string(m.Params))
		}
	}
	return found
}

func checkShown(t *testing.T, title string, s shown, scheme string) {
	t.Helper()
	for what, found := range map[string][]string{"sticks out": s.Overflow, "cannot be seen": s.Hidden, "is hard to read": s.Contrast, "is too small": s.Small} {
		for i, name := range found {
			if i < 5 {
				t.Errorf("%s: %s %s", title, name, what)
			}
		}
	}
	if dark := s.Back < 0.1; s.Back > 0.1 && s.Back < 0.8 || dark != (scheme == "dark") {
		t.Errorf("%s: the background has a luminance of %.2f", title, s.Back)
	}
}

// Boxes depend on the fonts of the machine: widths a little, heights of charts
// not at all.
const (
	widthTolerance  = 16.0
	heightTolerance = 4.0
)

// checkLayout compares the boxes of sections and charts with the golden.
func checkLayout(t *testing.T, got map[string]shown) {
	t.Helper()
	path := filepath.Join("testdata", "layout.json")
	if *rewrite {
		data, err := json.MarshalIndent(got, "", " ")
		if err == nil {
			err = os.WriteFile(path, append(data, '\n'), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var want map[string]shown
	if err := json.Unmarshal(data, &want); err != nil {
		t.Fatal(err)
	}
	for width, s := range want {
		compareBoxes(t, width+" wide, chart", s.Charts, got[width].Charts, heightTolerance)
		compareBoxes(t, width+" wide, section", s.Sections, got[width].Sections, math.Inf(1)) // text wraps as fonts have it
	}
}

func compareBoxes(t *testing.T, what string, want, got []box, height float64) {
	t.Helper()
	if len(want) != len(got) {
		t.Errorf("%s: %d boxes, want %d", what, len(got), len(want))
		return
	}
	for i, w := range want {
		g := got[i]
		if g.ID != w.ID || math.Abs(g.X-w.X) > widthTolerance || math.Abs(g.Width-w.Width) > widthTolerance || math.Abs(g.Height-w.Height) > height {
			t.Errorf("%s: %+v, want %+v (go test -tags browser -rewrite, and look at the pictures)", what, g, w)
		}
	}
}

// shoot takes a picture of the whole page.
func shoot(t *testing.T, c *chromium.Browser, title string) {
	t.Helper()
	dir := os.Getenv("BROWSER_SHOTS")
	if dir == "" {
		return
	}
	var shot struct{ Data string }
	c.Call("Page.captureScreenshot", map[string]any{"captureBeyondViewport": true}, &shot)
	data, err := base64.StdEncoding.DecodeString(shot.Data)
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, title+".png"), data, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// The verdict and the timeline are on the first screen, and a click on a violation shows its history and the log.
func TestAViolationUnfolds(t *testing.T) {
	path := filepath.Join(t.TempDir(), "report.html")
	if err := os.WriteFile(path, pageOf(t, "program"), 0o644); err != nil {
		t.Fatal(err)
	}
	c := chromium.Start(t)
	c.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": 1280, "height": 720, "deviceScaleFactor": 1, "mobile": false}, nil)
	c.Open("file://" + path)
	var got struct {
		Bottom         float64
		Folded, Opened string
	}
	c.Evaluate(`(() => {
		const second = document.querySelectorAll('.violation')[1], Folded = second.innerText;
		second.querySelector('summary').click();
		return {Bottom: document.querySelector('#timeline').getBoundingClientRect().bottom, Folded, Opened: second.innerText};
	})()`, &got)
	if got.Bottom > 720 {
		t.Errorf("the timeline ends %.0f pixels down", got.Bottom)
	}
	for _, want := range []string{"fetched by app-1", hostileLog} {
		if strings.Contains(got.Folded, want) || !strings.Contains(got.Opened, want) {
			t.Errorf("%q must show only after the click:\n%s\n\n%s", want, got.Folded, got.Opened)
		}
	}
}
