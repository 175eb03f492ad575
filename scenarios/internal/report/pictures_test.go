//go:build browser

package report

import (
	"bytes"
	"encoding/base64"
	"errors"
	"html"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/internal/testkit/chromium"
)

// pictureMax bounds a picture in the documentation, in bytes.
const pictureMax = 150_000

// TestREADMEPictures lets `ister test` catch the bug of an example, and takes a picture of what it printed and one of
// its report. `make pictures` runs it; it needs bin/ister, and a python3 with confluent-kafka.
func TestREADMEPictures(t *testing.T) {
	pictures := os.Getenv("README_PICTURES")
	if pictures == "" {
		t.Skip("README_PICTURES names no directory")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	root, err := filepath.Abs("../../..")
	must(err)
	program, err := os.ReadFile(filepath.Join(root, "examples", "python", "commit_before_processing.py"))
	must(err)
	dir := t.TempDir()
	must(os.WriteFile(filepath.Join(dir, "app.py"), program, 0o600))

	args := strings.Fields("test --input orders --output invoices --faults rebalance,expel,kill-after-commit --seed 1 " +
		"-- python3 app.py")
	test := exec.CommandContext(t.Context(), filepath.Join(root, "bin", "ister"), args...)
	test.Dir = dir
	printed, err := test.CombinedOutput()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != runfile.ExitFail || !bytes.Contains(printed, []byte("lost: id")) {
		t.Fatalf("no loss was caught: %v\n%s", err, printed)
	}
	terminal := filepath.Join(dir, "terminal.html")
	must(os.WriteFile(terminal, terminalPage("$ ister "+strings.Join(args, " ")+"\n"+string(printed)), 0o600))
	reports, _ := filepath.Glob(filepath.Join(dir, runfile.DefaultRunsDir, "*", "report.html"))
	if len(reports) != 1 {
		t.Fatalf("the reports are %q, expected one", reports)
	}

	c := chromium.Start(t)
	for _, p := range []struct {
		name, page, last string
		width            int
	}{{"test.png", terminal, "pre", 880}, {"report.png", reports[0], "#inspector", 1200}} {
		resize := func(height int) {
			c.Call("Emulation.setDeviceMetricsOverride",
				map[string]any{"width": p.width, "height": height, "deviceScaleFactor": 1, "mobile": false}, nil)
		}
		resize(900)
		c.Call("Emulation.setScrollbarsHidden", map[string]any{"hidden": true}, nil)
		c.Open("file://" + p.page)
		var bottom float64
		c.Evaluate(`document.querySelector("`+p.last+`").getBoundingClientRect().bottom`, &bottom)
		resize(int(bottom) + 6)
		var shot struct{ Data string }
		c.Call("Page.captureScreenshot", nil, &shot)
		data, err := base64.StdEncoding.DecodeString(shot.Data)
		must(err)
		data, err = paletted(data)
		must(err)
		if len(data) > pictureMax {
			t.Errorf("%s has %d bytes, expected at most %d", p.name, len(data), pictureMax)
		}
		must(os.WriteFile(filepath.Join(pictures, p.name), data, 0o644))
	}
}

// terminalPage shows what was printed. Output to a pipe has no colors, so the words that have them on a terminal get
// them here.
func terminalPage(printed string) []byte {
	body := html.EscapeString(strings.TrimSpace(printed))
	for shade, words := range map[string]string{"#5fd394": `^  (ok|hit) `, "#ff8a80": `^FAIL `} {
		body = regexp.MustCompile("(?m)"+words).ReplaceAllString(body, `<b style="color:`+shade+`">$0</b>`)
	}
	return []byte(`<!DOCTYPE html><meta charset="utf-8"><body style="margin:0;background:#0f141b;color:#e4e9f1">` +
		`<pre style="margin:0;padding:14px 16px 8px;font:12.5px/1.3 'DejaVu Sans Mono',monospace;white-space:pre-wrap">` +
		body + `</pre>`)
}

// paletted reduces a PNG to its 256 most frequent colors, which makes it much smaller.
func paletted(data []byte) ([]byte, error) {
	full, err := png.Decode(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	counts := map[color.Color]int{}
	for y := range full.Bounds().Dy() {
		for x := range full.Bounds().Dx() {
			counts[full.At(x, y)]++
		}
	}
	colors := slices.SortedFunc(maps.Keys(counts), func(a, b color.Color) int { return counts[b] - counts[a] })
	small := image.NewPaletted(full.Bounds(), colors[:min(len(colors), 256)])
	draw.Draw(small, small.Bounds(), full, image.Point{}, draw.Src)
	var out bytes.Buffer
	err = (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&out, small)
	return out.Bytes(), err
}
