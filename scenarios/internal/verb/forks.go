package verb

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

const (
	// afterAllTopics is the cursor at which VerifyReplicas has only the metadata and the store's listing left.
	afterAllTopics = "~ 0 0"
	// forkText begins what a broker logs when it finds a fork.
	forkText = `"metadata differed `
)

var errNoDigests = errors.New("the controller runs a release without digests")

// Forks is what the brokers' digests and logs say of their metadata.
type Forks struct {
	Found   []string // a clause for each broker that differs, or did during the run
	Unknown string   // why some broker that runs was not compared; "" if all were
	// IsUnknowable says that it never can be: it has a fault, or runs a release without digests, or the login may not ask.
	IsUnknowable bool
}

// HasStarted reports that cluster.start has formed or found the cluster.
func (e *ClusterEnv) HasStarted() bool { return e.hasStarted }

// IsIster reports that the cluster is reached by Ister's admin API.
func (e *ClusterEnv) IsIster() bool { return !e.kafkaOnly() }

// noteOwnersForks remembers which brokers of a borrowed cluster had healed a fork before the run.
func (e *ChangeEnv) noteOwnersForks(ctx context.Context) {
	if _, isBorrowed := e.Cluster.(setups.Borrowed); !isBorrowed || e.kafkaOnly() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, clusterLookMax)
	defer cancel()
	response, _ := compareDigests(ctx, e.ClusterEnv) // Without an answer, no healing can be dated.
	before := response.GetMetadata()
	e.mayHaveHealed = func(id int32) bool {
		return before == nil || slices.Contains(before.GetHealed(), id) || slices.Contains(before.GetUnknown(), id)
	}
}

// Forks compares the metadata of the brokers. It asks again while one that is sound has not caught up.
func (e *ChangeEnv) Forks(ctx context.Context, within time.Duration) (out Forks) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for {
		response, err := compareDigests(ctx, e.ClusterEnv)
		isUnknowable := isWithheld(err) || errors.Is(err, errNoDigests)
		isFinal := isUnknowable || len(e.running()) == 0
		if err == nil {
			out, isFinal = e.forksIn(response)
		} else if out.Unknown == "" {
			out.Unknown, out.IsUnknowable = err.Error(), isUnknowable
		}
		if isFinal || sleep.For(ctx, changesEvery) != nil {
			break
		}
	}
	if len(out.Found) > 0 {
		return out
	}
	// A broker forgets at its next start that it has healed.
	for _, b := range e.Cluster.Brokers() {
		tellsOfFork := func(line []byte) bool { return bytes.Contains(line, []byte(forkText)) }
		if firstLineOf(filepath.Join(e.Dir, b.LogFile), tellsOfFork) != "" {
			out.Found = append(out.Found, b.Name+" has logged a fork")
		}
	}
	return out
}

// forksIn reads one comparison. isFinal says that a later one would add nothing.
func (e *ChangeEnv) forksIn(response *adminv1.VerifyReplicasResponse) (out Forks, isFinal bool) {
	check := response.GetMetadata()
	for _, id := range check.GetDiffering() {
		out.Found = append(out.Found, e.label(int64(id))+" differs from the others")
	}
	for _, id := range check.GetHealed() {
		isOld := e.mayHaveHealed != nil && e.mayHaveHealed(id)
		if !isOld && !slices.Contains(check.GetDiffering(), id) {
			out.Found = append(out.Found, e.label(int64(id))+" had forked, and has healed")
		}
	}
	isFinal = true
	for _, id := range check.GetUnknown() {
		name, isKnown := xslices.Find(namesOf(e.Cluster.Brokers()), func(name string) bool {
			known, _ := e.knownID(name)
			return known == int64(id)
		})
		if isKnown && !e.runs(name) {
			continue
		}
		out.Unknown = e.label(int64(id)) + " gave no digest"
		if f, ok := xslices.Find(response.GetFindings(), func(f *adminv1.Finding) bool {
			return f.GetCode() == "METADATA_NOT_COMPARED" && f.GetAbout().GetBrokerId() == id
		}); ok {
			out.Unknown = f.GetMessage()
		}
		mayCatchUp := !strings.Contains(out.Unknown, "release") && (!isKnown || e.isSound(name))
		isFinal = isFinal && !mayCatchUp
	}
	out.IsUnknowable = isFinal && out.Unknown != ""
	return out, isFinal || len(out.Found) > 0
}

func compareDigests(ctx context.Context, env *ClusterEnv) (*adminv1.VerifyReplicasResponse, error) {
	admin, done, err := env.verdictAdmin()
	if err != nil {
		return nil, err
	}
	defer done()
	for after := afterAllTopics; ; {
		response, err := admin.Operations.VerifyReplicas(ctx, &adminv1.VerifyReplicasRequest{After: after})
		after = response.GetNext()
		switch {
		case err != nil:
			return nil, err
		case after != "":
		case response.GetMetadata() == nil:
			return nil, errNoDigests
		default:
			return response, nil
		}
	}
}
