package rest

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/registry"
	"github.com/ister-mq/ister/internal/schema"
)

// schemaAnswer has every field that an answer about a schema can have.
type schemaAnswer struct {
	Subject string `json:"subject,omitempty"`
	Version int32  `json:"version,omitempty"`
	ID      int32  `json:"id,omitempty"`
	GUID    string `json:"guid,omitempty"`
	registry.Definition
	IsDeleted bool  `json:"deleted,omitempty"`
	MaxID     int32 `json:"maxId,omitempty"`
	// Subjects answers Karapace's parameter includeSubjects.
	Subjects []string `json:"subjects,omitempty"`
}

// guid leaves a GUID out for older clients, which fail on fields that they do not know. The Python client sends the
// first header only with a body.
func (r *request) guid(guid string) string {
	if strings.EqualFold(r.http.Header.Get("Confluent-Accept-Unknown-Properties"), "true") ||
		r.http.Header.Get("Confluent-Client-Version") != "" {
		return guid
	}
	return ""
}

func (r *request) describe(v registry.Registered) schemaAnswer {
	answer := schemaAnswer{
		Subject: v.Subject, Version: v.Version, ID: v.ID, GUID: r.guid(v.GUID), Definition: v.Definition,
		IsDeleted: v.IsDeleted,
	}
	if answer.Type == schema.Avro { // Clients from before the other types know no such field.
		answer.Type = ""
	}
	return answer
}

// formatted is describe with the text in the form that the parameter format asks for.
func (r *request) formatted(state *registry.State, v registry.Registered) (schemaAnswer, error) {
	answer, format := r.describe(v), r.query.Get("format")
	if format == "" {
		return answer, nil
	}
	err := r.limited(func() error {
		parsed, err := state.Parsed(v.Entry)
		if err == nil {
			answer.Text = parsed.Format(strings.ToLower(format))
		}
		return err
	})
	return answer, err
}

// limited runs work that parses schemas.
func (r *request) limited(work func() error) (err error) {
	if ended := r.Registry.RunLimited(r.context(), func() { err = work() }); ended != nil {
		return ended
	}
	return err
}

func listSchemas(r *request) (any, error) {
	state, err := r.Registry.State(r.context())
	if err != nil {
		return nil, err
	}
	var all []registry.Registered
	for _, subject := range state.Subjects(r.prefix(), r.flag("deleted")) {
		if !r.sees(subject) {
			continue
		}
		versions, err := state.Versions(subject, r.flag("deleted"))
		if err != nil {
			return nil, err
		}
		if r.flag("latestOnly") {
			versions = versions[len(versions)-1:]
		}
		all = append(all, versions...)
	}
	return paged(r, all, func(v registry.Registered) any { return r.describe(v) })
}

// usersOf returns the versions with an id that the caller may see, or an error if there are none.
func (r *request) usersOf(state *registry.State, id int32) ([]registry.Registered, error) {
	all := state.Users(id)
	if len(all) == 0 {
		return nil, registry.ErrNoSchema(id)
	}
	first := all[0].Subject
	visible := slices.DeleteFunc(all, func(v registry.Registered) bool { return !r.sees(v.Subject) })
	if len(visible) > 0 {
		return visible, nil
	}
	_ = r.authorize(access.Describe, first) // It logs the denial.
	// The refusal names no subject. Otherwise a caller could list the topics that it may not see, by trying one id
	// after another.
	return nil, registry.Errorf(statusCodes[http.StatusForbidden],
		"%s may not describe the topic of any subject that has the schema %d", r.x.Caller.Principal, id)
}

// knownWait is how long the read of an id that this node knows waits for the leader. The schema of an id never changes,
// so consumers need not stop while the registry has no leader.
const knownWait = time.Second

// byID returns the versions with the id of the path. isImmutable says that only their schema is of interest.
func (r *request) byID(isImmutable bool) (*registry.State, []registry.Registered, error) {
	id, err := strconv.ParseInt(r.args[0], 10, 32)
	if err != nil {
		return nil, nil, errHTTP(http.StatusNotFound)
	}
	state, err := r.stateOr(func(known *registry.State) bool { return isImmutable && len(known.Users(int32(id))) > 0 })
	if err != nil {
		return nil, nil, err
	}
	users, err := r.usersOf(state, int32(id))
	return state, users, err
}

// stateOr returns the current state. If the registry has no leader, it returns the last known state, provided that
// isEnough accepts it.
func (r *request) stateOr(isEnough func(*registry.State) bool) (*registry.State, error) {
	known := r.Registry.Known()
	if !isEnough(known) {
		return r.Registry.State(r.context())
	}
	ctx, cancel := context.WithTimeout(r.context(), knownWait)
	defer cancel()
	if state, err := r.Registry.State(ctx); err == nil {
		return state, nil
	}
	return known, nil
}

