package kubernetes

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/ister-mq/ister/setups"
)

func wantError(t *testing.T, err error, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(fmt.Sprint(err)) {
		t.Errorf("got %v, want %s", err, pattern)
	}
}

// abandoned is a run of the chart whose runner was killed.
func abandoned(t *testing.T, f *fake) *namespace {
	a, err := connect(kubeconfigs(f.setup.Kubeconfig), "")
	must(t, err)
	n, err := noteNamespace(a, filepath.Join(t.TempDir(), "same-id"), true)
	must(t, err)
	objects, err := f.setup.chartObjects(n.name, 3, 20000)
	must(t, err)
	for _, o := range append(objects, core("Namespace", n.name, nil)) {
		must(t, n.create(t.Context(), o, nil))
	}
	return n
}

func TestCleanDeletesOnlyWhatHasTheLabelAndTheNameOfTheRun(t *testing.T) {
	f := newFake(t)
	abandoned(t, f)
	want := f.paths()
	n := abandoned(t, f)
	must(t, n.create(t.Context(), core("Namespace", n.name+"-copy", nil), nil))
	roles := n.path(accessGroup+"/v1", "clusterroles")
	must(t, n.call(t.Context(), "POST", roles, core("ClusterRole", n.name+"-unlabelled", nil), nil))
	want = append(want, n.path("v1", "namespaces", n.name+"-copy"), roles+"/"+n.name+"-unlabelled")
	slices.Sort(want)
	t.Setenv("KUBECONFIG", newFake(t).setup.Kubeconfig) // The user has gone on to another cluster.
	for range 2 {
		left, err := Setup{}.Clean(t.Context(), n.dir)
		if got := f.paths(); err != nil || len(left) > 0 || !slices.Equal(got, want) {
			t.Fatalf("left %v, %v; the cluster has %v, want %v", left, err, got, want)
		}
	}
}

func TestCleanRefusesAContextThatLeadsElsewhereNow(t *testing.T) {
	f := newFake(t)
	n := abandoned(t, f)
	must(t, os.Rename(newFake(t).setup.Kubeconfig, f.setup.Kubeconfig))
	_, err := Setup{}.Clean(t.Context(), n.dir)
	wantError(t, err, "KUBECONFIG: context test leads to .*, expected "+n.URL)
}

func TestNewExplainsItsFailureAndLeavesNothing(t *testing.T) {
	for want, spoil := range map[string]func(*fake){
		"KUBECONFIG: .*missing":                  func(f *fake) { f.setup.Kubeconfig += "-none" },
		`KUBECONFIG: .*"tset".*\["test"\]`:       func(f *fake) { f.setup.Context = "tset" },
		"KUBERNETES_RIGHTS: .*delete namespaces": func(f *fake) { f.denied = "namespaces" },
		"KUBERNETES_RIGHTS: .*pods/exec":         func(f *fake) { f.denied = "exec" },
		"KUBERNETES_RIGHTS: .*clusterroles":      func(f *fake) { f.denied, f.setup.Chart = "clusterroles", true },
		"IMAGE_PULL: .*not found.*--image": func(f *fake) {
			f.state = `{"waiting": {"reason": "ErrImagePull", "message": "not found"}}`
		},
		"IMAGE_UNUSABLE: .*exec format": func(f *fake) {
			f.state = `{"terminated": {"exitCode": 255, "message": "exec format error"}}`
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			spoil(f)
			_, err := f.setup.New(t.Context(), setups.Options{Dir: t.TempDir()})
			wantError(t, err, want)
			if left := f.paths(); len(left) > 0 {
				t.Errorf("left behind: %v", left)
			}
		})
	}
}

func TestAbilitiesAreThoseOfTheCluster(t *testing.T) {
	for _, chart := range []bool{false, true} {
		s := newFake(t).setup
		s.Chart = chart
		c, err := s.New(t.Context(), setups.Options{Dir: t.TempDir()})
		must(t, err)
		_, scales := c.(setups.Orchestrated)
		_, joins := c.(setups.Joiner)
		_, cuts := c.(setups.Faults)
		_, refused := errors.AsType[*setups.Refused](c.Pause("b1"))
		for ability, has := range map[setups.Ability]bool{
			setups.AbilityScale: scales, setups.AbilityJoin: joins, setups.AbilityCutOff: cuts,
			setups.AbilityPause: !refused,
		} {
			if (s.Cannot(ability) == nil) != has {
				t.Errorf("chart %v: the cluster has %s: %v; the setup says %v", chart, ability, has, s.Cannot(ability))
			}
		}
		if left := c.Close(t.Context()); len(left) > 0 {
			t.Errorf("left behind: %v", left)
		}
	}
}

// This fails when the chart gets a new mention of its namespace or image.
func TestChartIsFittedToTheRun(t *testing.T) {
	objects, err := Setup{Image: "mine", StorageClass: "fast"}.chartObjects("ours", 4, 20000)
	must(t, err)
	text, err := json.Marshal(objects)
	must(t, err)
	rest := strings.NewReplacer(`"apps/v1"`, "", `"apiGroups":["apps"]`, "", `"image":"mine"`, "").Replace(string(text))
	if found := regexp.MustCompile(`.{30}(\bapps\b|"image"|100Gi).{30}`).FindAllString(rest, -1); found != nil {
		t.Errorf("not fitted: %q", found)
	}
	if strings.LastIndex(rest, `"rules"`) > strings.Index(rest, `"roleRef"`) {
		t.Error("a binding is made before a role")
	}
	for _, want := range []string{`"replicas":4`, `"storageClassName":"fast"`, "=127.0.0.1:20000", podVariable} {
		if !strings.Contains(rest, want) {
			t.Errorf("the objects lack %s", want)
		}
	}
}

