package telemetry

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
)

func deniedRead(user, topic string) access.Denial {
	return access.Denial{
		Request: "Fetch", Principal: access.User(user), Host: "10.0.0.7", Action: access.Read,
		Resource: access.Resource{Type: access.Topic, Name: topic},
	}
}

func pageOf(h http.Handler) string {
	page := httptest.NewRecorder()
	h.ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return page.Body.String()
}

// TestEveryDenialIsLoggedOrToldAsLeftOut draws floods from few users and from many.
func TestEveryDenialIsLoggedOrToldAsLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		m := NewMetrics()
		l := NewDenials(m, slog.New(slog.NewTextHandler(&log, nil)))
		dice, total := rand.New(rand.NewPCG(1, 2)), 0
		for round := range 30 {
			log.Reset()
			users, count := 1+dice.IntN(3)*dice.IntN(50), 1+dice.IntN(2000)
			for range count {
				topic := fmt.Sprint(dice.IntN(1+round*round), strings.Repeat("\n", dice.IntN(2)*30_000))
				l.Report(deniedRead(fmt.Sprint(dice.IntN(users)), topic))
			}
			isLogged := l.Report(deniedRead("stranger", "orders"))
			if !isLogged && users*principalDenialsMax < denialsMax {
				t.Errorf("%d busy users hide another", users)
			}
			total += count + 1
			time.Sleep(denialWindow) // virtual
			l.Flush()
			lines, leftOut := strings.Count(log.String(), "request was denied"), 0
			if told := regexp.MustCompile(`not_logged=(\d+)`).FindStringSubmatch(log.String()); told != nil {
				leftOut, _ = strconv.Atoi(told[1]) // The pattern has only digits.
			}
			isBounded := lines <= denialsMax && log.Len() < denialsMax*8*deniedNameMax && len(l.logged) == 0
			if !isBounded || lines+leftOut != count+1 {
				t.Fatalf("of %d denials: %d logged in %d bytes, %d left out", count+1, lines, log.Len(), leftOut)
			}
		}
		counted := fmt.Sprintf("ister_access_denied_total{resource=\"topic\"} %d\n", total)
		if !strings.Contains(pageOf(m.Handler()), counted) {
			t.Errorf("the metrics lack %s", counted)
		}
		l.Report(deniedRead("stranger", "orders"))
		const want = `principal=User:stranger host=10.0.0.7 action=read resource=topic:orders request=Fetch ` +
			`acl="none allows it"`
		if !strings.HasSuffix(log.String(), want+"\n") {
			t.Errorf("the log does not end with %s", want)
		}
	})
}

func TestMetricsLeaveOutWhatTheCallerMayNotSee(t *testing.T) {
	m := NewMetrics()
	const odd = " secret\n"
	m.SetGroupLag(map[string]int64{"open": 1, "secret": 2, odd: 3})
	m.SetStandbyLag(map[string]StandbyLag{"secret": {}})
	m.WatchDeadLetters(func() DeadLetterTroubles {
		return DeadLetterTroubles{Waiting: map[LetterQueue]int64{{Group: "open", Topic: "secret"}: 1}}
	})
	page := pageOf(m.HandlerFor(func(r access.Resource) bool { return r.Name != "secret" && r.Name != odd }))
	if strings.Contains(page, "secret") || !strings.Contains(page, `ister_group_lag_records{group="open"} 1`) {
		t.Errorf("got %s", page)
	}
	if n := strings.Count(pageOf(m.Handler()), "secret"); n != 5 {
		t.Errorf("the whole page has %d series of hidden names, expected 5", n)
	}
}
