package mqtt

import (
	"strings"
	"testing"
)

// The cases are those of section 4.7 of the specification.
func TestFiltersMatch(t *testing.T) {
	for _, c := range []struct{ filter, matches, not string }{
		{"sport/tennis/player1/#", "sport/tennis/player1 sport/tennis/player1/score/wimbledon", "sport/tennis"},
		{"sport/#", "sport sport/", "sports"},
		{"#", "a / a/b/c", "$SYS $SYS/x"},
		{"sport/tennis/+", "sport/tennis/player1 sport/tennis/", "sport/tennis sport/tennis/player1/ranking"},
		{"sport/+", "sport/", "sport"},
		{"+/+", "/finance a/b", "a a/b/c"},
		{"/+", "/finance", "a/finance"},
		{"+", "finance", "/finance"},
		{"+/monitor/Clients", "a/monitor/Clients", "$SYS/monitor/Clients a/monitor/clients"},
		{"$SYS/#", "$SYS/ $SYS/monitor", "SYS/x"},
		{"a=b/+", "a=b/c", "a/c"},
	} {
		rules, err := ParseRules(c.filter + "=t")
		if err != nil {
			t.Fatal(err)
		}
		for want, names := range map[string]string{"t": c.matches, "": c.not} {
			for name := range strings.FieldsSeq(names) {
				if got := rules.topicOf([]byte(name)); got != want {
					t.Errorf("%s with the filter %s goes to %q, want %q", name, c.filter, got, want)
				}
			}
		}
	}
}

func TestTheFirstRuleCounts(t *testing.T) {
	rules, err := ParseRules("a/b=one, a/+=/shop/two ,#=three,$SYS/#=four,")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"a/b": "one", "a/c": "shop.two", "b": "three", "$SYS/x": "four"} {
		if got := rules.topicOf([]byte(name)); got != want {
			t.Errorf("%s goes to %q, want %q", name, got, want)
		}
	}
}

func TestWrongRulesAreRefused(t *testing.T) {
	for rules, want := range map[string]string{
		"sensors/#":            "expected FILTER=TOPIC",
		"=t":                   "expected FILTER=TOPIC",
		"a/#/b=t":              "# only as its last level",
		"a+/b=t":               "+ as a whole level",
		"a\xff=t":              "UTF-8",
		"a=":                   "the topic is empty",
		"readings=sensors/#":   "is not allowed",
		"a=__consumer_offsets": "for itself",
		"#=all,a/b=t":          "never applies",
		"a/+/#=all,a/b=t":      "never applies",
	} {
		if _, err := ParseRules(rules); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", rules, err, want)
		}
	}
}
