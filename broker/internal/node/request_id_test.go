package node

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const (
	idHeader, ageHeader = "Ister-Request-Id", "Ister-Request-Age"
	someID, otherID     = "0f8c2a7e-5b1d-4c39-9e64-a1b2c3d4e5f6", "7d1e9b30-2c4f-48a6-b5d7-f6e5d4c3b2a1"
)

func withAdminRig(t *testing.T, flags map[string]string, test func(*testing.T, *adminRig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, newAdminRig(t, flags)) })
}

func wantRefused(t *testing.T, what string, err error, reason string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(err), reason) {
		t.Errorf("%s: got %v, expected %s", what, err, reason)
	}
}

func TestRefusalIsTheResultOfItsRequest(t *testing.T) {
	withAdminRig(t, nil, func(t *testing.T, r *adminRig) {
		const request = `{"name":"later"}`
		_, err := r.send(r.nodes[0], "DeleteTopic", request, idHeader, someID)
		wantRefused(t, "the first attempt", err, "TOPIC_NOT_FOUND")
		r.do("CreateTopic", request)
		r.killAll()
		for _, n := range r.nodes {
			r.start(n)
		}
		r.awaitReady(r.nodes...)
		_, err = r.send(r.nodes[1], "DeleteTopic", request, idHeader, someID, ageHeader, "9000")
		wantRefused(t, "a repetition after a restart of all", err, "TOPIC_NOT_FOUND")
		if r.controller().Image().TopicByKafkaName("later") == nil {
			t.Error("the repetition has deleted a topic that was created since")
		}
	})
}

func TestReceiptIsForOneCallerAndRequestAndShowsNoSecret(t *testing.T) {
	withAdminRig(t, nil, func(t *testing.T, r *adminRig) {
		withAccessOn(r)
		renewed := field(r.do("CreateToken", `{"user":"anna"}`), "token")
		root := field(r.do("CreateToken", `{"user":"root"}`), "token")
		const request = `{"name":"ben"}`
		first, err := r.send(r.nodes[0], "CreateUser", request, idHeader, someID)
		if err != nil {
			t.Fatal(err)
		}
		snapshot, err := r.controller().Image().Encode()
		if err != nil {
			t.Fatal(err)
		}
		for _, receipt := range r.controller().Image().Receipts.Kept {
			snapshot = append(snapshot, receipt.Sealed...)
		}
		for _, secret := range []string{field(first, "password"), r.token, someID} {
			if bytes.Contains(snapshot, []byte(secret)) {
				t.Errorf("the metadata has the secret %q", secret)
			}
		}
		_, err = r.send(r.nodes[0], "CreateUser", `{"name":"carl"}`, idHeader, someID)
		wantRefused(t, "other arguments", err, "the id of another request")
		_, err = r.send(r.nodes[0], "DeleteUser", request, idHeader, someID)
		wantRefused(t, "another method", err, "the id of another request")
		_, err = r.send(r.nodes[0], "DeleteUser", request, idHeader, "17")
		wantRefused(t, "a short id", err, "22 to 128")
		for token, reason := range map[string]string{root: "the id of another request or caller", "": "LOGIN_REQUIRED"} {
			r.token = token
			_, err = r.send(r.nodes[0], "CreateUser", request, idHeader, someID)
			wantRefused(t, "another caller", err, reason)
		}
		r.token = renewed
		if again, err := r.send(r.nodes[2], "CreateUser", request, idHeader, someID); again != first {
			t.Errorf("with a renewed token the caller got %s, %v; expected %s", again, err, first)
		}
	})
}

// raisedFromLevel5 forms a cluster that has no receipts of the time before its start.
var raisedFromLevel5 = map[string]string{formedAt: "5"}

func TestChangeIsNotRepeatedWhereItsReceiptMayBeMissing(t *testing.T) {
	withAdminRig(t, raisedFromLevel5, func(t *testing.T, r *adminRig) {
		const request = `{"name":"shop"}`
		repeatAfter := func(age string) error {
			_, err := r.send(r.nodes[1], "CreateNamespace", request, idHeader, otherID, ageHeader, age)
			return err
		}
		time.Sleep(time.Second) // virtual
		wantRefused(t, "a request from before the upgrade", repeatAfter("60000"), "OUTCOME_UNKNOWN")
		wantRefused(t, "an age that is no number", repeatAfter("soon"), "OUTCOME_UNKNOWN")
		if err := repeatAfter("500"); err != nil {
			t.Errorf("a request from after the upgrade, of which none has had an effect: %v", err)
		}
	})
}

