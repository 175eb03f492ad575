package run

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/report"
)

// Formats are the reports that a run can leave; run.json is always written.
var Formats = []string{"json", "junit", "md", "html"}

// fileOf names the file of each report in a run's directory.
var fileOf = map[string]string{"json": runfile.RunFile, "junit": "junit.xml", "md": "summary.md", "html": "report.html"}

// writeReports writes the wanted reports of a run, nil being all.
// It adds to the record what the evidence shows; run.json is its caller's.
func writeReports(dir string, r *runfile.Run, h *history.History, formats []string) error {
	if err := report.Explain(r, h, os.DirFS(dir)); err != nil {
		return err
	}
	for _, format := range Formats {
		if format == "json" || formats != nil && !slices.Contains(formats, format) {
			continue
		}
		data, err := render(format, r, dir, h)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, fileOf[format]), data, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// render makes a report from the record, the events in dir, and the history,
// which may be nil.
func render(format string, r *runfile.Run, dir string, h *history.History) ([]byte, error) {
	switch format {
	case "json":
		return r.JSON()
	case "junit":
		return report.JUnit(r)
	case "md":
		return []byte(report.Markdown(r)), nil
	case "html":
		samples, err := samplesOf(dir)
		if err != nil {
			return nil, err
		}
		return report.HTML(r, h, samples, os.DirFS(dir))
	}
	return nil, fmt.Errorf("no report is called %s", format)
}

// Render makes a report of the run in dir again, from its evidence alone. A run
// that ended before there was a history has a page without one.
func Render(format, dir string) ([]byte, error) {
	r, err := runfile.LoadRun(dir)
	if err != nil {
		return nil, err
	}
	if r.IsSuite() {
		return renderSuite(format, r, dir)
	}
	var h *history.History
	if format == "html" {
		h, err = history.Load(filepath.Join(dir, HistoryFile))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
	}
	return render(format, r, dir, h)
}

// Rewrite makes reports of the run in dir again and puts them there, with new
// checksums. It returns the files.
func Rewrite(formats []string, dir string) ([]string, error) {
	if r, err := runfile.LoadRun(dir); err == nil && r.IsSuite() {
		return writeSuiteReports(dir, r, formats)
	}
	var files []string
	for _, format := range formats {
		if format == "json" {
			continue // it is what the others are made from
		}
		data, err := Render(format, dir)
		if err != nil {
			return files, err
		}
		path := filepath.Join(dir, fileOf[format])
		if err := os.WriteFile(path, data, 0o600); err != nil {
			return files, fmt.Errorf("write the report: %w", err)
		}
		files = append(files, path)
	}
	record, err := os.ReadFile(filepath.Join(dir, runfile.RunFile))
	if err != nil {
		return files, fmt.Errorf("checksum the record: %w", err)
	}
	return files, writeSums(dir, record)
}

// samplesOf reads the samples among a run's events. A line that is cut off, as
// after a crash of the runner, ends them.
func samplesOf(dir string) ([]runfile.Event, error) {
	var samples []runfile.Event
	_, err := runfile.ReadEvents(dir, 0, func(e runfile.Event) bool {
		if e.Kind == runfile.Sampled {
			samples = append(samples, e)
		}
		return true
	})
	return samples, err
}
