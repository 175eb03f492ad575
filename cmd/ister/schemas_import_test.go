package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/admin/client"
)

// schemasCommand runs a subcommand of `ister admin schemas`, and returns all that it prints.
func schemasCommand(t *testing.T, command, in string, wantStatus int) string {
	t.Helper()
	var out bytes.Buffer
	root := newCommand()
	root.SetIn(strings.NewReader(in))
	if status := cli.Execute(t.Context(), root, strings.Fields("admin schemas "+command), &out,
		&out); status != wantStatus {
		t.Fatalf("%s: got status %d, expected %d: %s", command, status, wantStatus, &out)
	}
	return out.String()
}

func expectWords(t *testing.T, out string, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(out, word) {
			t.Errorf("%q is not in %s", word, out)
		}
	}
}

func TestImportListsAllThatItLeavesOut(t *testing.T) {
	t.Setenv("ISTER_ADMIN_ENDPOINT", startBroker(t))
	answers := map[string]string{
		"/subjects?deleted=true&offset=0": `["tea","bad"]`, "/subjects?deleted=true&offset=2": `["user",":.test:mint"]`,
		"/subjects?deleted=true&offset=4": `[]`, "/config": `{"compatibilityLevel":"FULL","compatibilityGroup":"g"}`,
		"/schemas": `[{"subject":"tea","aliases":["chai"]}]`,
	}
	for subject, rest := range map[string]string{
		"tea": `"id":1,"schema":"\"int\"","metadata":{"tags":{}}`, "bad": `"id":2,"schema":"\"first-name\""`,
		"user":        `"id":3,"schema":"\"int\"","references":[{"name":"n","subject":"bad","version":-1}]`,
		":.test:mint": `"id":9,"schema":"\"long\""`,
	} {
		answers["/subjects/"+subject+"/versions"] = "[1]"
		answers["/subjects/"+subject+"/versions/1"] = fmt.Sprintf(`{"subject":%q,"version":1,%s}`, subject, rest)
	}
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := answers[r.URL.Path] + answers[r.URL.Path+"?"+r.URL.RawQuery]
		if answer == "" {
			w.WriteHeader(http.StatusNotFound)
			answer = `{"error_code":40408}`
		}
		_, _ = w.Write([]byte(answer))
	}))
	defer source.Close()
	from := "import --from " + source.URL
	obstacles := []string{"of bad", "of user", ":.test:mint", "alias chai", "compatibilityGroup", "rules of tea"}
	expectWords(t, schemasCommand(t, from, "", 2), append(obstacles, "--skip-refused")...)
	expectWords(t, schemasCommand(t, "list", "", 0), "No subjects")
	expectWords(t, schemasCommand(t, from+" --skip-refused", "", 0), append(obstacles, "Added 1 version")...)
	expectWords(t, schemasCommand(t, from+" --from-context .test", "", 0), "Added 1 version",
		"tea: the source does not have")
	expectWords(t, schemasCommand(t, "get mint", "", 0), `"long"`)
	expectWords(t, schemasCommand(t, from+" --from-context .none", "", 2), "--from-context")

	expectWords(t, schemasCommand(t, "register code -", `{"type":"string","maxLength":3}`, 0), "JSON schema", "id 10")
	expectWords(t, schemasCommand(t, "register /hr/pay-value -", `"int"`, 0), "Warning", "register hr.pay-value")
	expectWords(t, schemasCommand(t, "register latin -", "{\"type\":\"int\",\n\"x\":\"gr\xfcn\"}", 2), "line 2", "UTF-8")
}

// A source changes at random. Each import names exactly the subjects that differ afterwards, and --mirror removes the
// differences.
func TestRepeatedImportCatchesUpOrSaysWhere(t *testing.T) {
	t.Setenv("ISTER_ADMIN_ENDPOINT", startBroker(t))
	random := rand.New(rand.NewPCG(1, 2))
	var source client.SchemaExport
	levels, named := map[string]string{}, 0
	summary := func(e client.SchemaExport) map[string]string {
		all := map[string]string{}
		for _, v := range e.Versions {
			if !v.Deleted {
				all[v.Subject] += fmt.Sprint(v.Version, ":", v.ID, " ")
			}
		}
		for _, s := range e.Settings {
			all[s.Subject] += s.Level
		}
		return all
	}
	here := func() (e client.SchemaExport) {
		if err := json.Unmarshal([]byte(schemasCommand(t, "export", "", 0)), &e); err != nil {
			t.Fatal(err)
		}
		return e
	}
	for id := int32(1); id <= 20; id++ {
		subject := fmt.Sprint("tea", random.IntN(3))
		source.Versions = append(source.Versions,
			client.Schema{Subject: subject, Version: id, ID: id, Text: fmt.Sprintf(`{"type":"int","n":%d}`, id)})
		source.Versions[random.IntN(int(id))].Deleted = true
		levels[subject], source.Settings = []string{"", "NONE", "FULL"}[random.IntN(3)], nil
		for subject, level := range levels {
			if level != "" {
				source.Settings = append(source.Settings, client.SubjectSettings{Subject: subject, Level: level})
			}
		}
		file, err := json.Marshal(source)
		if err != nil {
			t.Fatal(err)
		}
		out, got := schemasCommand(t, "import -", string(file), 0), summary(here())
		for subject := range levels {
			differs := got[subject] != summary(source)[subject]
			if differs != strings.Contains(out, subject) {
				t.Fatalf("%s is %q here and %q at the source, and the import says %s", subject, got[subject],
					summary(source)[subject], out)
			} else if differs {
				named++
			}
		}
		schemasCommand(t, "import - --mirror", string(file), 0)
		if !reflect.DeepEqual(summary(here()), summary(source)) {
			t.Fatalf("the mirror is %v, and the source %v", summary(here()), summary(source))
		}
	}
	if named < 10 {
		t.Errorf("only %d differences came up", named)
	}
}

