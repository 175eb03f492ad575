package verb

import (
	"context"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/setups"
)

// The method: the test takes the follower's steps itself, each a second after the last, on a fake cluster of three.

type followRig struct {
	*follower
	t       *testing.T
	scaling *fakecluster.Scaling
	wanted  atomic.Pointer[adminv1.BrokersWanted]
	isDown  atomic.Bool
	at      time.Duration
}

var threeToSix = clusterFollowInputs{Min: 3, Max: 6, Lasts: time.Hour}

func startFollowRig(t *testing.T, in clusterFollowInputs, setup fakecluster.Setup) *followRig {
	t.Helper()
	r := &followRig{t: t, scaling: &fakecluster.Scaling{}}
	r.scaling.Balance = func(out *adminv1.GetBalanceResponse) error {
		if r.isDown.Load() {
			// The client would repeat a call with another code until clusterLookMax has passed.
			return connect.NewError(connect.CodeInternal, errors.New("no answer"))
		}
		out.Wanted = r.wanted.Load()
		for _, l := range out.GetBalance().GetBrokers() {
			l.ClientLoadRatio = wrapperspb.Double(0.9)
		}
		return nil
	}
	setup.Scaling = r.scaling
	dir := t.TempDir()
	cluster, err := setup.New(t.Context(), setups.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cluster.Close(context.Background()) })
	if _, err := cluster.Form(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	env := NewEnv(Config{Cluster: cluster, Dir: dir, Say: func(string) {}})
	t.Cleanup(env.Close)
	if r.follower, err = newFollower(t.Context(), env.Processes, in); err != nil {
		t.Fatal(err)
	}
	return r
}

// read takes one step, and those that it asks for, without waiting for what they begin.
func (r *followRig) read(wanted *adminv1.BrokersWanted) {
	r.t.Helper()
	r.wanted.Store(wanted)
	r.at += time.Second
	for again := true; again; {
		var err error
		if again, err = r.step(r.t.Context(), r.at); err != nil {
			r.t.Fatal(err)
		}
	}
}

// want reads a number, and waits for the starts and stops that follow from it.
func (r *followRig) want(brokers int32) {
	r.t.Helper()
	r.read(&adminv1.BrokersWanted{Brokers: brokers, Reason: "LOAD", LeadTimeMs: new(int64(brokers) * 1000)})
	r.await()
}

func (r *followRig) await() {
	r.t.Helper()
	if err := r.scaler.close(); err != nil {
		r.t.Fatal(err)
	}
}

func (r *followRig) end() clusterFollowOutputs {
	r.t.Helper()
	if err := r.finish(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
	return r.record.out
}

func (r *followRig) expectRunning(want string) {
	r.t.Helper()
	if got := strings.Join(namesOf(r.env.running()), " "); got != want {
		r.t.Fatalf("%s run, want %s", got, want)
	}
}

func TestFollowGoesUpAndDownWithinItsBounds(t *testing.T) {
	r := startFollowRig(t, threeToSix, fakecluster.Setup{})
	for _, brokers := range []int32{3, 5, 8, 8, 1} {
		r.want(brokers)
	}
	r.expectRunning("b1 b2 b3 b4 b5 b6")
	r.scaling.Remove()
	r.want(1)
	r.expectRunning("b1 b2 b3")
	if got := r.scaling.Decommissions(); !reflect.DeepEqual(got, [][]int32{{6, 5, 4}}) {
		t.Errorf("decommissions %v, want one of the newest three", got)
	}
	want := clusterFollowOutputs{
		Changes: []wantedChange{
			{1000, 3, 3, "LOAD"}, {2000, 5, 5, "LOAD"}, {3000, 8, 6, "LOAD"}, {5000, 1, 3, "LOAD"},
		},
		PeakBrokers: 6, EndBrokers: 3, DirectionChanges: 1, KnownReads: 6,
		HighestWanted: new(int64(8)), HighestWantedMS: new(int64(3000)), FirstRiseMS: new(int64(2000)),
		FirstRiseLeadTimeMS: new(int64(5000)), LeadTimeMaxMS: new(int64(8000)),
	}
	if got := r.end(); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %v\nwant %v", outputs(got), outputs(want))
	}
	if exits := r.env.exits.found; len(exits) > 0 {
		t.Errorf("the stops count as exits that no step asked for: %v", exits)
	}
}

