package spec

import "github.com/ister-mq/ister/setups"

// The keys of each mapping in a scenario file; required ones end in "!". The
// parser and the JSON Schema both read them here.
var (
	scenarioKeys = []string{
		"apiVersion!", "id", "title", "description", "risk", "setups", "deadline", "cluster", "params", "table",
		"topics", "load", "setup", "steps", "guards", "criteria", "aspects", "on_failure", "always",
	}
	clusterKeys = []string{"brokers", "racks", "settings", "tls", "links", "disk"}
	paramKeys   = []string{"type!", "default!", "min", "max", "enum", "doc"}
	aspectKeys  = []string{"id!", "title", "description", "needs", "steps!", "guards", "criteria"}
	// An entry of `aspects` may name another scenario instead.
	includedScenarioKeys = []string{"include!", "judged"}
	// A step has `use`, or the name of its verb as a key.
	stepKeys = []string{
		"id", "title", "use", "with", "for", "while", "meanwhile", "expect", "refused", "until", "when", "feature",
		"timeout", "otherwise",
	}
	loopKeys    = []string{"id", "title", "repeat", "each", "as", "when", "steps!"}
	includeKeys = []string{"id", "include!", "with"}
	whenKeys    = []string{"metric!", "op!", "value!"}
	// These have `that`, or else the three keys of a comparison.
	untilKeys = []string{"that", "path", "op", "value", "every", "within", "stable"}
	checkKeys = []string{"id", "title", "that", "metric", "op", "value", "detail", "timed", "feature"}

	// The keys of an included file, and of its parameters. One without a default has to be given.
	groupKeys      = []string{"apiVersion", "title", "description", "params", "steps!"}
	groupParamKeys = []string{"type!", "default", "min", "max", "enum", "doc"}
)

// paramTypes are the types that a parameter may have.
var paramTypes = []string{string(KindInt), string(KindFloat), string(KindBool), string(KindString), string(KindDuration)}

// ops are the operators of checks and `until`. The ordered ones need numbers,
// contains and excludes need a list.
var ops = []string{"==", "!=", "<", "<=", ">", ">=", "contains", "excludes"}

// features are the words that `feature` may hold.
var features = []string{string(setups.FeatureAdmission), string(setups.FeatureVoters), string(setups.FeatureTombstones)}

// Setups are the words that `setups` may hold, in the order in which they are
// offered.
var Setups = []string{"process", "container", "compose", "netns", "pods", "kubernetes", "attach", "kafka"}
