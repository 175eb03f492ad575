package health

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

// checked is a well cluster whose brokers have checked themselves.
func checked() Facts {
	f := well()
	for i := range f.Nodes {
		f.Nodes[i].Status.SelfEndpoints = &adminv1.Endpoints{Raft: "127.0.0.1:7650"}
		f.Nodes[i].Check = &adminv1.CheckBrokerResponse{
			Disk: &adminv1.DiskCheck{}, RoundTrips: map[int32]*durationpb.Duration{},
		}
	}
	return f
}

func codes(r Report) (out []string) {
	for _, f := range r.Findings {
		out = append(out, f.Code+" "+f.Object)
	}
	return out
}

func TestWhatABrokerFindsInItselfCounts(t *testing.T) {
	for severity, want := range map[adminv1.Finding_Severity]Status{
		adminv1.Finding_INFO: Healthy, adminv1.Finding_WARNING: Degraded,
		adminv1.Finding_ERROR: Unhealthy, 99: NotKnown,
	} {
		f := checked()
		f.Nodes[1].Check.Findings = []*adminv1.Finding{{Code: "OF_A_LATER_RELEASE", Severity: severity}}
		if r := Judge(f); r.Status != want || !slices.Equal(codes(r), []string{"OF_A_LATER_RELEASE node 2"}) {
			t.Errorf("%v: %s with %v, expected %s", severity, r.Status, codes(r), want)
		}
	}
}

func TestAHungDiskIsNotBlamedOnTheVoters(t *testing.T) {
	f := checked()
	n := f.Nodes[1]
	n.Status.Ready = false
	n.Status.NotReadyReasons = []string{"a majority of the voters has to run"}
	n.Check.Findings = []*adminv1.Finding{{Code: "DISK_STALLED", Severity: adminv1.Finding_WARNING}}
	if got := Judge(f).Findings; len(got) != 2 || got[0].Message != "broker 2 is not ready: its disk hangs" {
		t.Errorf("got %+v", got)
	}
}

func TestASilentBrokerIsNotFine(t *testing.T) {
	f := checked()
	f.Nodes[0].Check = nil
	f.Nodes[0].CheckErr = "no answer in time"
	if r := Judge(f); r.Status != NotKnown {
		t.Errorf("%s with %v", r.Status, codes(r))
	}
}

func TestAFullDiskIsAskedForAndItsAdviceLosesNothingFirst(t *testing.T) {
	alter := &adminv1.Step{Says: "`topics alter t`", Command: []string{"topics", "alter", "t"}}
	for name, plant := range map[string]func(*Node){
		"DISK_FULL": func(n *Node) { n.Check.Disk.RefusesWrites = true }, // with 60 % free
		"DISK_LOW":  func(n *Node) { n.Check.Disk.ReserveBytes = 58 },
		"DISK_FILLS": func(n *Node) {
			n.Metrics["ister_disk_watched_seconds"], n.Metrics["ister_disk_growth_bytes_per_second"] = 86400, 0.001
		},
	} {
		f := checked()
		f.Nodes[0].Check.Disk.Steps = []*adminv1.Step{alter}
		plant(&f.Nodes[0])
		r := Judge(f)
		if !slices.Equal(codes(r), []string{name + " node 1"}) {
			t.Errorf("%s: got %v", name, codes(r))
			continue
		}
		steps := advice.Advice(r.Findings[0].Steps)
		if steps[0].Says != alter.GetSays() || !steps[len(steps)-1].LosesData || !steps.IsOrdered() {
			t.Errorf("%s: %+v", name, steps)
		}
	}
}

