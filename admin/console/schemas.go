package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/schema"
)

const (
	// subjectsMax bounds the subjects of a list. Each takes two requests to the registry.
	subjectsMax = 100
	// schemaChangeMax bounds the body of a change. JSON may double the text of a schema.
	schemaChangeMax = 2*schema.TextMaxBytes + 64<<10
)

// subjectList answers GET /ui/schemas?search=orders.
type subjectList struct {
	// Address is the --schema-registry-addr of this broker: "" if it has none, and null if the caller may not know.
	Address       *string      `json:"address"`
	Compatibility string       `json:"compatibility"`
	Mode          string       `json:"mode"`
	Matches       int          `json:"matches"` // Subjects has the first of them.
	Subjects      []subjectRow `json:"subjects"`
}

type subjectRow struct {
	Subject       string `json:"subject"`
	Version       int32  `json:"version"`
	ID            int32  `json:"id"`
	Type          string `json:"type"`
	Compatibility string `json:"compatibility"`
}

// subjectDetail answers GET /ui/schemas?subject=orders-value&version=2. Without a version it has the latest.
type subjectDetail struct {
	subjectRow
	Versions   []int32                  `json:"versions"`
	Text       string                   `json:"text"`
	References []client.SchemaReference `json:"references"`
	Mode       string                   `json:"mode"`
	May        map[string]bool          `json:"may"` // by the operation of an ACL
}

// schemaChange is the body of POST /ui/schemas.
type schemaChange struct {
	Action string `json:"action"`
	// Subject is empty for the compatibility level of the registry.
	Subject    string                   `json:"subject"`
	Version    int32                    `json:"version"`       // to delete; 0 is all
	Level      string                   `json:"compatibility"` // empty is the default
	Type       string                   `json:"type"`
	Text       string                   `json:"text"`
	References []client.SchemaReference `json:"references"`
}

// schemas answers GET /ui/schemas. The page cannot call the registry itself, because the registry accepts no cookie. A
// browser also could not send a subject such as ".." in a path.
func (o Options) schemas(w http.ResponseWriter, r *http.Request) {
	query, version := r.URL.Query(), int64(client.LatestVersion)
	if given := query.Get("version"); given != "" && given != "latest" {
		var err error
		if version, err = userinput.Int(given); err != nil || version < 1 || version > math.MaxInt32 {
			writeError(w, http.StatusBadRequest, fmt.Errorf("version: got %.40q, expected a number from 1, or latest", given))
			return
		}
	}
	o.asCaller(w, r, func(ctx context.Context, admin *client.Client) (any, error) {
		if subject := query.Get("subject"); subject != "" {
			return describeSubject(ctx, admin, subject, int32(version))
		}
		return listSubjects(ctx, admin, query.Get("search"))
	})
}

// changeSchemas answers POST /ui/schemas.
func (o Options) changeSchemas(w http.ResponseWriter, r *http.Request) {
	var given schemaChange
	body := json.NewDecoder(http.MaxBytesReader(w, r.Body, schemaChangeMax))
	body.DisallowUnknownFields() // A misspelt version would otherwise delete the whole subject.
	if err := body.Decode(&given); err != nil {
		writeError(w, http.StatusBadRequest, fmt.Errorf("expected JSON with action and subject, and a schema of at most 1 MiB: %w", err))
		return
	}
	if err := given.check(); err != nil {
		writeError(w, http.StatusBadRequest, err)
		return
	}
	o.asCaller(w, r, given.apply)
}

func (c schemaChange) check() error {
	switch {
	case c.Action != "register" && c.Action != "delete" && c.Action != "compatibility":
		return fmt.Errorf("action: got %.40q, expected register, delete or compatibility", c.Action)
	case c.Subject == "" && c.Action != "compatibility":
		return errors.New("subject: got nothing, expected a name such as orders-value")
	case c.Version < 0:
		return fmt.Errorf("version: got %d, expected a number from 1, or none for all", c.Version)
	}
	return nil
}

func (c schemaChange) apply(ctx context.Context, admin *client.Client) (any, error) {
	registry := admin.Schemas()
	switch c.Action {
	case "register":
		given := client.Schema{Type: c.Type, Text: c.Text, References: c.References}
		s, err := registry.RegisterVersion(ctx, c.Subject, given, false)
		return map[string]int32{"version": s.Version, "id": s.ID}, err
	case "delete":
		versions, err := registry.Delete(ctx, c.Subject, c.Version, false)
		return map[string][]int32{"versions": versions}, err
	}
	err := registry.SetLevel(ctx, c.Subject, c.Level)
	if c.Level == "" && client.IsReason(err, "SUBJECT_NOT_FOUND") { // It had no level of its own.
		err = nil
	}
	return struct{}{}, err
}

