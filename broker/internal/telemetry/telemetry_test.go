package telemetry_test

import (
	"bytes"
	"flag"
	"io"
	"log/slog"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/clientload"
	"github.com/ister-mq/ister/broker/internal/telemetry"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

// Metric names are public: a change shows in this golden.
func TestTableMatchesGolden(t *testing.T) {
	const path = "testdata/metrics.txt"
	got := telemetry.Describe()
	if *rewrite {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Fatalf("the metric table differs from %s; if that is meant, run with -rewrite\ngot:\n%s", path, got)
	}
}

func TestTableKeepsItsRules(t *testing.T) {
	seen := map[string]bool{}
	for _, m := range telemetry.Table {
		if seen[m.Name] {
			t.Errorf("%s is listed twice", m.Name)
		}
		seen[m.Name] = true
		if !strings.HasPrefix(m.Name, "ister_") {
			t.Errorf("%s does not start with ister_", m.Name)
		}
		if (m.Kind == telemetry.Counter) != strings.HasSuffix(m.Name, "_total") {
			t.Errorf("%s: counters, and only they, end in _total", m.Name)
		}
		if (m.Label == "") != (len(m.Values) == 0 && !m.IsOpen) {
			t.Errorf("%s: a label needs its fixed values", m.Name)
		}
		if (m.Kind == telemetry.Histogram) != (len(m.Buckets) > 0) {
			t.Errorf("%s: histograms, and only they, have buckets", m.Name)
		}
		if m.Help == "" || m.Unit == "" {
			t.Errorf("%s: help and unit are required", m.Name)
		}
	}
}

func TestHandlerServesEveryMetric(t *testing.T) {
	m := telemetry.NewMetrics()
	m.ProduceBytes.Add(3)
	m.SetGroupLag(map[string]int64{"gone": 1})
	m.SetGroupLag(map[string]int64{"readers": 7})
	m.SetStandbyLag(map[string]telemetry.StandbyLag{"gone": {}})
	m.SetStandbyLag(map[string]telemetry.StandbyLag{"copy": {Records: 7}, "blind": {}})
	m.SetStandbyLag(map[string]telemetry.StandbyLag{"copy": {Records: 7}, "blind": {IsUnknown: true}})
	m.SetCluster(telemetry.Cluster{ID: "gone", IsController: true})
	m.SetCluster(telemetry.Cluster{ID: "c", IsController: true, BrokersWanted: 3})
	m.Certificates.WithLabelValues("node").Set(1)
	m.SetRemoteUp(true)
	m.SetClientLoad(clientload.Figure{Resource: clientload.CPU}, map[clientload.Resource]float64{clientload.CPU: 0})
	m.SetSaturation(admission.Report{By: admission.Disk, Users: []admission.Usage{{ID: "gone"}}})
	m.SetSaturation(admission.Report{By: admission.Disk, Users: []admission.Usage{{ID: "heavy\xff"}}})
	m.WatchDeadLetters(func() telemetry.DeadLetterTroubles {
		return telemetry.DeadLetterTroubles{
			Waiting: map[telemetry.LetterQueue]int64{{}: 1}, NeededBytes: map[string]int{"dead": 1},
		}
	})
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	body, err := io.ReadAll(w.Result().Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range telemetry.Table {
		if !bytes.Contains(body, []byte(row.Name)) {
			t.Errorf("%s is not served", row.Name)
		}
	}
	if !bytes.Contains(body, []byte("ister_produce_bytes_total 3")) {
		t.Error("the counted bytes are not served")
	}
	if !bytes.Contains(body, []byte(`ister_group_lag_records{group="readers"} 7`)) || bytes.Contains(body, []byte("gone")) {
		t.Error("the lag of groups is not as it was set last")
	}
	if bytes.Contains(body, []byte(`ister_standby_lag_records{topic="blind"}`)) {
		t.Error("a lag that is unknown has a value")
	}
}

func TestClientLoadIsAbsentWhileUnknownAndSaysWhy(t *testing.T) {
	m := telemetry.NewMetrics()
	expect := func(series, want string) {
		t.Helper()
		w := httptest.NewRecorder()
		m.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		_, rest, _ := strings.Cut(w.Body.String(), "\nister_client_"+series+" ")
		if got, _, _ := strings.Cut(rest, "\n"); got != want {
			t.Errorf("%s: got %q, want %q", series, got, want)
		}
	}
	expect("load_ratio", "")
	uses := map[clientload.Resource]float64{clientload.LinkIn: 0.6, clientload.CPU: 0.1}
	m.SetClientLoad(clientload.Figure{Ratio: 0.6, Resource: clientload.LinkIn}, uses)
	expect("load_ratio", "0.6")
	expect(`resource_ratio{resource="link_in"}`, "0.6")
	expect(`load_unknown{reason="measuring"}`, "0")
	delete(uses, clientload.LinkIn)
	m.SetClientLoad(clientload.Figure{Unknown: clientload.Measuring}, uses)
	expect("load_ratio", "")
	expect(`resource_ratio{resource="link_in"}`, "")
	expect(`resource_ratio{resource="cpu"}`, "0.1")
	expect(`load_unknown{reason="measuring"}`, "1")
}

func TestLogWritesConstantMessageAndKeys(t *testing.T) {
	var b bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&b, nil))
	telemetry.Log(logger, telemetry.DiskFilled{FreeBytes: 5, ReserveBytes: 9})
	telemetry.Log(nil, telemetry.DiskFilled{})
	if got := b.String(); !strings.Contains(got, `msg="disk filled up, appends refused" free_bytes=5 reserve_bytes=9`) {
		t.Fatalf("got %s", got)
	}
}
