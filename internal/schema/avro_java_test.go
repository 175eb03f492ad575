package schema

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "ask Apache Avro's Java library again, and record its answers (needs Maven)")

// askJava returns the recorded answers of testdata/AvroOracle.java, one for each question.
//
//	pair READER WRITER   "invalid", or y or n for the library's check, y or n for whether it has read 200 random
//	                     records, and a checksum of the reader as it prints it
//	value SCHEMA TEXT    "invalid", or the value of a logical type in hexadecimal
func askJava(t *testing.T, name string, questions []string) []string {
	t.Helper()
	input, file := strings.Join(questions, "\n")+"\n", filepath.Join("testdata", name)
	head := fmt.Sprintf("answers to the questions with the SHA-256 %x\n", sha256.Sum256([]byte(input)))
	if *rewrite {
		jars := t.TempDir()
		fetch := exec.CommandContext(t.Context(), "mvn", "-q", "-B", "-f", "testdata/pom.xml",
			"dependency:copy-dependencies", "-DoutputDirectory="+jars)
		if out, err := fetch.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		java := exec.CommandContext(t.Context(), "java", "-cp", filepath.Join(jars, "*"), "testdata/AvroOracle.java")
		java.Stdin, java.Stderr = strings.NewReader(input), os.Stderr
		out, err := java.Output()
		if err == nil {
			err = os.WriteFile(file, append([]byte(head), out...), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	recorded, err := os.ReadFile(file)
	answers, isCurrent := strings.CutPrefix(string(recorded), head)
	if err != nil || !isCurrent || strings.Count(answers, "\n") != len(questions) {
		t.Fatalf("%s does not answer these questions (%v): run the test with -rewrite", file, err)
	}
	return strings.Split(answers, "\n")
}

// sharedEnum is defined in any number of places, before and after its uses.
const sharedEnum = `{"type":"enum","name":"z.Shared","symbols":["X","Y"]}`

func drawAvro(d dice) string {
	return d.rarely(10, "comment", `/* "a" // b */ `) + `{"type":"record","name":"z.Root","fields":[` +
		joined(drawAvroFields(d, "", 2), `{"name":"last","type":`+sharedEnum+`}`) + "]}"
}

// drawAvroType returns a type and a default that mostly fits it. id makes the names of a place its own.
func drawAvroType(d dice, id string, depth int, isBranch bool) (text, fallback string) {
	kind := d.roll("kind", 6+6*min(depth, 1))
	if isBranch && kind >= 10 {
		kind = 6
	}
	naming := joined(`"name":"`+d.pick("name", "A", "A", "A", "B")+id+`"`,
		d.rarely(2, "space", `"namespace":"a"`, `"namespace":"b"`),
		d.rarely(5, "alias", `"aliases":["A`+id+`"]`, `"aliases":["a.A`+id+`","z.B`+id+`"]`, `"aliases":["z.A`+id+`"]`))
	switch kind {
	case 0, 1, 2:
		at := d.roll("primitive", 8)
		return `"` + avroKinds[at] + `"`, []string{"null", "true", "1", "-0", "1.50", "1e7", `"\u00ff"`, `"X"`}[at]
	case 3:
		return `{"type":"enum",` + joined(naming, `"symbols":`+d.pick("symbols", `["X"]`, `["X","Y"]`, `["Y","X","Z"]`),
			d.rarely(3, "default", `"default":"X"`)) + "}", `"X"`
	case 4:
		return `{"type":"fixed",` + naming + `,"size":` + d.pick("size", "1", "1", "2") + "}", `"X"`
	case 5:
		return d.pick("shared", `"z.Shared"`, `{"type":"z.Shared"}`, sharedEnum), `"Y"`
	case 6, 7:
		return `{"type":"record",` + naming + `,"fields":[` + drawAvroFields(d, id, depth-1) + "]}", "{}"
	case 8, 9:
		element, _ := drawAvroType(d.at("element"), id+"e", depth-1, false)
		if kind == 8 {
			return `{"type":"array","items":` + element + "}", "[]"
		}
		return `{"type":"map","values":` + element + "}", "{}"
	}
	first, fallback := drawAvroType(d.at(0), id, depth, true)
	second, _ := drawAvroType(d.at(1), id+d.pick("own name", "", "s", "s"), depth, true)
	shapes := [][2]string{
		{`["null",` + first + "]", "null"}, {"[" + first + `,"null"]`, "null"}, {`["null","z.Root"]`, "null"},
		{"[" + first + "," + second + "]", fallback}, {"[" + second + "," + first + "]", fallback},
	}
	shape := shapes[d.roll("shape", len(shapes))]
	return shape[0], shape[1]
}

func drawAvroFields(d dice, id string, depth int) string {
	var fields []string
	for i := range 3 {
		d := d.at(i)
		if d.roll("absent", 3) == 0 {
			continue
		}
		of, fallback := drawAvroType(d, fmt.Sprint(id, i), depth, false)
		if wrong := d.rarely(8, "wrong", "null", `"1.5"`, "0.00", "[]", `{"f0":1}`, "3000000000"); wrong != "" {
			fallback = wrong
		}
		fields = append(fields, "{"+joined(fmt.Sprintf(`"name":"%s%d"`, d.pick("field", "f", "f", "g"), i), `"type":`+of,
			d.pick("has default", "", `"default":`+fallback, `"default":`+fallback), d.rarely(10, "doc", `"doc":"/* d"`),
			d.rarely(8, "aliases", fmt.Sprintf(`"aliases":["f%d"]`, i), `"aliases":["f0","g1"]`))+"}")
	}
	return joined(fields...)
}

// A pair is compatible exactly if Java's check says so and Java can read the records. Its check alone passes pairs on
// which its reader fails.
func TestAvroAgreesWithJava(t *testing.T) {
	t.Parallel()
	var questions []string
	for seed := 0; len(questions) < 6000; seed++ {
		old, next := versions(seed)
		if a, b := drawAvro(old), drawAvro(next); a != b {
			questions = append(questions, "pair\t"+a+"\t"+b, "pair\t"+b+"\t"+a)
		}
	}
	counts, wrong := map[string]int{}, 0
	for i, answer := range askJava(t, "avro_pairs.txt", questions)[:len(questions)] {
		texts := strings.Split(questions[i], "\t")[1:]
		verdicts, printed, _ := strings.Cut(answer, " ")
		counts[verdicts]++
		if problem := compareWithJava(t, texts[0], texts[1], verdicts, printed); problem != "" {
			wrong++
			if wrong <= 5 {
				t.Errorf("%s\nreader %s\nwriter %s", problem, texts[0], texts[1])
			}
		}
	}
	t.Logf("Java's check and its reader: %v", counts)
	if wrong > 0 || counts["yy"] < 1000 || counts["nn"] < 1000 || counts["yn"] < 50 {
		t.Errorf("%d pairs differ, and Java's answers are %v", wrong, counts)
	}
}

func compareWithJava(t *testing.T, readerText, writerText, verdicts, printed string) (problem string) {
	reader, readerErr := Parse(Source{Text: readerText})
	writer, writerErr := Parse(Source{Text: writerText})
	isValid := readerErr == nil && writerErr == nil
	if isValid == (verdicts == "invalid") {
		return fmt.Sprintf("Java says %s, and the errors here are %v and %v", verdicts, readerErr, writerErr)
	}
	if !isValid {
		return ""
	}
	// Java's check gives up on a field that has its own name as an alias. Only its reader counts then.
	isExcused := reader.Text() == writer.Text() || verdicts == "ny" && hasOwnAlias(reader.format.(*avroType))
	if got := verdict(Backward, reader, writer); (got == "") != (verdicts == "yy") && !isExcused {
		return fmt.Sprintf("Java says %s, and the verdict here is %q", verdicts, got)
	}
	sent := reader.format.asSent(false)
	if fmt.Sprintf("%04x", crc32.ChecksumIEEE([]byte(sent))&0xffff) != printed {
		return "Java does not print the reader as " + sent
	}
	if mustParse(t, Avro, sent).Likeness().Plain != mustParse(t, Avro, reader.Text()).Likeness().Plain {
		return "the stored reader is not found by " + sent
	}
	return ""
}

func hasOwnAlias(root *avroType) (has bool) {
	root.walk(map[*avroType]bool{}, func(t *avroType) {
		has = has || slices.ContainsFunc(t.fields, func(f avroField) bool { return slices.Contains(f.aliases, f.name) })
	})
	return has
}