func TestFollowTakesTheControllersRacksAndBrokers(t *testing.T) {
	r := startFollowRig(t, threeToSix, fakecluster.Setup{})
	gate := make(chan struct{})
	r.scaling.BeforeJoin = func(context.Context) error { <-gate; return nil }
	// It goes on reading while the first broker starts, and starts that one only once.
	r.read(&adminv1.BrokersWanted{Brokers: 4, Present: 3, AddRacks: []string{"a"}})
	r.read(&adminv1.BrokersWanted{Brokers: 4, Present: 3, AddRacks: []string{"a"}})
	r.read(&adminv1.BrokersWanted{Brokers: 7, Present: 3, AddRacks: []string{"a", "b", "c", "d"}})
	close(gate)
	r.await()
	if got := slices.Sorted(slices.Values(r.scaling.Racks()[3:])); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("the new brokers are in the racks %q", got)
	}
	r.read(&adminv1.BrokersWanted{Brokers: 4, Present: 6, RemoveBrokerIds: []int32{9, 2}})
	if got := r.scaling.Decommissions(); !reflect.DeepEqual(got, [][]int32{{2, 6}}) {
		t.Errorf("decommissions %v, want the member that is named and the newest", got)
	}
	if out := r.end(); !strings.Contains(out.UnderWay, "from 6 to 4 brokers") || out.EndBrokers != 6 {
		t.Errorf("the drain is not told: %v", outputs(out))
	}
}

func TestFollowCancelsADrainBeforeItStartsBrokers(t *testing.T) {
	r := startFollowRig(t, threeToSix, fakecluster.Setup{})
	for _, brokers := range []int32{5, 3, 4, 6} {
		r.want(brokers)
	}
	r.scaling.Remove()
	r.want(6)
	r.expectRunning("b1 b2 b3 b4 b5 b6")
	if out := r.end(); out.DirectionChanges != 2 || out.UnderWay != "" || out.Failed != 0 {
		t.Errorf("%v", outputs(out))
	}
}

func TestFollowChangesNothingWithoutANumber(t *testing.T) {
	r := startFollowRig(t, clusterFollowInputs{Min: 4, Max: 6, Lasts: time.Hour}, fakecluster.Setup{})
	r.read(nil)
	r.isDown.Store(true)
	r.want(6)
	r.isDown.Store(false)
	r.wanted.Store(nil)
	r.expectRunning("b1 b2 b3")
	out := r.end()
	if out.UnknownReads != 2 || out.HighestWanted != nil || len(registry[FollowVerb].Unmet(outputs(out))) != 1 {
		t.Errorf("a step that has followed nothing must not count as done: %v", outputs(out))
	}
}

func TestFollowCountsRefusalsAndFailedOperationsOnce(t *testing.T) {
	var operations atomic.Pointer[[]*adminv1.Operation]
	earlier := &adminv1.Operation{OperationId: 1, Kind: adminv1.Operation_REBALANCE, State: adminv1.Operation_FAILED}
	operations.Store(&[]*adminv1.Operation{earlier})
	setup := fakecluster.Setup{LiveOperations: func() []*adminv1.Operation { return *operations.Load() }}
	r := startFollowRig(t, clusterFollowInputs{Min: 1, Max: 6, Lasts: time.Hour}, setup)
	for _, reason := range []string{"NO_PLACEMENT", "NO_PLACEMENT", "QUORUM_AT_RISK"} {
		r.scaling.Refusal = reason
		r.want(2)
	}
	later := &adminv1.Operation{OperationId: 2, Kind: adminv1.Operation_UNLOAD, State: adminv1.Operation_FAILED}
	operations.Store(&[]*adminv1.Operation{later, earlier})
	if out := r.end(); out.Failed != 2 || !strings.HasPrefix(out.Failure, "decommission [3]: NO_PLACEMENT") {
		t.Errorf("%v", outputs(out))
	}
}

