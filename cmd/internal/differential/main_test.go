package main

import "testing"

func TestOnlyATimeoutIsTriedAgain(t *testing.T) {
	ok, wrong := answer{"ErrorCode": "OK"}, answer{"ErrorCode": "UNKNOWN_MEMBER_ID"}
	silent, late := outcome(errSilent.Error()), answer{"P[0].ErrorCode": "REQUEST_TIMED_OUT"}
	type try = [2]answer // Ister's answers to the two probes of a sequence
	for name, c := range map[string]struct {
		kafka  answer // to the first probe; the second gets ok
		isLive bool
		tries  []try // those that must be played; any further one would be answered well
		passes bool
	}{
		"alike":               {kafka: ok, tries: []try{{ok, ok}}, passes: true},
		"a different answer":  {kafka: ok, tries: []try{{ok, wrong}}},
		"a closed connection": {kafka: ok, tries: []try{{outcome(errClosed.Error()), ok}}},
		"time-outs": {
			kafka: ok, tries: []try{{silent, wrong}, {ok, late}, {ok, ok}}, passes: true,
		},
		"time-outs to the end":            {kafka: ok, tries: []try{{silent, ok}, {silent, ok}, {silent, ok}}},
		"a time-out after a difference":   {kafka: ok, tries: []try{{wrong, silent}}},
		"a difference after a time-out":   {kafka: ok, tries: []try{{silent, ok}, {wrong, ok}}},
		"a time-out that both have":       {kafka: late, tries: []try{{late, wrong}}},
		"a time-out in the recording":     {kafka: late, tries: []try{{ok, ok}}},
		"a time-out of a Kafka that runs": {kafka: late, isLive: true, tries: []try{{ok, ok}, {ok, ok}, {ok, ok}}},
	} {
		seq := &sequence{steps: []step{{probe: "s/a@hi"}, {probe: "s/b@hi"}}}
		both := comparison{
			sequences: []*sequence{seq}, isLive: c.isLive,
			kafka: answers{"s/a@hi": c.kafka, "s/b@hi": ok}, ister: answers{},
		}
		played := 0
		err := both.playTries(3, func([]*sequence) error {
			got := try{c.kafka, ok}
			if played < len(c.tries) {
				got = c.tries[played]
			}
			played++
			both.ister["s/a@hi"], both.ister["s/b@hi"] = got[0], got[1]
			return nil
		})
		passes := len(both.failing(seq.probeNames())) == 0
		if err != nil || played != len(c.tries) || passes != c.passes {
			t.Errorf("%s: played %d times, passes: %v, error %v", name, played, passes, err)
		}
	}
}