// A reference to the latest version stays what it was at the first import, and --mirror keeps what was registered here.
func TestImportCatchesUpAfterBothSidesHaveMovedOn(t *testing.T) {
	t.Setenv("ISTER_ADMIN_ENDPOINT", startBroker(t))
	leaf := func(version, id int32) client.Schema {
		text := fmt.Sprintf(`{"type":"enum","name":"Leaf","symbols":["a"],"n":%d}`, id)
		return client.Schema{Subject: "leaf", Version: version, ID: id, Text: text}
	}
	source := client.SchemaExport{Versions: []client.Schema{leaf(1, 1), {
		Subject: "tea", Version: 1, ID: 2, Text: `["null","Leaf"]`,
		References: []client.SchemaReference{{Name: "Leaf", Subject: "leaf", Version: client.LatestVersion}},
	}}}
	mirror := func() string {
		file, err := json.Marshal(source)
		if err != nil {
			t.Fatal(err)
		}
		return schemasCommand(t, "import - --mirror", string(file), 0)
	}
	expectWords(t, mirror(), "Added 2 versions")
	source.Versions = append(source.Versions, leaf(2, 3))
	expectWords(t, mirror(), "Added 1 version")
	schemasCommand(t, "register leaf -", leaf(3, 4).Text, 0)
	expectWords(t, mirror(), "version 3 is newer")
	expectWords(t, schemasCommand(t, "get leaf", "", 0), "4")
}

// Each place where a registry keeps rules or tags, by each way in. Version 1 of the subject has none, and must stay out
// too: a serializer that uses the latest version would write with it, and encrypt nothing.
func TestImportRefusesWhatWouldLoseItsRules(t *testing.T) {
	const rule = `[{"name":"encrypt","type":"ENCRYPT","tags":["PII"]}]`
	t.Chdir(t.TempDir())
	t.Setenv("ISTER_ADMIN_ENDPOINT", startBroker(t))
	for _, c := range []struct {
		path, fields string
		isRefused    bool
	}{
		{"/subjects/pay/versions/2", `"ruleSet":{"domainRules":` + rule + `}`, true},
		{"/subjects/pay/versions/2", `"ruleSet":{"migrationRules":` + rule + `}`, true},
		{"/subjects/pay/versions/2", `"ruleSet":{"encodingRules":` + rule + `}`, true},
		{"/subjects/pay/versions/2", `"metadata":{"tags":{"P.card":["PII"]}}`, true},
		{"/subjects/pay/versions/2", `"metadata":{"sensitive":["key"]}`, true},
		{"/config/pay", `"defaultRuleSet":{"domainRules":` + rule + `}`, true},
		{"/config/pay", `"overrideMetadata":{"tags":{"**.card":["PII"]}}`, true},
		{"/config", `"overrideRuleSet":{"domainRules":` + rule + `}`, true},
		{"/config", `"defaultMetadata":{"tags":{"**.card":["PII"]}}`, true},
		{"/subjects/pay/versions/2", `"ruleSet":{"domainRules":[]},"metadata":{"tags":{}}`, false},
		{"/subjects/pay/versions/2", `"metadata":{"properties":{"owner":"anna"}}`, false},
	} {
		answers := map[string]string{
			"/subjects": `["pay"]`, "/subjects/pay/versions": "[1,2]", "/schemas": "[]",
			"/config": `{"compatibilityLevel":"NONE"}`, "/config/pay": `{"compatibilityLevel":"NONE"}`,
			"/subjects/pay/versions/1": `{"subject":"pay","version":1,"id":1,"schema":"\"int\""}`,
			"/subjects/pay/versions/2": `{"subject":"pay","version":2,"id":2,"schema":"\"long\""}`,
		}
		answers[c.path] = "{" + c.fields + "," + answers[c.path][1:]
		source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = w.Write([]byte(answers[r.URL.Path]))
		}))
		t.Cleanup(source.Close)
		schemasCommand(t, "export all.json --from "+source.URL, "", 0)
		for _, from := range []string{"--from " + source.URL, "all.json", "all.json --from-context ."} {
			if !c.isRefused {
				expectWords(t, schemasCommand(t, "import --dry-run "+from, "", 0), "Would add 2 versions")
				continue
			}
			expectWords(t, schemasCommand(t, "import "+from, "", 2), "version 1 of pay", "version 2 of pay", "data contract")
			expectWords(t, schemasCommand(t, "import --skip-refused "+from, "", 0), "Added 0 versions")
		}
	}
}
