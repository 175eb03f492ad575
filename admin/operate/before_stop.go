package operate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	// askEvery is how often a pod that was told to end asks whether it may.
	askEvery = time.Second
	// removedAfter is how long the name of the operator's Service has to be unknown until the release counts as
	// removed. While the operator is merely away, its Service stays and the name resolves.
	removedAfter = time.Minute
)

// ending is the preStop hook of a broker's pod. The broker serves on while it runs.
type ending struct {
	operator, pod string
	client        *http.Client
	restartWait   time.Duration
	say           func(string)
	// pause waits for a while; an error ends everything.
	pause func(context.Context, time.Duration) error
	now   func() time.Time
}

// run returns when the broker may be told to end. It never fails: Kubernetes would end the pod at once.
//
// Silence is no permission. Kubernetes tells all surplus pods at once, and together they may hold every replica of a
// partition. So only a pod that is known to come back has a bound here; the others have their grace period.
func (e *ending) run(ctx context.Context) {
	began, said, comesBack := e.now(), "", false
	var unknownSince time.Time // of the operator's name; zero while it resolves
	for {
		answer, err := e.ask(ctx)
		why := answer.Why
		if err != nil {
			why = "the operator does not answer: " + err.Error()
		} else {
			comesBack = !answer.Leaves
		}
		var lookup *net.DNSError
		isUnknown := errors.As(err, &lookup) && lookup.IsNotFound
		if lookup == nil {
			unknownSince = time.Time{}
		} else if isUnknown && unknownSince.IsZero() {
			unknownSince = e.now()
		}
		switch waited := e.now().Sub(began); {
		case err == nil && answer.Go:
			e.say("ends: " + why)
			return
		case isUnknown && e.now().Sub(unknownSince) >= removedAfter:
			e.say("ends, since the release was removed: " + err.Error())
			return
		case comesBack && waited >= e.restartWait:
			e.say(fmt.Sprintf("ends after %s, although %s", waited.Round(time.Second), why))
			return
		case why != said:
			e.say("serves on: " + why)
			said = why
		}
		if e.pause(ctx, askEvery) != nil {
			return
		}
	}
}

func (e *ending) ask(ctx context.Context) (verdict, error) {
	var answer verdict
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(e.operator, "/")+mayStopPath+"?pod="+url.QueryEscape(e.pod), nil)
	if err != nil {
		return answer, err
	}
	response, err := e.client.Do(request)
	if err != nil {
		return answer, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return answer, fmt.Errorf("the operator answered with status %s", response.Status)
	}
	return answer, json.NewDecoder(io.LimitReader(response.Body, 1<<16)).Decode(&answer)
}