// asCaller calls do with a client that has the caller's permissions, and responds with the result.
func (o Options) asCaller(w http.ResponseWriter, r *http.Request, do func(context.Context, *client.Client) (any, error)) {
	respond(w, r, o.client(r), do)
}

func respond(
	w http.ResponseWriter, r *http.Request, as client.Options, do func(context.Context, *client.Client) (any, error),
) {
	ctx, cancel := context.WithTimeout(r.Context(), lookTimeout)
	defer cancel()
	admin, err := client.New(as)
	var answer any
	if err == nil {
		defer admin.Close()
		answer, err = do(ctx, admin)
	}
	switch refusal := client.AsRefusal(err); {
	case err == nil:
		writeJSON(w, answer)
	case refusal != nil && statuses[refusal.Kind] != 0:
		writeError(w, statuses[refusal.Kind], err)
	default:
		writeError(w, http.StatusServiceUnavailable, err)
	}
}

var statuses = map[adminv1.Refusal_Kind]int{
	adminv1.Refusal_INVALID: http.StatusBadRequest, adminv1.Refusal_UNAUTHENTICATED: http.StatusUnauthorized,
	adminv1.Refusal_DENIED: http.StatusForbidden, adminv1.Refusal_NOT_FOUND: http.StatusNotFound,
	adminv1.Refusal_PRECONDITION: http.StatusConflict,
}

func listSubjects(ctx context.Context, admin *client.Client, search string) (subjectList, error) {
	registry, out := admin.Schemas(), subjectList{Subjects: []subjectRow{}}
	all, err := registry.Subjects(ctx, false)
	if err != nil {
		return out, err
	}
	// This call only adds a remark to the page, which also works for a caller who may not make it.
	settings, _ := admin.Cluster.GetSettings(ctx, &adminv1.GetSettingsRequest{})
	for _, s := range settings.GetSettings() {
		if s.GetName() == "schema-registry-addr" {
			out.Address = new(s.GetValue())
		}
	}
	for _, subject := range all {
		if !strings.Contains(subject, search) && !strings.Contains(text.Show(subject), search) {
			continue
		}
		out.Matches++
		if out.Matches > subjectsMax {
			continue
		}
		row, _, err := readSubject(ctx, registry, subject, client.LatestVersion)
		switch {
		case client.IsReason(err, "SUBJECT_NOT_FOUND"): // It was deleted since the list.
			out.Matches--
		case err != nil:
			return out, err
		default:
			out.Subjects = append(out.Subjects, row)
		}
	}
	if out.Compatibility, err = registry.Level(ctx, ""); err != nil {
		return out, err
	}
	out.Mode, err = registry.Mode(ctx, "")
	return out, err
}

func readSubject(
	ctx context.Context, registry client.Schemas, subject string, version int32,
) (subjectRow, client.Schema, error) {
	s, err := registry.Version(ctx, subject, version, false)
	if err != nil {
		return subjectRow{}, s, err
	}
	level, err := registry.Level(ctx, subject)
	return subjectRow{subject, s.Version, s.ID, cmp.Or(s.Type, string(schema.Avro)), level}, s, err
}

func describeSubject(ctx context.Context, admin *client.Client, subject string, version int32) (subjectDetail, error) {
	registry := admin.Schemas()
	row, s, err := readSubject(ctx, registry, subject, version)
	if err != nil {
		return subjectDetail{}, err
	}
	out := subjectDetail{subjectRow: row, Text: s.Text, References: append([]client.SchemaReference{}, s.References...)}
	// Indent keeps every number as it is written, which JavaScript would not. It refuses Protobuf.
	if indented := new(bytes.Buffer); len(s.Text) <= indentedMax && json.Indent(indented, []byte(s.Text), "", "  ") == nil {
		out.Text = indented.String()
	}
	if out.Versions, err = registry.Versions(ctx, subject, false); err != nil {
		return out, err
	}
	if out.Mode, err = registry.Mode(ctx, subject); err != nil {
		return out, err
	}
	topic, isValue := strings.CutSuffix(subject, "-value") // A subject has the ACLs of its topic.
	if !isValue {
		topic = strings.TrimSuffix(subject, "-key")
	}
	out.May, err = rightsOn(ctx, admin, "topic:"+topic, "write", "delete", "alter-configs")
	return out, err
}

// indentedMax bounds the schemas that are indented, since deep nesting multiplies a schema's size.
const indentedMax = 64 << 10
