package command

import (
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

// Each file has one slip of someone who knows Kafka, chainsaw or k6. Lint must tell it once, at its line, with the
// way out. Line 1 is the apiVersion.
func TestLintTellsAStrangerWhatToWrite(t *testing.T) {
	t.Parallel()
	const status = "\nsteps: [cluster.status]"
	for _, c := range [][3]string{
		{"steps:\n- broker.kill: controller\n    for: 3s", ":4:", "indent this line only as far as broker.kill"},
		{"steps:\n- broker.kill:\n    broker: b1\n    for: 3s", ":5:", "for is a key of the step, not an input"},
		{"steps:\n- broker.kill: b1\n- for: 3s", ":4:", "take no dash of their own"},
		{"steps:\n- broker.kill: b1\n  duration: 3s", ":4:", "did you mean for?"},
		{"steps:\n- network.slow: {broker: b1, duration: 3s}", ":3:", "write for, as a key of the step"},
		{"steps:\n- broker.kill: b1\n  for: 10", ":4:", "write 10s or 10ms"},
		{"steps:\n- broker.kill: b1\n  for: 15m", ":3:", "raise deadline"},
		{"steps:\n- broker.kill: b1\n  steps: [cluster.status]", ":4:", "did you mean while?"},
		{"steps:\n- broker.kill: 2", ":3:", "b2"},
		{"steps:\n- broker.kill: controler", ":3:", "did you mean controller?"},
		{"steps:\n- broker.kill b1", ":3:", "write broker.kill: b1"},
		{"steps:\n- broker.kill: b1\n  broker.kil: b2", ":4:", `begin the next step with "- "`},
		{"steps:\n- network.slow: b1\n  delay: 1s", ":4:", "write network.slow: {delay: ...}"},
		{"steps:\n- network.slow: {broker: b1, latency: 1s}", ":3:", "did you mean delay?"},
		{"steps:\n- network.partition: b1", ":3:", "did you mean network.cut_off?"},
		{"steps:\n- brokers.rebalance:\n  while: [{broker.kill: b1}]", ":4:", "go under meanwhile"},
		{"steps:\n- brokers.rebalance\n  meanwhile:\n  - broker.kill: b1", ":3:", "needs a colon"},
		{"steps:\n- run.wait:\n  for: 3s", "", "write run.wait: {for: ...}"},
		{"steps:\n- sleep: 3s", ":3:", "did you mean run.wait?"},
		{"steps:\n- cluster.status: now", ":3:", "it takes no input"},
		{"steps:\n- cluster.status:\n  assert: offline == 0", ":4:", "did you mean expect?"},
		{"steps:\n- cluster.status:\n  expect: {offline: 0}", ":4:", "write offline == 0"},
		{"steps:\n- cluster.status:\n  expect: ofline == 0", ":4:", "did you mean offline?"},
		{"steps:\n- cluster.status:\n  expect: offline", ":4:", "offline == 0"},
		{"steps:\n- cluster.status:\n  expect: all(voters, # > 0)", ":4:", "put the condition in single quotes"},
		{"steps:\n- cluster.status:\n  expect: \"a\" in voters", ":4:", "put the whole condition in single quotes"},
		{"steps:\n- cluster.status:\n  until: offline == 0\n  within: 5s", ":5:", "did you mean timeout?"},
		{"steps:\n- cluster.status\n- expect: offline == 0", ":4:", "take no dash of their own"},
		{"steps:\n- {id: s, cluster.status: }\ncriteria: [offline == 0]", ":4:", "did you mean s.offline?"},
		{"steps:\n- broker.kill: {broker: ${cluster.first}}", ":3:", "put a value with ${} in quotes"},
		{"steps:\n- topic.describe: x\n  refused: true", ":4:", "such as TOPIC_NOT_FOUND"},
		{"steps:\n- topic.create: x\n  until: count == 1", ":4:", "cannot be polled"},
		{"steps:\n- admin: topics lsit", ":3:", "list"},
		{"steps:\n- cluster.status\n- cluster.start", ":4:", "leave this step out"},
		{"steps:\n- broker.kill: b1\n  repeat: 3", ":4:", "a loop is a step of its own"},
		{"steps:\n- {each: b1, steps: [cluster.status]}", ":3:", "write [b1, b2]"},
		{"params: {n: 2}\nsteps:\n- {repeat: params.n, steps: [cluster.status]}", ":4:", "${params.n}"},
		{"params: {n: 2}\nsteps:\n- load.wait: ${n}", ":4:", "did you mean params.n?"},
		{"steps:\n- {repeat: 2, steps: [{id: s, cluster.status: }]}\ncriteria: [s.offline == 0]", ":4:", "with expect"},
		{"steps:\n  broker.kill: b1", ":3:", `begin each entry with "- "`},
		{"topics: {t: {retention.ms: 1000}}" + status, ":2:", "write config: {retention.ms: ...}"},
		{"topics: {t: {replication.factor: 3}}" + status, ":2:", "did you mean replication_factor?"},
		{"topics: {t: {config: {retension.ms: 1}}}" + status, ":2:", "did you mean retention.ms?"},
		{"topics: [{name: t}]" + status, ":2:", "write topics: {orders: {partitions: 12}}"},
		{"cluster: {max.connections: 9}" + status, ":2:", "write settings: {max.connections: ...}"},
		{"cluster: {settings: {max.conections: 9}}" + status, ":2:", "did you mean max.connections?"},
		{"cluster: {nodes: 5}" + status, ":2:", "did you mean brokers?"},
		{"load: {rate: 100/s}" + status, ":2:", "is not a number"},
		{"load: [{rate: 1}]" + status, ":2:", "load.start"},
		{"params: {rate: 1}\ntable: [{rat: 2}]" + status, ":3:", "did you mean rate?"},
		{"table: [{rate: 1}, {rate: fast}]" + status, ":2:", "is not an int"},
		{"title: x", ":1:", `key "steps" is missing`},
	} {
		code, out, _ := scenario(t, fakecluster.Setup{}, "lint", shortFile(t, c[0]+"\n"))
		isOnce := strings.Count(out, "\n") == 1 || c[1] == ""
		if code != 2 || !isOnce || !strings.Contains(out, ".yaml"+c[1]) || !strings.Contains(out, c[2]) {
			t.Errorf("%s\nexit %d: %swant %s %s", c[0], code, out, c[1], c[2])
		}
	}
}

func TestLintTellsMistakesOfIncludedFilesWhereTheyAre(t *testing.T) {
	t.Parallel()
	const twice = "steps:\n- include: a.yaml\n- include: a.yaml"
	for _, c := range [][3]string{
		{"steps: [{include: b.yaml}]", "", "Own_test.yaml:2:19: there is no file"},
		{"steps: [{include: /a.yaml}]", "", "by its path from this file"},
		{"steps: [{include: Own_test.yaml}]", "", "includes itself"},
		{twice, "steps: [{include: sub/../a.yaml}]", "a.yaml:1:19: sub/../a.yaml includes itself"},
		{twice, "steps:\n- cluster.stats", "a.yaml:2:3: no verb is called cluster.stats"},
		{twice, "steps:\n- broker.kill: b9", "a.yaml:2:16: there is no broker b9"},
		{twice, "", "a.yaml:1:1: file is empty"},
		{"params: {n: 1}\n" + twice, "steps:\n- load.wait: ${params.n}", "a.yaml:2:14: params has no member n"},
		{"steps:\n- include: a.yaml", "params: {n: {type: int}}\nsteps: [load.wait]", "Own_test.yaml:3:3: the included file needs n"},
		{"steps:\n- include: a.yaml\n  with: {n: x}", "params: {n: 1}\nsteps: [load.wait]", `Own_test.yaml:4:13: "x" is not an int`},
	} {
		code, out, _ := scenario(t, fakecluster.Setup{}, "lint", shortFile(t, c[0], "a.yaml", c[1]))
		if code != 2 || strings.Count(out, "\n") != 1 || !strings.Contains(out, c[2]) {
			t.Errorf("%s\n%s\nexit %d: %swant %s", c[0], c[1], code, out, c[2])
		}
	}
}

// Whoever gives such a parameter says what a shell runs, and whoever approves the file has to see all of the command.
func TestACommandIsKnownThroughLoopsAndIncludes(t *testing.T) {
	t.Parallel()
	file := shortFile(t, `params: {cmd: date, other: x}
steps:
  - each: ["${params.cmd}", uptime]
    steps: [{include: a.yaml, with: {it: "${item}"}}]
`, "a.yaml", `{params: {it: x}, steps: [{id: ran, hand.run: {command: "${params.it}"}}]}`)
	f := catalog.Read(file)
	if f.Scenario == nil || !f.Scenario.Params[0].Shell || f.Scenario.Params[1].Shell {
		t.Fatalf("%v %+v", f.Problems, f.Scenario)
	}
	if outside, err := Outside(file); err != nil || !strings.Contains(outside["ran.command"], "uptime") {
		t.Errorf("%v, %v", outside, err)
	}
}
