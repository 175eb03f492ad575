package client

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/setups/porttest"
)

func notReady(subject string) func() error {
	return func() error {
		err := connect.NewError(connect.CodeUnavailable, errors.New("not ready"))
		detail, _ := connect.NewErrorDetail(&adminv1.Refusal{
			Kind: adminv1.Refusal_UNAVAILABLE, Reason: reasonNodeNotReady,
			Subject: subject, Message: "about " + subject,
		})
		err.AddDetail(detail)
		return err
	}
}

// Each endpoint tells less than the one before. In whatever order they are named, the caller hears the first.
func TestEndpointThatTellsLessHidesNoAnswer(t *testing.T) {
	untrusted := httptest.NewUnstartedServer(http.NotFoundHandler())
	untrusted.Config.ErrorLog = log.New(io.Discard, "", 0)
	untrusted.StartTLS()
	defer untrusted.Close()
	type endpoint struct{ url, says string }
	all := []endpoint{
		{newNode(t, notReady("3")).url, "about 3"},
		{newNode(t, refused(adminv1.Refusal_UNAVAILABLE, reasonNoController)).url, reasonNoController},
		{newNode(t, notReady("h:50051")).url, "about h:50051"},
		{untrusted.URL, "certificate"},
		{porttest.Addresses(t, 1)[0], ""},
	}
	for i, best := range all {
		for _, lesser := range all[i+1:] {
			for _, order := range [][]string{{best.url, lesser.url, lesser.url}, {lesser.url, best.url, lesser.url}} {
				c := newClient(t, Options{Endpoints: order, RetryFor: time.Nanosecond})
				_, read := c.Topics.ListTopics(t.Context(), &adminv1.ListTopicsRequest{})
				_, change := c.Topics.CreateTopic(t.Context(), &adminv1.CreateTopicRequest{})
				if slices.ContainsFunc([]error{read, change}, func(err error) bool {
					return !strings.Contains(fmt.Sprint(err), best.says)
				}) {
					t.Errorf("%v: want %q, got %v and %v", order, best.says, read, change)
				}
			}
		}
	}
}

func TestDeadEndpointDoesNotEndTheWaitForAController(t *testing.T) {
	n := newNode(t, refused(adminv1.Refusal_UNAVAILABLE, reasonNoController), done)
	c := newClient(t, Options{Endpoints: []string{n.url, porttest.Addresses(t, 1)[0]}, RetryFor: time.Minute})
	if _, err := c.Topics.ListTopics(t.Context(), &adminv1.ListTopicsRequest{}); err != nil {
		t.Error(err)
	}
}

func TestDeadEndpointDoesNotHideThatAChangeMayHaveBeenMade(t *testing.T) {
	endpoints := []string{newNode(t, dropped).url, porttest.Addresses(t, 1)[0]}
	c := newClient(t, Options{Endpoints: endpoints, RetryFor: time.Nanosecond})
	if _, err := c.Brokers.Cordon(t.Context(), &adminv1.CordonRequest{}); !IsReason(err, ReasonOutcomeUnknown) {
		t.Errorf("got %v, want %s", err, ReasonOutcomeUnknown)
	}
}
