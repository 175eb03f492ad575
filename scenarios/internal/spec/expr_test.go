package spec

import (
	"encoding/json"
	"strings"
	"testing"
)

// evaluated is what an expression gives on the JSON of a command: its value, or "lint: " or "run: " with the error.
func evaluated(t *testing.T, text string) string {
	t.Helper()
	var out struct {
		makeOutputs
		JSON   any      `json:"json"`
		TookMS *float64 `json:"took_ms"`
	}
	decoder := json.NewDecoder(strings.NewReader(`{"id": 7, "names": ["b", "a"], "json": {"status": "ok", "nothing": null,
		"size": "12", "max.ms": 5, "none": [], "brokers": [{"id": 1, "lag": 2, "up": true}, {"id": 2, "lag": 3, "up": false}]}}`))
	decoder.UseNumber()
	if err := decoder.Decode(&out); err != nil {
		t.Fatal(err)
	}
	step := &Step{ID: "it", name: "it", Verb: Signature{Outputs: TypeOf(out)}}
	e, err := compile(text, (&stepScope{reader: &reader{}, visible: map[string]*Step{}}).of(step))
	if err != nil {
		return "lint: " + err.Error() + " (" + hintOf(err) + ")"
	}
	value, err := e.eval(Values{"it": ToValue(out)})
	if err != nil {
		return "run: " + err.Error()
	}
	if !assignable(e.typ, Type{Kind: kindOf(value), Elem: e.typ.Elem}) {
		t.Errorf("%s is said to be %s, and gives %#v", text, e.typ, value)
	}
	return Format(value)
}

