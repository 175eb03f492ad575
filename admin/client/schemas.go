package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"unicode/utf8"
)

// LatestVersion stands for the newest version of a subject.
const LatestVersion = -1

// Schema is a schema of the registry, with the field names of Confluent's REST API.
type Schema struct {
	Subject string `json:"subject,omitempty"`
	Version int32  `json:"version,omitempty"`
	ID      int32  `json:"id,omitempty"`
	GUID    string `json:"guid,omitempty"`
	// Type is AVRO, PROTOBUF or JSON. Empty is AVRO.
	Type       string            `json:"schemaType,omitempty"`
	Text       string            `json:"schema"`
	References []SchemaReference `json:"references,omitempty"`
	// Deleted reports a version that was soft-deleted.
	Deleted bool `json:"deleted,omitempty"`
}

// SchemaReference names a schema that another one imports.
type SchemaReference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// ByID returns a schema without its subject and version.
func (s Schemas) ByID(ctx context.Context, id int32) (Schema, error) {
	out, err := getAs[Schema](ctx, s, "/schemas/ids/"+strconv.Itoa(int(id)))
	out.ID = id
	return out, err
}

// ByGUID is ByID for records that name their schema in a header.
func (s Schemas) ByGUID(ctx context.Context, guid string) (Schema, error) {
	return getAs[Schema](ctx, s, "/schemas/guids/"+url.PathEscape(guid))
}

// Subjects lists the subjects by name. With deleted, those count too whose versions are all soft-deleted.
func (s Schemas) Subjects(ctx context.Context, deleted bool) ([]string, error) {
	return getAs[[]string](ctx, s, "/subjects"+flag("deleted", deleted))
}

// Versions lists the versions of a subject.
func (s Schemas) Versions(ctx context.Context, subject string, deleted bool) ([]int32, error) {
	return getAs[[]int32](ctx, s, subjectPath(subject)+"/versions"+flag("deleted", deleted))
}

// Version returns one version of a subject. With deleted it may be a soft-deleted one.
func (s Schemas) Version(ctx context.Context, subject string, version int32, deleted bool) (Schema, error) {
	return getAs[Schema](ctx, s, versionPath(subject, version)+flag("deleted", deleted))
}

// List returns the versions of all subjects that begin with a prefix, or only the latest of each.
func (s Schemas) List(ctx context.Context, prefix string, latestOnly, deleted bool) ([]Schema, error) {
	query := url.Values{
		"subjectPrefix": {prefix},
		"latestOnly":    {strconv.FormatBool(latestOnly)},
		"deleted":       {strconv.FormatBool(deleted)},
	}
	return getAs[[]Schema](ctx, s, "/schemas?"+query.Encode())
}

// Register makes a schema the next version of a subject, unless the subject has it, and returns its id.
func (s Schemas) Register(ctx context.Context, subject string, schema Schema, normalize bool) (int32, error) {
	registered, err := s.RegisterVersion(ctx, subject, schema, normalize)
	return registered.ID, err
}

// RegisterVersion is Register with the whole answer. Older registries than Ister's give only the id.
func (s Schemas) RegisterVersion(ctx context.Context, subject string, schema Schema, normalize bool) (Schema, error) {
	var out Schema
	err := s.post(ctx, subjectPath(subject)+"/versions"+flag("normalize", normalize), schema, &out)
	return out, err
}

// post sends a schema, unless JSON would carry other characters than it has.
func (s Schemas) post(ctx context.Context, path string, schema Schema, answer any) error {
	if !utf8.ValidString(schema.Text) {
		invalid := schemaErrors[42201]
		invalid.Message, invalid.Advice = "the schema is not UTF-8", "save it as UTF-8"
		return &invalid
	}
	return s.do(ctx, http.MethodPost, path, schema, answer)
}

// Lookup finds the version of a subject that has a schema.
func (s Schemas) Lookup(ctx context.Context, subject string, schema Schema, normalize bool) (Schema, error) {
	var out Schema
	err := s.post(ctx, subjectPath(subject)+flag("normalize", normalize), schema, &out)
	return out, err
}

