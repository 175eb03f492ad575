package app

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

const (
	// futileExitsMax is how often a copy may exit at the start. Once is not enough: copies race for a file or a table.
	futileExitsMax = 3
	// suspicionMax is how long a sign of a wrong setting must last before the run ends on it.
	suspicionMax = 5 * time.Second
)

// finding is what is wrong with a program that has not begun to work.
type finding struct {
	about *replica // whose log is shown
	what  string   // the same in every look while it lasts
	// A certain finding ends the wait at once, a suspicious one when it has lasted, any other when the time is up.
	certain, suspicious bool
}

// ProgramError says that the program does not work at all, so that nothing could be tested.
type ProgramError struct {
	message  string
	timedOut bool
}

// Error implements error.
func (e *ProgramError) Error() string { return e.message }

// Is lets the runner tell a timeout, which proves nothing on a busy machine.
func (e *ProgramError) Is(target error) bool { return e.timedOut && target == context.DeadlineExceeded }

// awaitStartup looks until nothing is found.
func (a *App) awaitStartup(ctx context.Context, look func() *finding) error {
	began, since, patience := time.Now(), time.Now(), min(suspicionMax, a.config.StartTimeout/2)
	var found *finding
	var last finding
	var told string
	err := a.poll(ctx, func() bool {
		if found = cmp.Or(a.crashing(), look()); found == nil {
			return true
		}
		if found.what != last.what || found.suspicious != last.suspicious {
			last, since = *found, time.Now()
		}
		lasted := time.Since(since) > patience
		if found.certain = found.certain || found.suspicious && lasted; lasted && !found.certain && told != last.what {
			told = last.what
			a.host.Say("waiting: " + told)
		}
		if !found.certain && time.Since(began) < a.config.StartTimeout {
			return false
		}
		// The outputs may be there, and only the runner late.
		a.sink.refresh(ctx)
		again := cmp.Or(a.crashing(), look())
		return again != nil && (again.what == found.what || time.Since(began) > a.config.StartTimeout)
	})
	if err = cmp.Or(err, ctx.Err()); err != nil || found == nil {
		return err
	}
	message, about := found.what, cmp.Or(found.about, a.copies[0])
	if !found.certain {
		message = fmt.Sprintf("after %s (the start timeout), %s", a.config.StartTimeout, message)
		if _, exit := about.exits(); exit != "" {
			message += fmt.Sprintf("; %s has also exited by itself (%s)", about.name, exit)
		}
	}
	return &ProgramError{message + ".\n" + about.log.ending(), !found.certain}
}

func (a *App) crashing() *finding {
	for _, r := range a.copies {
		if futile, last := r.exits(); futile >= futileExitsMax {
			what := fmt.Sprintf("%s exited %d times in a row without doing any work (%s)", r.name, futile, last)
			if last == "exit status 0" {
				what += ": the program must keep running, in the foreground, until it gets SIGTERM"
			}
			return &finding{about: r, what: what, certain: true}
		}
	}
	return nil
}

// notConsuming finds the first copy that is not reading the input topic, or is not ready to.
func (a *App) notConsuming() *finding {
	var first *finding
	fetching := false
	for _, r := range a.copies {
		p := r.process()
		if p == nil {
			first = cmp.Or(first, &finding{about: r, what: r.name + " is not running"})
			continue
		}
		status := p.endpoint.Status()
		fetching = fetching || slices.Contains(status.Fetching, a.config.Input)
		if f := a.examine(r, status); f != nil {
			if f.about, f.what = r, r.name+" "+f.what; f.certain {
				return f
			}
			first = cmp.Or(first, f)
		}
	}
	if first == nil && !fetching {
		return &finding{what: "the copies have joined their group, but none fetches from " + a.config.Input}
	}
	return first
}

func (a *App) examine(r *replica, s intercept.Status) *finding {
	input := a.config.Input
	others := slices.Concat(s.Subscribed, s.Fetching, s.Missing)
	fetches := slices.Contains(s.Fetching, input)
	owns := slices.ContainsFunc(s.Assigned, func(p intercept.Partition) bool { return p.Topic == input })
	switch {
	case s.Requests == 0 && s.Problem != "":
		return &finding{what: "cannot talk to the cluster: " + s.Problem, suspicious: true}
	case s.Connections == 0 && r.log.flooded():
		what := fmt.Sprintf("floods its log (more than %s) and has not connected", humanize.IBytes(logFloodBytes))
		return &finding{what: what, certain: true}
	case s.Connections == 0:
		return &finding{what: fmt.Sprintf("has not connected: it must take the cluster's address from $%s, "+
			"or from {{bootstrap}} in its arguments", cmp.Or(a.config.BootstrapEnv, BootstrapVariable))}
	case !fetches && !owns && len(others) > 0 && !slices.Contains(others, input):
		return &finding{what: fmt.Sprintf("asks for topic %s, but the input is %s", listed(others), input), suspicious: true}
	case fetches && len(s.Subscribed) == 0 && !s.Member: // It assigns partitions itself.
		return nil
	case !s.Member && fetches:
		return &finding{what: "has left its consumer group or was expelled, and has not rejoined, though its process " +
			"still runs" + lastError(s)}
	case !s.Member:
		return &finding{what: "has connected, but has not joined a consumer group or fetched from " + input + lastError(s)}
	case !s.Stable:
		return &finding{what: "has no assignment: its group is still rebalancing" + lastError(s)}
	case owns && !fetches:
		return &finding{what: "has partitions of " + input + ", but does not fetch from them" + lastError(s)}
	}
	return nil
}

func lastError(s intercept.Status) string {
	if last := cmp.Or(s.Problem, s.LastError); last != "" {
		return " (last error: " + last + ")"
	}
	return ""
}