func (r *request) schemaOfID() (schemaAnswer, error) {
	state, users, err := r.byID(!r.flag("fetchMaxId") && !r.flag("includeSubjects"))
	if err != nil {
		return schemaAnswer{}, err
	}
	found := registry.Registered{Entry: users[0].Entry}
	for _, v := range users {
		if v.Subject == unqualified(r.query.Get("subject")) && r.guid(v.GUID) != "" {
			found.SubjectVersion = v.SubjectVersion
		}
	}
	answer, err := r.formatted(state, found)
	if r.flag("fetchMaxId") {
		answer.MaxID = state.MaxID()
	}
	for i := 0; i < len(users) && r.flag("includeSubjects"); i++ {
		if !users[i].IsDeleted {
			answer.Subjects = append(answer.Subjects, users[i].Subject)
		}
	}
	answer.Subjects = slices.Compact(answer.Subjects)
	return answer, err
}

func getByID(r *request) (any, error) { return r.schemaOfID() }

func getTextByID(r *request) (any, error) {
	answer, err := r.schemaOfID()
	return text(answer.Text), err
}

// versionsOfID lists the live versions with the id of the path, and the soft-deleted ones if they are asked for.
func (r *request) versionsOfID() ([]registry.Registered, error) {
	_, users, err := r.byID(false)
	return slices.DeleteFunc(users, func(v registry.Registered) bool { return v.IsDeleted && !r.flag("deleted") }), err
}

func listSubjectsOfID(r *request) (any, error) {
	users, err := r.versionsOfID()
	if err != nil {
		return nil, err
	}
	users = slices.CompactFunc(users, func(a, b registry.Registered) bool { return a.Subject == b.Subject })
	return paged(r, users, func(v registry.Registered) any { return v.Subject })
}

func listVersionsOfID(r *request) (any, error) {
	users, err := r.versionsOfID()
	if err != nil {
		return nil, err
	}
	return paged(r, users, func(v registry.Registered) any { return v.SubjectVersion })
}

// byGUID returns a version with the GUID of the path.
func (r *request) byGUID() (*registry.State, registry.Registered, error) {
	state, err := r.stateOr(func(known *registry.State) bool { return len(known.IDs(r.args[0])) > 0 })
	if err != nil {
		return nil, registry.Registered{}, err
	}
	err = registry.ErrNoSchema(fmt.Sprintf("%.50s", r.args[0]))
	for _, id := range state.IDs(r.args[0]) {
		var users []registry.Registered
		if users, err = r.usersOf(state, id); err == nil {
			return state, users[0], nil
		}
	}
	return nil, registry.Registered{}, err
}

func getByGUID(r *request) (any, error) {
	state, v, err := r.byGUID()
	if err != nil {
		return nil, err
	}
	return r.formatted(state, registry.Registered{ID: v.ID, Entry: v.Entry})
}

func listIDsOfGUID(r *request) (any, error) {
	state, _, err := r.byGUID()
	if err != nil {
		return nil, err
	}
	return paged(r, state.IDs(r.args[0]),
		func(id int32) any { return map[string]any{"context": defaultContext, "id": id} })
}

func exportAll(r *request) (any, error) {
	state, err := r.Registry.State(r.context())
	if err != nil {
		return nil, err
	}
	all := state.Export(r.sees)
	return stream(func(w *streamWriter) {
		w.text(fmt.Sprintf(`{"next_id":%d,"hidden":%d,"versions":`, all.NextID, all.Hidden))
		writeList(w, all.Versions, itself)
		w.text(`,"settings":`)
		writeList(w, all.Settings, itself)
		w.text("}")
	}), r.x.Reserve(2 * itemBytes * (len(all.Versions) + len(all.Settings)))
}

// importPart needs a permission on the cluster, since ids are shared by all subjects. It also needs the permission to
// register each schema.
func importPart(r *request) (any, error) {
	command := &registry.Import{}
	err := r.authorizeCluster()
	if err == nil {
		err = r.decode(&command.Export)
	}
	for i := 0; err == nil && i < len(command.Versions); i++ {
		err = r.authorize(access.Write, command.Versions[i].Subject)
	}
	if err != nil {
		return nil, err
	}
	command.IsDryRun = r.flag("dryRun")
	result, err := r.change(registry.Command{Import: command})
	return map[string]int{"added": result.Added}, err
}