// Compatibility says whether a subject would take a schema, and if not, why.
type Compatibility struct {
	IsCompatible bool     `json:"is_compatible"`
	Messages     []string `json:"messages"`
}

// Check judges a schema as Register would, and changes nothing.
func (s Schemas) Check(ctx context.Context, subject string, schema Schema) (Compatibility, error) {
	var out Compatibility
	err := s.post(ctx, "/compatibility"+subjectPath(subject)+"/versions?verbose=true", schema, &out)
	return out, err
}

// Delete soft-deletes one version, or with version 0 the subject, and returns the versions that went. With permanent
// it removes what was soft-deleted before: records with those ids cannot be decoded any more.
func (s Schemas) Delete(ctx context.Context, subject string, version int32, permanent bool) ([]int32, error) {
	versions := []int32{version}
	path, answer := subjectPath(subject), any(&versions)
	if version != 0 {
		path, answer = versionPath(subject, version), &versions[0]
	}
	err := s.do(ctx, http.MethodDelete, path+flag("permanent", permanent), nil, answer)
	if IsReason(err, reasonReferenced) {
		all, _ := s.List(ctx, "", false, permanent) // The refusal stands without the name.
		refers := func(r SchemaReference) bool { return r.Subject == subject && (version <= 0 || r.Version == version) }
		if i := slices.IndexFunc(all, func(s Schema) bool { return slices.ContainsFunc(s.References, refers) }); i >= 0 {
			AsRefusal(err).Advice += fmt.Sprintf(", such as version %d of %q", all[i].Version, all[i].Subject)
		}
	}
	return versions, err
}

// Level returns the compatibility level in force for a subject, or for "" that of the registry.
func (s Schemas) Level(ctx context.Context, subject string) (string, error) {
	config, err := getAs[schemaConfig](ctx, s, settingPath("/config", subject)+"?defaultToGlobal=true")
	return config.Level, err
}

// SetLevel sets the compatibility level of a subject, or of the registry. The level "" takes it away.
func (s Schemas) SetLevel(ctx context.Context, subject, level string) error {
	return s.set(ctx, settingPath("/config", subject), "compatibility", level)
}

// Mode returns the mode in force for a subject, or for "" that of the registry.
func (s Schemas) Mode(ctx context.Context, subject string) (string, error) {
	config, err := getAs[schemaConfig](ctx, s, settingPath("/mode", subject)+"?defaultToGlobal=true")
	return config.Mode, err
}

// SetMode is SetLevel for the mode. IMPORT takes force where there are schemas already.
func (s Schemas) SetMode(ctx context.Context, subject, mode string, force bool) error {
	return s.set(ctx, settingPath("/mode", subject)+flag("force", force), "mode", mode)
}

type schemaConfig struct {
	Level string `json:"compatibilityLevel"`
	Mode  string `json:"mode"`
}

func (s Schemas) set(ctx context.Context, path, field, value string) error {
	if value == "" {
		return s.do(ctx, http.MethodDelete, path, nil, new(any))
	}
	return s.do(ctx, http.MethodPut, path, map[string]string{field: value}, new(any))
}

func getAs[T any](ctx context.Context, s Schemas, path string) (T, error) {
	var out T
	err := s.do(ctx, http.MethodGet, path, nil, &out)
	return out, err
}

func subjectPath(subject string) string { return "/subjects/" + url.PathEscape(subject) }

func versionPath(subject string, version int32) string {
	if version == LatestVersion {
		return subjectPath(subject) + "/versions/latest"
	}
	return subjectPath(subject) + "/versions/" + strconv.Itoa(int(version))
}

func settingPath(root, subject string) string {
	if subject == "" {
		return root
	}
	return root + "/" + url.PathEscape(subject)
}

func flag(name string, isSet bool) string {
	if !isSet {
		return ""
	}
	return "?" + name + "=true"
}
