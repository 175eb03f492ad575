package adminapi

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// auditMax bounds the changes that a node remembers. Its log has them all.
	auditMax = 1000
	// auditedRequestMax bounds what is kept of one request, in bytes.
	auditedRequestMax = 1 << 10
)

// audit remembers who asked for which change.
type audit struct {
	mu      sync.Mutex // guards entries
	entries []audited
}

// audited is an entry with the key of its request's receipt, which is empty for a request without an id.
type audited struct {
	*adminv1.AuditEntry
	key string
	// about are the topics and groups that the request names. hasConfig says that it sets configs: theirs, or else the
	// cluster's.
	about     []access.Resource
	hasConfig bool
}

// auditedOf notes what it takes to read a request.
func auditedOf(e *adminv1.AuditEntry, key string, request connect.AnyRequest) audited {
	out := audited{AuditEntry: e, key: key}
	var topics []string
	switch r := request.Any().(type) {
	case *adminv1.CreateUserRequest, *adminv1.AlterUserRequest, *adminv1.DeleteUserRequest,
		*adminv1.CreateNamespaceRequest, *adminv1.DeleteNamespaceRequest: // Their names are not those of topics.
	case *adminv1.ResetOffsetsRequest:
		topics = r.GetTopics()
	case *adminv1.FollowTopicRequest:
		topics = []string{r.GetName(), r.GetSource().GetTopic()}
	case interface{ GetName() string }:
		topics = []string{r.GetName()}
	}
	if r, isOfGroup := request.Any().(interface{ GetGroupId() string }); isOfGroup {
		out.about = append(out.about, groupResource(r.GetGroupId()))
	}
	if r, isOfTransaction := request.Any().(interface{ GetTransactionalId() string }); isOfTransaction {
		out.about = append(out.about, access.Resource{Type: access.TransactionalID, Name: r.GetTransactionalId()})
	}
	for _, topic := range topics {
		name, _, _ := strings.Cut(topic, ":")
		out.about = append(out.about, topicResource(names.KafkaTopic(name)))
	}
	// Only what the entry's text has room for is kept, so that a large request does not stay in memory.
	room := auditedRequestMax
	out.about = slices.DeleteFunc(out.about, func(r access.Resource) bool {
		isBeyond := room <= 0
		room -= len(r.Name) + 1
		return isBeyond
	})
	out.about = xslices.Map(out.about, func(r access.Resource) access.Resource {
		r.Name = strings.Clone(r.Name[:min(len(r.Name), auditedRequestMax)])
		return r
	})
	if r, mayHaveConfig := request.Any().(interface{ GetConfig() map[string]string }); mayHaveConfig {
		out.hasConfig = len(r.GetConfig()) > 0
	}
	return out
}

// shownTo is the entry, without its request if that has names or configs which the caller may not see.
func (e audited) shownTo(v viewer) *adminv1.AuditEntry {
	isHidden := slices.ContainsFunc(e.about, func(r access.Resource) bool {
		return !v.sees(r) || e.hasConfig && !v.may(access.DescribeConfigs, r)
	})
	isOfCluster := e.hasConfig && len(e.about) == 0
	out := proto.CloneOf(e.AuditEntry)
	if isHidden || isOfCluster && !v.may(access.DescribeConfigs, access.ClusterResource) {
		out.Request = hiddenName
	}
	return out
}

// add leaves out a repetition that has ended as an earlier attempt did.
func (a *audit) add(e audited) {
	a.mu.Lock()
	defer a.mu.Unlock()
	isSame := func(old audited) bool {
		return old.key == e.key && old.GetOutcome() == e.GetOutcome() && old.GetReason() == e.GetReason()
	}
	if e.key != "" && slices.ContainsFunc(a.entries, isSame) {
		return
	}
	if len(a.entries) == auditMax {
		a.entries = append(a.entries[:0:0], a.entries[auditMax/10:]...)
	}
	a.entries = append(a.entries, e)
}

