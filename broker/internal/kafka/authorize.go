package kafka

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Kafka's messages name resources in few ways, and answer each in a structure of the same shape: a request's Topics have a
// Topic and Partitions, and so have those of the answer, with an ErrorCode beside. So what a client has no right to is found,
// taken out and answered here for all APIs, by the names of the fields. A test sends every API's request without any right.

// The fields that name resources, by type: alone in a request or a structure, and in lists.
var (
	nameFields = map[access.ResourceType][]string{
		access.Topic: {"Topic"}, access.Group: {"Group", "GroupID"}, access.TransactionalID: {"TransactionalID"},
	}
	listFields = map[access.ResourceType][]string{
		access.Topic: {"Topics", "TopicNames"}, access.Group: {"Groups", "GroupIDs"},
		access.TransactionalID: {"TransactionalIDs", "TransactionStates"}, access.AnyType: {"Resources"},
	}
	// answerFields are the lists of an answer that differ from the request's.
	answerFields = map[string]string{
		"TopicNames": "Topics", "GroupIDs": "Groups", "TransactionalIDs": "TransactionStates", "CoordinatorKeys": "Coordinators",
		"Creations": "Results", "Filters": "Results", "Deletions": "Results", "Upsertions": "Results",
	}
)

// judged is a request after its authorization.
type judged struct {
	refused bool // nothing of it may be done: the response is complete
	// isPartial: some of what it names was taken out.
	isPartial bool
	// isSuppressed: all of it was denied, and the log had no room for that.
	isSuppressed bool
	// amend, when not nil, completes the response once it is made.
	amend func()
}

// authorize takes out of a request what the client has no right to, and answers that.
func (g *guard) authorize(r *rights, im *metadata.Image, req kmsg.Request, resp kmsg.Response) judged {
	q := &question{guard: g, im: im, asked: req, req: reflect.ValueOf(req).Elem(), resp: reflect.ValueOf(resp).Elem()}
	for _, p := range r.whole {
		if p.Name == "" {
			p.Name = nameOf(q.req, p.Type)
		}
		if !g.has(p) {
			return q.refuse(p)
		}
	}
	if r.check != nil {
		if missing := r.check(q); missing != nil {
			return q.refuse(*missing)
		}
	}
	each := r.each
	if g.has(r.instead) {
		each = nil
	}
	q.isImplied = g.has(r.implying)
	for _, p := range each {
		q.strip(q.req, q.resp, p)
	}
	if r.emptyIsAll && len(q.answers) > 0 && q.left == 0 {
		q.answer()
		return q.refused()
	}
	isPartial := len(q.answers) > 0
	return judged{isPartial: isPartial, isSuppressed: isPartial && q.left == 0 && !q.isLogged, amend: func() {
		if r, is := req.(*kmsg.MetadataRequest); is && r.Version == 0 && len(r.Topics) == 0 && len(q.answers) > 0 {
			resp.(*kmsg.MetadataResponse).Topics = nil // In version 0 the emptied request has asked for all topics.
		}
		for _, p := range each {
			q.hide(q.resp, p)
		}
		q.conceal(resp)
		q.answer()
	}}
}

// question is one request while it is judged.
type question struct {
	*guard
	im        *metadata.Image
	asked     kmsg.Request
	req, resp reflect.Value // what they point to
	isImplied bool          // the client has rights.implying
	isLogged  bool          // a denial of it is in the log
	left      int           // things that the request still names
	answers   []func()      // add what was taken out to the response
}

// permits decides about one of the resources that a request or a response lists.
func (q *question) permits(a access.Action, r access.Resource) bool {
	d := q.state.Authorize(q.principal, q.host, a, r)
	return d.Allowed || q.isImplied && d.Rule == nil
}

// answer adds to the response what was taken out of the request.
func (q *question) answer() {
	for _, add := range q.answers {
		add()
	}
}

// strip takes the resources out of a request, or of a part of it, to which the client has no right. resp has the answers.
func (q *question) strip(req, resp reflect.Value, p access.Permission) {
	for _, field := range listFields[p.Type] {
		q.takeOut(req, resp, field, p, nil)
	}
	// Topics can be inside of groups, each with an answer of its own that is made later.
	if groups := req.FieldByName("Groups"); p.Type == access.Topic && groups.IsValid() && groups.Type().Elem().Kind() == reflect.Struct {
		for i := range groups.Len() {
			group := groups.Index(i)
			if topics := group.FieldByName("Topics"); topics.IsNil() {
				continue // it asks for all of them
			}
			answers := reflect.New(resp.FieldByName("Groups").Type().Elem()).Elem()
			q.strip(group, answers, p)
			id := nameOf(group, access.Group)
			q.answers = append(q.answers, func() { mergeTopics(resp.FieldByName("Groups"), id, answers.FieldByName("Topics")) })
		}
	}
}