func TestFollowEndsWhenABrokerCannotBeStarted(t *testing.T) {
	r := startFollowRig(t, threeToSix, fakecluster.Setup{})
	r.scaling.BeforeJoin = func(context.Context) error { return errors.New("no machine") }
	r.wanted.Store(&adminv1.BrokersWanted{Brokers: 5})
	_, err := followWanted(t.Context(), r.env, threeToSix)
	if _, ok := errors.AsType[*EnvironmentError](err); !ok || !strings.Contains(err.Error(), "add 2 brokers") {
		t.Errorf("got %v", err)
	}
}

func TestAnInterruptedFollowWaitsForItsStarts(t *testing.T) {
	r := startFollowRig(t, threeToSix, fakecluster.Setup{})
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	hasReturned := false
	r.scaling.BeforeJoin = func(ctx context.Context) error {
		interrupt()
		<-ctx.Done()
		hasReturned = true
		return ctx.Err()
	}
	r.wanted.Store(&adminv1.BrokersWanted{Brokers: 5})
	if _, err := followWanted(ctx, r.env, threeToSix); !errors.Is(err, context.Canceled) || !hasReturned {
		t.Errorf("got %v; the start has returned: %v", err, hasReturned)
	}
	r.expectRunning("b1 b2 b3")
}

func TestFollowByHPAIgnoresTheControllersNumber(t *testing.T) {
	r := startFollowRig(t, clusterFollowInputs{Min: 3, Max: 9, Lasts: time.Hour, By: "hpa"}, fakecluster.Setup{})
	for range 15 { // Every broker has a load of 0.9. The second sync is at the last read.
		r.read(&adminv1.BrokersWanted{Brokers: 3, TargetLoadRatio: 0.6})
		r.await()
	}
	want := []wantedChange{{1000, 5, 5, "HPA"}, {15000, 8, 8, "HPA"}}
	if out := r.end(); !slices.Equal(out.Changes, want) || out.EndBrokers != 8 {
		t.Errorf("%v", outputs(out))
	}
}

// scaledPods records the numbers that are set.
type scaledPods struct {
	setups.Orchestrated
	set []int
}

func (p *scaledPods) Scale(_ context.Context, n int) error {
	p.set = append(p.set, n)
	return nil
}

// The first number is set although it is that of the members: an earlier step may have asked for more pods.
func TestFollowSetsEachNumberOfPodsOnce(t *testing.T) {
	r := startFollowRig(t, threeToSix, fakecluster.Setup{})
	pods := &scaledPods{}
	r.scaler = &podScaler{env: r.env, pods: pods, replicas: 3}
	for _, brokers := range []int32{3, 3, 7, 8, 4} {
		r.want(brokers)
	}
	if out := r.end(); !slices.Equal(pods.set, []int{3, 6, 4}) || !strings.Contains(out.UnderWay, "from 3 to 4") {
		t.Errorf("set %v, and %q is under way", pods.set, out.UnderWay)
	}
}

// Whatever is wanted and whenever drains end, the cluster is headed for the number within the bounds, and no more
// than max brokers run.
func TestFollowKeepsTheNumberInDrawnDays(t *testing.T) {
	for seed := range uint64(5) {
		draw := rand.New(rand.NewPCG(seed, 0))
		r := startFollowRig(t, threeToSix, fakecluster.Setup{})
		for i := range 25 {
			if draw.IntN(3) == 0 {
				r.scaling.Remove()
			}
			wanted := 1 + draw.Int32N(8)
			r.want(wanted)
			view, err := readSize(t.Context(), r.env.ClusterEnv)
			staying, running := len(view.staying()), len(r.env.running())
			if err != nil || staying != min(max(int(wanted), 3), 6) || running != len(view.members) || running > 6 {
				t.Fatalf("seed %d, read %d: %d wanted, %d stay, %d run: %v", seed, i, wanted, staying, running, err)
			}
		}
	}
}