func TestExpressionsCompute(t *testing.T) {
	for text, want := range map[string]string{
		`id / 2`: "3", `id / 2.0`: "3.5", `id % 4`: "3", `2 * 90s + 1s`: "3m1s", `it.id == ${id}`: "true",
		`json.status == "ok" and not good`: "true", `id > 9 || 1 < id <= 7`: "true", `id > 9 ? "a" : "b"`: "b",
		`"a" in names`: "true", `id not in [1, 7]`: "false", `names contains "c"`: "false", `"status" in json`: "true",
		`json.status matches "^o" and json.status startsWith "o" and json.status endsWith "k"`: "true",
		`json["max.ms"] + json.brokers[-1].id`:                                                 "7", `1..3`: "1 2 3", `json.gone ?? 4`: "4", `json.gone.x == nil`: "true",
		`json?.gone == nil and json.status != nil`: "true", `len(names) + len(json.status) + len(json)`: "10",
		`all(json.brokers, .lag > 1)`: "true", `any(json.brokers, .up)`: "true", `none(names, # == "c")`: "true",
		`one(json.brokers, .up)`: "true", `count(json.brokers, .id in 1..5)`: "2", `find(json.brokers, not .up).id`: "2",
		`map(filter(json.brokers, .up), .id)`: "1", `sum(json.brokers, .lag)`: "5", `sum([1, 2.5])`: "3.5",
		`max(map(json.brokers, .lag))`: "3", `min(id, 3)`: "3", `max(1s, 2s)`: "2s", `first(names) + last(names)`: "ba",
		`uniq(concat(sort(names), names))`: "a b", `take(reverse(names), 1)`: "a", `flatten([[1], [2]])`: "1 2",
		`sort(keys(json.brokers[0]))`: "id lag up", `len(values(json))`: "6", `abs(-id)`: "7", `int(json.size) + 1`: "13",
		`float(id) / 2`: "3.5", `string(id) + upper("a") + lower("B")`: "7Ab", `duration("1m")`: "1m0s",
		`join(split("a,b", ","), "-")`: "a-b",

		// Literals, and the precedence of arithmetic.
		`0.5`: "0.5", `1m30s`: "1m30s", `1.5h`: "1h30m0s", `2d`: "48h0m0s", `1_000`: "1000", `010`: "10",
		`9007199254740993`: "9007199254740993", `'a\n"'`: `a\n"`, `"a" + 'b'`: "ab", `[1, 2]`: "1 2",
		`1+2*3`: "7", `(1 + 2) * 3`: "9", `7-2-1`: "4", `-(id - 9) * -2`: "-4", `1m / 2`: "30s",
	} {
		if got := evaluated(t, text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

// Every operator and function is applied to every kind of missing value. None may give a result.
func TestAMissingValueGivesNoResult(t *testing.T) {
	uses := []string{
		"not X", "-X", "X and true", "true and X", "false or X", "X ? 1 : 2", "X in [1]", "X not in [1]", "1 not in X",
		"[X]", "X.y", "X[0]", "names[X]", `X contains "a"`, `X not contains "a"`, `X not matches "a"`,
		`X not startsWith "a"`, "1..X", "none([1], X)", "none([1], X == 1)", "map([1], X)", "sum([1], X)", "max(1, X)",
	}
	for _, op := range append(strings.Fields("+ - * / %"), comparisons...) {
		uses = append(uses, "X "+op+" 1", "1 "+op+" X")
	}
	for name, f := range functions {
		uses = append(uses, name+"(X"+strings.Repeat(", true", f.least-1)+")")
	}
	for _, missing := range []string{
		"json.gone", "json.nothing", "json.nothing.x", "json?.gone", "json.none[0]", "first(json.none)", "took_ms",
		"find(json.brokers, .id == 9)", "max(json.none)",
	} {
		for _, use := range uses {
			text := strings.ReplaceAll(use, "X", "("+missing+")")
			if got := evaluated(t, text); !strings.HasPrefix(got, "run: ") && !strings.HasPrefix(got, "lint: ") {
				t.Errorf("%s gives %s", text, got)
			}
		}
	}
}

func TestMistakesInExpressionsAreTold(t *testing.T) {
	for text, want := range map[string]string{
		`json.staus`:                     `run: json has no member staus (did you mean status?)`,
		`json.size != 12`:                `run: cannot compare the string 12 with the int 12`,
		`12 not in [json.size]`:          `run: cannot compare the string 12 with the int 12`,
		`json.status and true`:           `run: and needs a value of type bool, and json.status is string`,
		`id = 7`:                         `lint: unexpected "=" in expression "id = 7" (compare with ==)`,
		`json.status == healthy`:         `(text needs quotes, as in "healthy"; the outputs of`,
		`took_ms < 2s`:                   `(it is a number of milliseconds: write 2000 for 2s)`,
		`names.length > 1`:               `(write len(names))`,
		`names > 1`:                      `(write len(names))`,
		`names[0] == 1`:                  `(write "1")`,
		`1 in names`:                     `lint: names is list of string, and contains no int`,
		`lenn(names)`:                    `lint: no function is called lenn (did you mean len?)`,
		`now()`:                          `lint: no function is called now`,
		`all(names, # > 1)`:              `lint: > compares numbers, and # is string`,
		`len(names, 1)`:                  `lint: len takes 1 arguments, got 2`,
		`id ** 2`:                        `lint: the operator ** is not part of the language`,
		`let x = 1; x`:                   `lint: `,
		`$env`:                           `lint: unexpected "$env"`,
		`len(1..1000000000)`:             `run: memory budget exceeded`,
		`json.status == "${params.any}"`: `lint: ${} has no effect inside the text`,
	} {
		if got := evaluated(t, text); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestAStepMayBeNamedLikeAWordOfTheSyntax(t *testing.T) {
	for _, id := range append([]string{"step", "len", "all", "duration"}, keywords...) {
		step := &Step{ID: id, Verb: Signature{Outputs: TypeOf(makeOutputs{})}}
		e, err := compile(id+".id + 1", &stepScope{reader: &reader{}, visible: map[string]*Step{id: step}})
		if err != nil {
			t.Fatalf("%s: %v", id, err)
		}
		if got, err := e.eval(Values{id: map[string]any{"id": int64(7)}}); err != nil || got != int64(8) {
			t.Errorf("%s.id + 1: got %v (%v), want 8", id, got, err)
		}
	}
}