// takeOut does it for one list. What is exempt needs no permission.
func (q *question) takeOut(req, resp reflect.Value, field string, p access.Permission, exempt func(access.Resource) bool) {
	list := req.FieldByName(field)
	if !list.IsValid() || list.IsNil() {
		return
	}
	kept := 0
	for i := range list.Len() {
		one := list.Index(i)
		resource, isKnown := q.resource(one, p)
		if !isKnown || exempt != nil && exempt(resource) || q.permits(p.Action, resource) {
			list.Index(kept).Set(one)
			kept++
			continue
		}
		to, code, message := resp.FieldByName(answerOf(field)), denial(resource.Type), q.deny(p.Action, resource)
		denied := answerTo(one, to.Type().Elem(), code, message)
		q.answers = append(q.answers, func() { to.Set(reflect.Append(to, denied)) })
	}
	list.SetLen(kept)
	q.left += kept
}

func mergeTopics(groups reflect.Value, id string, topics reflect.Value) {
	for i := range groups.Len() {
		if to := groups.Index(i); nameOf(to, access.Group) == id && to.FieldByName("ErrorCode").IsZero() {
			to.FieldByName("Topics").Set(reflect.AppendSlice(to.FieldByName("Topics"), topics))
		}
	}
}

// hide takes out of an answer what it lists without having been asked for it by name.
func (q *question) hide(resp reflect.Value, p access.Permission) {
	for _, field := range listFields[p.Type] {
		list := resp.FieldByName(field)
		if !list.IsValid() {
			continue
		}
		kept := 0
		for i := range list.Len() {
			resource, isKnown := q.resource(list.Index(i), p)
			if !isKnown || q.permits(p.Action, resource) || isTold(list.Index(i), denial(resource.Type)) {
				list.Index(kept).Set(list.Index(i))
				kept++
			}
		}
		list.SetLen(kept)
	}
	if groups := resp.FieldByName("Groups"); p.Type == access.Topic && groups.IsValid() {
		for i := range groups.Len() {
			q.hide(groups.Index(i), p)
		}
	}
}

// isTold reports that an answer has the error already, as for what is in a session.
func isTold(one reflect.Value, code *kerr.Error) bool {
	partitions := one.FieldByName("Partitions")
	if !partitions.IsValid() || partitions.Kind() != reflect.Slice || partitions.Len() == 0 || partitions.Index(0).Kind() != reflect.Struct {
		return false
	}
	told := partitions.Index(0).FieldByName("ErrorCode")
	return told.IsValid() && told.Int() == int64(code.Code)
}

// resource is what an element of a list names. A topic that does not exist is known by its name only.
func (q *question) resource(one reflect.Value, p access.Permission) (access.Resource, bool) {
	if p.Type == access.AnyType {
		return configResource(one.FieldByName("ResourceType").Interface().(kmsg.ConfigResourceType), one.FieldByName("ResourceName").String()), true
	}
	name := ""
	if one.Kind() == reflect.String {
		name = one.String()
	} else if name = nameOf(one, p.Type); name == "" && p.Type == access.Topic {
		if id := one.FieldByName("TopicID"); id.IsValid() {
			if t := q.im.Topics.Get(model.TopicID(id.Interface().([16]byte))); t != nil {
				name = t.Name.Kafka()
			}
		}
		return access.Resource{Type: p.Type, Name: name}, name != "" // nobody has a right to a topic without a name
	}
	return access.Resource{Type: p.Type, Name: name}, true
}

// configResource is whose settings a request is about.
func configResource(t kmsg.ConfigResourceType, name string) access.Resource {
	switch t {
	case kmsg.ConfigResourceTypeTopic:
		return access.Resource{Type: access.Topic, Name: name}
	case kmsg.ConfigResourceTypeGroupConfig:
		return access.Resource{Type: access.Group, Name: name}
	}
	return access.ClusterResource
}

