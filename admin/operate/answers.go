package operate

import (
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// mayStopPath is where a pod asks whether it may end.
	mayStopPath = "/may-stop"
	// asksFor is how long a pod counts as asking after its last question. It asks every second.
	asksFor = 5 * time.Second
	// verdictFor is how long the verdicts of a look hold while further looks fail.
	verdictFor = 30 * time.Second
)

// verdict is the answer to a pod that was told to end.
type verdict struct {
	Go bool `json:"go"`
	// Leaves: it leaves for good, so that its data has to move first. It is also set while that is not known, since
	// a pod without it ends after its restart wait.
	Leaves bool   `json:"leaves"`
	Why    string `json:"why"`
}

// answers has the questions of pods, and what the last look gave for each.
type answers struct {
	// asked wakes the operator.
	asked chan struct{}

	mu       sync.Mutex
	at       map[string]time.Time // the last question, by the name of the pod
	pods     map[string]types.UID // which pod had the name at that time
	gone     map[types.UID]bool   // pods that were let go
	verdicts map[string]verdict
	lookedAt time.Time
	// final is the answer to every pod once it is set. No look changes it.
	final *verdict
}

func newAnswers() *answers {
	return &answers{asked: make(chan struct{}, 1), at: map[string]time.Time{}, pods: map[string]types.UID{}, gone: map[types.UID]bool{}, verdicts: map[string]verdict{}}
}

// of says whether a pod asks, and whether it was let go.
func (a *answers) of(pod *unstructured.Unstructured) (asks, gone bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.pods[pod.GetName()] != pod.GetUID() { // the question was that of the pod before it
		a.pods[pod.GetName()] = pod.GetUID()
		delete(a.at, pod.GetName())
	}
	return time.Since(a.at[pod.GetName()]) < asksFor, a.gone[pod.GetUID()]
}

func (a *answers) letGo(pod *unstructured.Unstructured) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if pod.GetDeletionTimestamp() != nil { // otherwise the same pod goes on, and asks again another time
		a.gone[pod.GetUID()] = true
	}
}

// letAllGo answers from now on that every pod may end.
func (a *answers) letAllGo(why string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.final = &verdict{Go: true, Leaves: true, Why: why}
}

// update takes over what the last look gave.
func (a *answers) update(now look, plan Plan) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.verdicts, a.lookedAt = map[string]verdict{}, time.Now()
	there := map[types.UID]bool{}
	for ordinal, pod := range now.pods {
		there[pod.GetUID()] = true
		// A pod that was not ending at this look may be told to end because the number has been lowered since.
		comesBack := now.wants(ordinal) && pod.GetDeletionTimestamp() != nil
		v := verdict{Go: a.gone[pod.GetUID()], Leaves: !comesBack, Why: plan.Waits[ordinal]}
		for _, action := range plan.Actions {
			if action.Do == LetGo && action.Ordinal == ordinal {
				v.Go, v.Why = true, action.Why
			}
		}
		switch {
		case v.Why != "":
		case v.Go:
			v.Why = "the operator has let it go"
		default:
			v.Why = "the operator looks whether others can do without it"
		}
		a.verdicts[pod.GetName()] = v
	}
	for uid := range a.gone {
		if !there[uid] {
			delete(a.gone, uid)
		}
	}
}

// ServeHTTP answers pods, and the probes of the operator itself.
func (a *answers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/healthz":
		w.WriteHeader(http.StatusOK)
	case mayStopPath:
		pod := r.URL.Query().Get("pod")
		a.mu.Lock()
		v, known := a.verdicts[pod]
		if known {
			a.at[pod] = time.Now()
		}
		if !known || time.Since(a.lookedAt) > verdictFor {
			v = verdict{Leaves: true, Why: "the operator has not seen this pod yet, or cannot read the Kubernetes API"}
		}
		if a.final != nil {
			v = *a.final
		}
		a.mu.Unlock()
		sleep.Wake(a.asked)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(v) // a pod that is gone needs no answer
	default:
		http.NotFound(w, r)
	}
}