// Each row is a place from which somebody asks, and a network. It is about broker 1, beside a broker 2.
func TestWhoDialsFromWhere(t *testing.T) {
	const (
		reached, refused = adminv1.Probe_REACHED, adminv1.Probe_REFUSED
		silent, stranger = adminv1.Probe_SILENT, adminv1.Probe_STRANGER
		anywhere         = "[::]:6650"
	)
	for name, c := range map[string]struct {
		bound, advertised string
		here, itself      adminv1.Probe_Outcome
		reachedOther      string // the address at which broker 2 is reached from here
		raft              string
		isInUse, isRemote bool
		want              Status
	}{
		"all is well":          {anywhere, "b1:6650", reached, 0, "", "", false, false, Healthy},
		"a port forward":       {anywhere, "b1:6650", silent, reached, "", "", false, false, Healthy},
		"the container's host": {anywhere, "localhost:9092", reached, 0, "", "", false, false, Healthy},
		"inside Compose": {
			anywhere, "127.0.0.1:6651", refused, refused, "127.0.0.1:6650", "b1:1", false, false, Healthy,
		},
		"inside a container": {anywhere, "localhost:9092", refused, refused, "", "", false, true, Healthy},
		"no hairpin":         {anywhere, "balancer:9092", silent, silent, "", "", true, true, Healthy},
		"a tunnel":           {"127.0.0.1:6650", "127.0.0.1:6650", stranger, reached, "", "", false, false, Healthy},

		"a dead local port": {"127.0.0.1:6650", "127.0.0.1:7000", refused, refused, "", "", true, false, Unhealthy},
		"a closed port":     {"10.0.0.1:6650", "10.0.0.1:6650", silent, silent, "", "", true, true, Unhealthy},
		"a wrong port":      {anywhere, "b1:9092", refused, refused, "", "", true, true, Unhealthy},
		"another's address": {anywhere, "b2:6650", stranger, stranger, "", "", false, false, Unhealthy},
		"one name is wrong": {anywhere, "b11:6650", silent, silent, "b2:6650", "", false, false, Unhealthy},
		"one is not mapped": {
			anywhere, "127.0.0.1:6652", refused, refused, "127.0.0.1:6651", "b1:1", false, false, Unhealthy,
		},
		"one has a firewall": {anywhere, "b1:6650", silent, reached, "b2:6650", "", false, false, Degraded},

		"nobody has ever come":  {anywhere, "127.0.0.1:7000", refused, refused, "", "", false, false, NotKnown},
		"an idle balancer":      {anywhere, "balancer:9092", silent, silent, "", "", false, true, NotKnown},
		"the broker cannot try": {anywhere, "b1:6650", refused, 0, "", "", false, false, NotKnown},
	} {
		f := checked()
		r := Reach{FromHere: &adminv1.Probe{Outcome: c.here}, Listener: &adminv1.Listener{
			BoundAddress: c.bound, AdvertisedAddress: c.advertised, IsInUse: c.isInUse, HadRemoteClient: c.isRemote,
		}}
		if c.itself != 0 {
			r.FromItself = &adminv1.Probe{Outcome: c.itself}
		}
		f.Nodes[0].Reaches = []Reach{r}
		if c.raft != "" {
			f.Nodes[0].Status.SelfEndpoints.Raft = c.raft
		}
		if c.reachedOther != "" {
			f.Nodes[1].Reaches = []Reach{{
				Listener: &adminv1.Listener{BoundAddress: anywhere, AdvertisedAddress: c.reachedOther},
				FromHere: &adminv1.Probe{Outcome: reached},
			}}
		}
		if got := Judge(f); got.Status != c.want || (len(got.Findings) == 0) != (c.here == reached) {
			t.Errorf("%s: %s with %v, expected %s", name, got.Status, codes(got), c.want)
		}
	}
}

func TestOnlyABrokerThatIsMuchSlowerThanTheOthersIsNamed(t *testing.T) {
	ms := func(n int) *durationpb.Duration { return durationpb.New(time.Duration(n) * time.Millisecond) }
	measures := map[string]func(n *Node, times [3]int){
		"disk":   func(n *Node, times [3]int) { n.Check.SyncTime = ms(times[n.ID-1]) },
		"timers": func(n *Node, times [3]int) { n.Check.SchedulingDelay = ms(times[n.ID-1]) },
		"network": func(n *Node, times [3]int) {
			for other := range int32(3) {
				if other+1 != n.ID {
					n.Check.RoundTrips[other+1] = ms(max(times[n.ID-1], times[other]))
				}
			}
		},
	}
	for name, set := range measures {
		for times, want := range map[[3]int][]string{
			{1, 300, 2}:     {"BROKER_SLOW node 2"},
			{1, 150, 1}:     nil, // much slower, and still quick
			{250, 900, 300}: nil, // a busy machine
		} {
			f := checked()
			for i := range f.Nodes {
				set(&f.Nodes[i], times)
			}
			if got := codes(Judge(f)); !slices.Equal(got, want) {
				t.Errorf("%s %v: got %v, expected %v", name, times, got, want)
			}
		}
	}
	f := checked()
	f.Nodes[0].Check.SyncTime = ms(900)
	f.Nodes[0].Check.RoundTrips[2], f.Nodes[1].Check.RoundTrips[3] = ms(900), ms(1)
	if got := codes(Judge(f)); len(got) > 0 {
		t.Errorf("with nothing to compare, and one slow link: %v", got)
	}
}