// nameOf reads the name of a resource in a structure; "" when there is none.
func nameOf(in reflect.Value, t access.ResourceType) string {
	for _, field := range nameFields[t] {
		switch f := in.FieldByName(field); {
		case !f.IsValid():
		case f.Kind() == reflect.String:
			return f.String()
		case !f.IsNil():
			return f.Elem().String()
		}
	}
	return ""
}

// refuse answers the whole request with the error of a missing permission.
func (q *question) refuse(p access.Permission) judged {
	resource := access.Resource{Type: p.Type, Name: p.Name}
	code, message := denial(p.Type), q.deny(p.Action, resource)
	setError(q.resp, code, message)
	// Kafka refuses a group once, where the response has a field for that.
	_, isFetch := q.asked.(*kmsg.OffsetFetchRequest)
	if p.Type == access.Group && q.resp.FieldByName("ErrorCode").IsValid() &&
		(!isFetch || q.asked.GetVersion() >= offsetFetchError) {
		return q.refused()
	}
	for i := range q.req.NumField() {
		asked, name := q.req.Field(i), q.req.Type().Field(i).Name
		to := q.resp.FieldByName(answerOf(name))
		if asked.Kind() != reflect.Slice || !to.IsValid() || to.Kind() != reflect.Slice || to.Type().Elem().Kind() != reflect.Struct {
			continue
		}
		for j := range asked.Len() {
			to.Set(reflect.Append(to, answerTo(asked.Index(j), to.Type().Elem(), code, message)))
		}
	}
	return q.refused()
}

func (q *question) refused() judged { return judged{refused: true, isSuppressed: !q.isLogged} }

// deny reports a denial, and returns the message for the client.
func (q *question) deny(a access.Action, r access.Resource) string {
	if q.report(kmsg.Key(q.asked.Key()), a, r) {
		q.isLogged = true
	}
	return q.state.Authorize(q.principal, q.host, a, r).Refusal(q.principal, a, r).Error()
}

func answerOf(field string) string {
	if other, differs := answerFields[field]; differs {
		return other
	}
	return field
}

// What an answer repeats of the thing that it is about.
var (
	named  = []string{"Topic", "TopicID", "Group", "GroupID", "TransactionalID", "ResourceType", "ResourceName", "Partition", "Type", "Name"}
	parted = []string{"Partitions", "Entity"}
)

// answerTo makes the answer to one thing in a request: it repeats what names it, and has the error, in its partitions too.
func answerTo(one reflect.Value, kind reflect.Type, code *kerr.Error, message string) reflect.Value {
	made := reflect.New(kind)
	if d, has := made.Interface().(interface{ Default() }); has {
		d.Default()
	}
	out := made.Elem()
	switch one.Kind() {
	case reflect.Int32:
		out.FieldByName("Partition").Set(one)
	case reflect.String:
		for _, name := range []string{"Topic", "Group", "GroupID", "TransactionalID", "Key"} {
			repeat(out.FieldByName(name), one)
		}
	case reflect.Struct:
		for _, name := range named {
			repeat(out.FieldByName(name), one.FieldByName(name))
		}
		repeat(out.FieldByName("User"), one.FieldByName("Name"))
		for _, name := range parted {
			from, to := one.FieldByName(name), out.FieldByName(name)
			for i := 0; from.IsValid() && to.IsValid() && i < from.Len(); i++ {
				to.Set(reflect.Append(to, answerTo(from.Index(i), to.Type().Elem(), code, message)))
			}
		}
	}
	setError(out, code, message)
	return out
}

// repeat copies a value where both fields exist. A name may be optional in the answer only.
func repeat(to, from reflect.Value) {
	switch {
	case !to.IsValid() || !from.IsValid():
	case from.Type() == to.Type():
		to.Set(from)
	case to.Kind() == reflect.Pointer && from.Type() == to.Type().Elem():
		to.Set(reflect.New(from.Type()))
		to.Elem().Set(from)
	}
}

// setError fills the error of an answer or a part of one.
func setError(out reflect.Value, code *kerr.Error, message string) {
	if f := out.FieldByName("ErrorCode"); f.IsValid() {
		f.SetInt(int64(code.Code))
	}
	if f := out.FieldByName("ErrorMessage"); f.IsValid() && f.Type() == reflect.TypeFor[*string]() {
		f.Set(reflect.ValueOf(errorMessage(message)))
	}
}
