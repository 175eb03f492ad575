package same

import (
	"bytes"
	"encoding/json"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// Record is one result: a record of a topic, or a row of a table.
type Record struct {
	Key, Value string
	Deleted    bool // a tombstone
}

// The fields that are not in a JSON value. A member of a value is named by its path, such as window.start.
const (
	keyField   = "(key)"
	valueField = "(value)"
)

// row is a record as fields. The elements of an array are one field for each path within them, in their order.
type row struct {
	index   int // among the records of its run
	fields  map[string]string
	deleted bool
}

func rowsOf(records []Record) []row {
	rows := make([]row, len(records))
	for i, r := range records {
		rows[i] = row{i, map[string]string{}, r.Deleted}
		if r.Key != "" {
			rows[i].fields[keyField] = r.Key
		}
		var document any
		decoder := json.NewDecoder(strings.NewReader(r.Value))
		decoder.UseNumber()
		switch {
		case r.Deleted:
		case json.Valid([]byte(r.Value)) && decoder.Decode(&document) == nil:
			flatten(rows[i].fields, "", document)
		default:
			rows[i].fields[valueField] = r.Value
		}
	}
	return rows
}

func flatten(fields map[string]string, path string, value any) {
	var leaf string
	switch v := value.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			flatten(fields, strings.TrimPrefix(path+"."+name, "."), v[name])
		}
		return
	case []any:
		for _, item := range v {
			flatten(fields, path, item)
		}
		return
	case json.Number:
		leaf = canonical(v)
	default:
		var quoted bytes.Buffer
		encoder := json.NewEncoder(&quoted)
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(v) // It is a string, a boolean or null.
		leaf = strings.TrimSpace(quoted.String())
	}
	if path == "" {
		path = valueField
	}
	if before, ok := fields[path]; ok {
		leaf = before + "," + leaf
	}
	fields[path] = leaf
}

// canonical makes 3 and 3.0 one number. A fraction keeps 12 digits, since a sum of floats depends on their order.
func canonical(n json.Number) string {
	f, err := n.Float64()
	if _, isInteger := new(big.Int).SetString(n.String(), 10); isInteger || err != nil {
		return n.String()
	}
	const digits, exactMax = 12, 1 << 53
	if f > -exactMax && f < exactMax && f == float64(int64(f)) {
		return strconv.FormatInt(int64(f), 10)
	}
	return strconv.FormatFloat(f, 'g', digits, 64)
}

// names is a set of fields.
type names map[string]bool

func (n names) with(more ...string) names {
	all := names{}
	maps.Copy(all, n)
	for _, name := range more {
		all[name] = true
	}
	return all
}

func (n names) sorted() []string { return slices.Sorted(maps.Keys(n)) }

// text is the fields that keep allows, such that equal rows have equal texts.
func (r row) text(keep func(name string) bool) string {
	var out strings.Builder
	for _, name := range slices.Sorted(maps.Keys(r.fields)) {
		if keep(name) {
			out.WriteString(strconv.Quote(name) + strconv.Quote(r.fields[name]))
		}
	}
	if r.deleted {
		out.WriteString("deleted")
	}
	return out.String()
}

func (r row) without(mask names) string { return r.text(func(name string) bool { return !mask[name] }) }

func fieldsOf(runs ...[]row) []string {
	all := names{}
	for _, rows := range runs {
		for _, r := range rows {
			for name := range r.fields {
				all[name] = true
			}
		}
	}
	return all.sorted()
}