func TestChangeWaitsForAControllerUntilItsTimeout(t *testing.T) {
	withAdminRig(t, nil, func(t *testing.T, r *adminRig) {
		controller := r.controller()
		asked, other := r.others(controller)[0], r.others(controller)[1]
		controller.kill()
		other.kill()
		_, err := r.call(asked, "CreateNamespace", `{"name":"shop"}`, 30*time.Second)
		wantRefused(t, "without a quorum", err, "so nothing was done")
		done := make(chan error)
		go func() {
			_, err := r.call(asked, "CreateNamespace", `{"name":"shop"}`, time.Minute)
			done <- err
		}()
		time.Sleep(25 * time.Second) // virtual
		r.start(other)
		if err := <-done; err != nil {
			t.Errorf("with a quorum after 25 s: %v", err)
		}
	})
}

// The coordinator and the followers of its partition stay connected; only the voters are too few.
func TestGroupIsDeletedWithoutAController(t *testing.T) {
	withAdminRig(t, nil, func(t *testing.T, r *adminRig) {
		groupAtZero(r)
		then(learner, doing("PromoteNode", `{"node_id":4}`, "DemoteNode", `{"node_id":2}`, "DemoteNode", `{"node_id":3}`))(r)
		r.nodes[3].kill()
		time.Sleep(5 * time.Second) // virtual
		if _, err := r.call(r.nodes[0], "DeleteGroup", `{"group_id":"billing"}`, 30*time.Second); err != nil {
			t.Fatal(err)
		}
		if groups, err := r.send(r.nodes[0], "ListGroups", `{}`); err != nil || strings.Contains(groups, "billing") {
			t.Errorf("the groups are %s, %v", groups, err)
		}
	})
}

// The answer comes from the node that the request removes, which can keep no receipt by then.
func TestControllerAnswersItsOwnRemoval(t *testing.T) {
	withAdminRig(t, nil, func(t *testing.T, r *adminRig) {
		then(learner, doing("PromoteNode", `{"node_id":4}`, "TransferLeadership", `{"to_node_id":4}`))(r)
		const request = `{"node_id":4}`
		r.do("RemoveNode", "%s", withField(request, "dry_run", true))
		began := time.Now()
		answer, err := r.send(r.nodes[3], "RemoveNode", request, idHeader, someID)
		if field(answer, "removed") == "" || time.Since(began) > 2*time.Second {
			t.Errorf("got %s, %v after %v", answer, err, time.Since(began))
		}
		answer, err = r.send(r.nodes[0], "RemoveNode", request, idHeader, someID, ageHeader, "2000")
		if field(answer, "removed") == "" || field(answer, "already") != "" {
			t.Errorf("a repetition got %s, %v", answer, err)
		}
	})
}

// The first attempt writes its plan and gets no further. Whether it has reset the group shows only until that moves on.
func TestResetThatWasCutShortIsUnknownOnceTheGroupHasMoved(t *testing.T) {
	withAdminRig(t, nil, func(t *testing.T, r *adminRig) {
		then(records, groupAtZero)(r)
		const request = `{"group_id":"billing","shift_by":1}`
		end := r.arm(loss{entry: 1, isReplicated: true}, true)
		_, _ = r.send(r.controller(), "ResetOffsets", request, idHeader, someID)
		end()
		r.do("ResetOffsets", `{"group_id":"billing","to_offset":3}`)
		_, err := r.send(r.controller(), "ResetOffsets", request, idHeader, someID, ageHeader, "2000")
		wantRefused(t, "the repetition", err, "may or may not have been done: the group may have been used")
		if got := r.number("committed", "DescribeGroup", `{"group_id":"billing"}`); got != 3 {
			t.Errorf("the group is at %d, expected 3", got)
		}
	})
}