// latest gives the newest first.
func (a *audit) latest(limit int, v viewer) []*adminv1.AuditEntry {
	a.mu.Lock()
	defer a.mu.Unlock()
	out := make([]*adminv1.AuditEntry, 0, min(limit, len(a.entries)))
	for i := len(a.entries) - 1; i >= 0 && len(out) < limit; i-- {
		out = append(out, a.entries[i].shownTo(v))
	}
	return out
}

// isChange is false for reads and dry runs.
func isChange(request connect.AnyRequest) bool {
	r, hasDryRun := request.Any().(interface{ GetDryRun() bool })
	return request.Spec().IdempotencyLevel != connect.IdempotencyNoSideEffects && (!hasDryRun || !r.GetDryRun())
}

// note writes a change down: who asked, from where, for what, and what became of it. It also reports the
// denial of any request. The attempt may be nil.
func (s *service) note(
	ctx context.Context, request connect.AnyRequest, a *attempt, response connect.AnyResponse, err error,
) {
	method := request.Spec().Procedure[strings.LastIndex(request.Spec().Procedure, "/")+1:]
	// A caller without any right must not be able to fill the log, or to push the changes of others out of the audit.
	if isSuppressed := s.reportDenial(ctx, method, err); isSuppressed || !isChange(request) {
		return
	}
	who := callerOf(ctx)
	e := &adminv1.AuditEntry{
		At:        timestamppb.New(s.now().UTC().Truncate(time.Millisecond)),
		Principal: who.principal.String(), Client: who.client, Host: originOf(ctx).shown,
		Method: method, Request: requestWords(request.Any()), Outcome: "done",
	}
	if response != nil && err == nil {
		e.OperationId = operationOf(response.Any())
	}
	attributes := []any{"method", e.GetMethod(), "principal", e.GetPrincipal(), "client", e.GetClient(), "host", e.GetHost(), "request", e.GetRequest()}
	if e.GetOperationId() != 0 {
		attributes = append(attributes, "operation", e.GetOperationId())
	}
	key := ""
	if a != nil {
		key = a.box.key
		if a.found != nil {
			attributes = append(attributes, "repeated", true)
		}
	}
	switch r := refusal.As(err); {
	case err == nil:
		s.logger.InfoContext(ctx, "admin request was done", attributes...)
	case r != nil && r.Kind != refusal.Internal:
		e.Outcome, e.Reason = "refused", string(r.Reason)
		s.logger.InfoContext(ctx, "admin request was refused", append(attributes, "reason", e.GetReason())...)
	default:
		e.Outcome, e.Reason = "failed", err.Error()
		s.logger.ErrorContext(ctx, "admin request failed", append(attributes, "error", err.Error())...)
	}
	if !refusal.Is(err, refusal.NotController) { // it is sent to the controller, which writes it down
		s.audited.add(auditedOf(e, key, request))
	}
}

// requestWords is a request as text, without its secrets.
func requestWords(request any) string {
	m, ok := request.(proto.Message)
	if !ok {
		return ""
	}
	clean := proto.Clone(m)
	clean.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
		if text.IsSecret(f) {
			clean.ProtoReflect().Set(f, protoreflect.ValueOfString("***"))
		}
		return true
	})
	words := text.Line(strings.ReplaceAll(fmt.Sprint(clean), "  ", " ")) // the spaces differ from build to build
	if len(words) > auditedRequestMax {
		words = strings.ToValidUTF8(words[:auditedRequestMax], "") + "..."
	}
	return words
}

// operationOf is the operation that a change began, or 0.
func operationOf(response any) uint64 {
	switch r := response.(type) {
	case interface{ GetOperation() *adminv1.Operation }:
		return r.GetOperation().GetOperationId()
	case interface{ GetOperationId() uint64 }:
		return r.GetOperationId()
	}
	return 0
}