func TestObstacleNamesTheFirstCause(t *testing.T) {
	const (
		pending = `"claims": [{"metadata": {"name": "b1"}, "status": {"phase": "Pending"}}]`
		waits   = `"pods": [{"status": {"conditions": [{"type": "PodScheduled", "status": "False", "message": %q}]}}],`
		ofClaim = `"involvedObject": {"kind": "PersistentVolumeClaim", "name": "b1"}`
	)
	for want, given := range map[string]string{
		"<nil>":                               ``,
		"POD_UNSCHEDULED: .*Insufficient cpu": fmt.Sprintf(waits, "Insufficient cpu") + pending,
		"KUBERNETES_REFUSED: .*quota":         `"events": [{"reason": "FailedCreate", "message": "forbidden: quota"}]`,
		"KUBERNETES_VOLUME: .*b1.*no class": fmt.Sprintf(waits, "unbound PersistentVolumeClaims") + pending +
			`, "events": [{"type": "Warning", "message": "no class", ` + ofClaim + `}, {` + ofClaim + `}]`,
	} {
		var seen struct {
			Pods   []pod
			Claims []claim
			Events []event
		}
		must(t, json.Unmarshal([]byte("{"+given+"}"), &seen))
		wantError(t, obstacle(seen.Pods, seen.Claims, seen.Events), want)
	}
}

func TestForwardedPortBehavesAsThatOfTheBroker(t *testing.T) {
	var ports setups.Ports
	defer ports.Close()
	addresses, err := ports.TakeAddresses(1)
	must(t, err)
	f := &forward{namespace: abandoned(t, newFake(t)), workers: new(sync.WaitGroup), address: addresses[0]}
	defer f.workers.Wait()
	defer f.close()

	must(t, f.open(t.Context(), "echo", "first"))
	conn, err := net.Dial("tcp", f.address)
	must(t, err)
	defer conn.Close()
	want := bytes.Repeat([]byte("0123456"), 50_000)
	f.workers.Go(func() { _, _ = conn.Write(want) })
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the echo differs: %v", err)
	}

	must(t, f.open(t.Context(), "unreachable", "second"))
	if _, err := conn.Read(got); err == nil {
		t.Error("a connection has outlived its container")
	}
	next, err := net.Dial("tcp", f.address)
	if err == nil {
		defer next.Close()
		_, err = next.Read(got)
	}
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a pod that is not reached gave %v, want a reset", err)
	}

	f.close()
	if _, err := net.Dial("tcp", f.address); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a broker that does not run gave %v, want a refusal", err)
	}
}

func TestLogThatBreaksOffHasEachLineOnce(t *testing.T) {
	const log = "2026-01-01T00:00:00.1Z one\n2026-01-01T00:00:00.2Z two\n"
	var out strings.Builder
	broken := io.MultiReader(strings.NewReader(log[:len(log)-2]), iotest.ErrReader(io.ErrUnexpectedEOF))
	until, err := copyLines(&out, broken, time.Time{})
	wantError(t, err, "unexpected EOF")
	if _, err := copyLines(&out, strings.NewReader(log), until); err != nil || out.String() != "one\ntwo\n" {
		t.Errorf("got %q, %v", out.String(), err)
	}
}

func TestOnlyTheBrokerOfThePodGetsSignals(t *testing.T) {
	proc := t.TempDir()
	for pid, p := range [][2]string{{"broker", ""}, {"broker", "other"}, {"operate", "ours"}, {"broker", "ours"}} {
		dir := filepath.Join(proc, fmt.Sprint(pid))
		must(t, os.Mkdir(dir, 0o700))
		must(t, os.WriteFile(filepath.Join(dir, "cmdline"), []byte("ister\x00"+p[0]+"\x00"), 0o600))
		must(t, os.WriteFile(filepath.Join(dir, "environ"), []byte(podVariable+"="+p[1]+"\x00"), 0o600))
	}
	if pid, found := brokerProcess(proc, "ours"); !found || pid != 3 {
		t.Errorf("got process %d, %v, want 3", pid, found)
	}
	if pid, found := brokerProcess(proc, ""); found {
		t.Errorf("outside a pod it found process %d", pid)
	}
}

func TestSlowAPIServerIsAStrainOnlyWhileBrokersRun(t *testing.T) {
	c := &cluster{}
	c.noteAnswer(time.Minute)
	c.brokers = []*broker{{Broker: setups.Broker{Running: true}}}
	if c.noteAnswer(slowAnswer); c.Strain() != "" {
		t.Errorf("got %q, want no strain", c.Strain())
	}
	if c.noteAnswer(3 * time.Second); !strings.Contains(c.Strain(), "3.0 s") {
		t.Errorf("got %q, want the slow answer", c.Strain())
	}
}
