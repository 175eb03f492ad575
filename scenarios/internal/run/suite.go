package run

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/report"
	"github.com/ister-mq/ister/scenarios/internal/secret"
	"github.com/ister-mq/ister/setups/process"
)

// suiteName stands in a suite's id where a run's has its scenario.
const suiteName = "suite"

// Suite records a command with several runs. It has a directory, a record and events as a run does, so the same
// commands follow, stop and report it. Its files list every cell from the start: a runner that is killed leaves no
// green report.
type Suite struct {
	Record *runfile.Run

	formats []string
	secrets *secret.Scrubber
	events  *os.File
	log     *runfile.EventLog
	err     error // the first failure to write
}

// BeginSuite makes the directory of a suite. Of the options it reads RunsDir, RunID, Seed and Reports.
func BeginSuite(options Options, repro string, cells []runfile.Cell) (*Suite, error) {
	now := time.Now()
	id, dir, err := newDir(options.RunsDir, options.RunID, suiteName, now)
	if err != nil {
		return nil, err
	}
	events, err := os.OpenFile(filepath.Join(dir, runfile.EventsFile), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("make the list of events: %w", err)
	}
	s := &Suite{formats: options.Reports, secrets: secret.New(os.Environ()), events: events}
	s.secrets.Spare(dir)
	s.secrets.Learn(repro)
	for _, cell := range cells {
		s.secrets.Learn(cell.Row)
	}
	s.log = runfile.NewEventLog(cleanEvents{secrets: s.secrets, file: events}, now, nil)
	s.Record = &runfile.Run{
		SchemaVersion: runfile.SchemaVersion, ID: id, Directory: dir, Cells: cells,
		Scenario: distinct(cells, func(c runfile.Cell) string { return c.Scenario }),
		Setup:    distinct(cells, func(c runfile.Cell) string { return c.Setup }),
		Verdict:  runfile.Running, ExitCode: runfile.ExitInterrupted,
		Seed: options.Seed, StartedAt: now.UTC(), Versions: versions(), Repro: s.secrets.Shell(repro),
		Runner:   runfile.Process{PID: os.Getpid(), Started: process.StartTime(os.Getpid())},
		Criteria: []runfile.Check{}, Guards: []runfile.Check{}, Steps: []runfile.Step{},
	}
	s.log.Add(runfile.Event{Kind: runfile.RunStarted, Text: "suite " + id})
	s.log.Add(runfile.Event{Kind: runfile.StageStarted, Stage: suiteName, Judged: true})
	s.keep(runfile.SaveState(dir, id, runfile.StateRunning, nil, nil, false))
	s.keep(saveSuite(dir, s.cleanRecord(), s.formats))
	if s.err != nil {
		return nil, errors.Join(s.err, events.Close())
	}
	return s, nil
}

func distinct(cells []runfile.Cell, of func(runfile.Cell) string) string {
	var words []string
	for _, c := range cells {
		if !slices.Contains(words, of(c)) {
			words = append(words, of(c))
		}
	}
	return strings.Join(words, ",")
}

func (s *Suite) keep(err error) { s.err = cmp.Or(s.err, err) }

// cleanRecord is the record without secrets. The caller's pointers to the cells of Record stay good.
func (s *Suite) cleanRecord() *runfile.Run {
	clean, err := secret.Clean(s.secrets, s.Record)
	if err != nil {
		s.keep(err)
		return &runfile.Run{ID: s.Record.ID}
	}
	return clean
}

// NameOf returns the name of a cell without the secrets among its parameters.
func (s *Suite) NameOf(cell *runfile.Cell) string { return s.secrets.Text(cell.Name()) }

// RunBegun notes the run that a cell of the record has begun.
func (s *Suite) RunBegun(cell *runfile.Cell, id string) {
	if cell.Latest == "" {
		s.log.Add(runfile.Event{Kind: runfile.StepStarted, Stage: suiteName, Step: stepOfCell(cell)})
	}
	cell.Latest = id
	s.keep(s.cleanRecord().Save(s.Record.Directory))
}

// RunEnded adds the result of a run to its cell. parts are the aspects that get a result of their own.
func (s *Suite) RunEnded(cell *runfile.Cell, r *runfile.Run, parts []string) {
	cell.Runs = append(cell.Runs, runfile.CellRun{
		ID: r.ID, ExitCode: r.ExitCode, Seed: r.Seed, TookMS: r.TookMS, Summary: report.Brief(r),
		Parts: xslices.Map(parts, func(aspect string) runfile.PartResult { return report.PartResult(r, aspect) }),
	})
	// Of many repetitions, the record needs only the checks of the first, and of the first to go wrong.
	if cell.Telling().ID == r.ID {
		s.Record.Criteria = append(s.Record.Criteria, r.Criteria...)
		s.Record.Guards = append(s.Record.Guards, r.Guards...)
		s.Record.Failures = append(s.Record.Failures, r.Failures...)
	}
}

// CellEnded renews the reports.
func (s *Suite) CellEnded(cell *runfile.Cell) {
	step := stepOfCell(cell)
	if cell.HasPassed() {
		step.Status, step.Note = runfile.StepOK, cell.Summary()
	} else {
		step.Status, step.Error = runfile.StepFailed, cell.Status()+": "+cell.Summary()
	}
	s.log.Add(runfile.Event{Kind: runfile.StepEnded, Stage: suiteName, Step: step})
	s.keep(saveSuite(s.Record.Directory, s.cleanRecord(), s.formats))
}

// stepOfCell is a cell as those who follow the suite see it.
func stepOfCell(cell *runfile.Cell) *runfile.Step {
	step := &runfile.Step{ID: cell.Scenario + "/" + cell.Setup, Stage: suiteName, Title: cell.Name()}
	for _, r := range cell.Runs {
		step.TookMS += r.TookMS
	}
	return step
}

// End gives the suite its verdict. The error says that a file could not be written.
func (s *Suite) End(isInterrupted bool) error {
	r := s.Record
	if !isInterrupted {
		r.ExitCode = runfile.ExitPass
	}
	for _, cell := range r.Cells {
		r.ExitCode = runfile.Worse(r.ExitCode, cell.Exit())
	}
	r.Verdict = runfile.VerdictOf(r.ExitCode)
	s.log.Add(runfile.Event{Kind: runfile.RunEnded, Text: string(r.Verdict)})
	if err := scrubRecord(s.secrets, r); err != nil {
		return errors.Join(err, s.events.Close())
	}
	return errors.Join(s.err, s.log.Err(), s.events.Close(), endSuite(r.Directory, r, s.formats, time.Now()))
}

func endSuite(dir string, r *runfile.Run, formats []string, at time.Time) error {
	r.EndedAt = at.UTC()
	r.TookMS = at.Sub(r.StartedAt).Milliseconds()
	return errors.Join(runfile.SaveState(dir, r.ID, runfile.StateEnded, nil, nil, false), saveSuite(dir, r, formats))
}

// saveSuite writes the record last, since whoever sees a verdict in it goes on to read the reports.
func saveSuite(dir string, r *runfile.Run, formats []string) error {
	_, err := writeSuiteReports(dir, r, formats)
	return errors.Join(err, r.Save(dir))
}

func writeSuiteReports(dir string, r *runfile.Run, formats []string) (files []string, err error) {
	for _, format := range formats {
		path := filepath.Join(dir, fileOf[format])
		switch format {
		case "json":
			continue
		case "html":
			path = filepath.Join(dir, runfile.IndexFile)
		}
		data, err := renderSuite(format, r, dir)
		if err == nil {
			err = atomicfile.Write(path, data, 0o600)
		}
		if err != nil {
			return files, fmt.Errorf("write the report of the suite: %w", err)
		}
		files = append(files, path)
	}
	return files, nil
}

func renderSuite(format string, r *runfile.Run, dir string) ([]byte, error) {
	switch format {
	case "junit":
		return report.SuiteJUnit(r, func(id string) (*runfile.Run, error) { return runfile.LoadRun(Beside(dir, id)) })
	case "md":
		return []byte(report.SuiteMarkdown(r)), nil
	case "html":
		return report.SuiteHTML(r)
	}
	return r.JSON()
}

// Beside is the directory of a run of the suite in dir.
func Beside(dir, id string) string { return filepath.Join(dir, "..", filepath.Base(id)) }

func isSuite(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, runfile.SuiteFile))
	return err == nil
}

// Suites lists the suites of a directory, the oldest first. ListAll leaves them out.
func Suites(runsDir string) ([]Info, error) { return listDirs(runsDir, isSuite) }

// FindResult is Find, except that last is the newest suite, unless a run of another command has begun since.
func FindResult(runsDir, name string) (string, error) {
	dir, notFound := Find(runsDir, name)
	if name != latest {
		return dir, notFound
	}
	suites, err := Suites(runsDir)
	if err != nil || len(suites) == 0 {
		return dir, cmp.Or(err, notFound)
	}
	suite := suites[len(suites)-1].Run
	if notFound == nil {
		r, err := runfile.LoadRun(dir)
		if err != nil || r.StartedAt.After(suite.StartedAt) && !suite.Covers(r.ID) {
			return dir, err
		}
	}
	return filepath.Join(runsDir, suite.ID), nil
}
