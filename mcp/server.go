package mcp

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	protocol "github.com/mark3labs/mcp-go/mcp"
	"github.com/mark3labs/mcp-go/server"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/scenarios"
)

// actorName is who the audit of a cluster says it was.
const actorName = "mcp"

// CallMax bounds a call. Some hosts give up after a minute.
const CallMax = 50 * time.Second

// Config of a Server.
type Config struct {
	// Filter chooses the tools.
	Filter Filter
	// Endpoints are admin addresses of the cluster, as client.Options has them.
	Endpoints []string
	// TLS and Token are the login at that cluster, as client.Options has them. A tool may what its user may.
	TLS   *tls.Config
	Token string
	// ClusterTokens has each caller over HTTP show a token of the cluster, and act as its user. The login above is not
	// used then. Scenarios and their runs are not offered, since no right in a cluster is a right on this machine.
	ClusterTokens bool
	// KafkaBrokers and KafkaCommandConfig, a client's properties file, name a cluster of Apache Kafka. Either one
	// switches the toolset kafka on, unless the filter chooses toolsets.
	KafkaBrokers       []string
	KafkaCommandConfig string
	// NoElicitation carries plans out without asking the user of a client that could be asked.
	NoElicitation bool
	// RunsDir is the directory of the runs of scenarios. It becomes absolute.
	RunsDir string
	// Runner is the command that runs the scenario command, such as
	// {"/usr/bin/ister", "scenario"}.
	Runner []string
	// Audit takes one line for each call; nil: none is kept.
	Audit io.Writer
	// Warn is told what a person should know; nil: nobody is.
	Warn func(string)
	// Version of this build.
	Version string
	// Now is the clock; nil: the system's.
	Now func() time.Time

	// given is the rest of the login: whether it may go without TLS, and the file that renews its token.
	given client.Options
	// loginFiles are the variables with which a runner finds the files of TLS; see attach.go.
	loginFiles []string
	// checkResults holds results to their schemas; for tests, since a change
	// that was made must not be reported as an error.
	checkResults bool
}

func (c Config) client() client.Options {
	o := c.given.Login(c.TLS, c.Token)
	o.Endpoints, o.Actor = c.Endpoints, actorName
	if c.ClusterTokens {
		return withoutLogin(o)
	}
	return o
}

// Server is the tools, resources and prompts, behind any transport.
type Server struct {
	config Config
	mcp    *server.MCPServer
	known  []tool           // all that the filter permits, whether on or off
	byName map[string]*tool // the same
	admin  *client.Client
	plans  *planner
	audit  *auditLog
	skills map[string]skill
	// stepTable has the steps of the shipped scenarios, by scenario and step.
	stepTable map[string]map[string]scenarios.StepTool

	// endpoints are those that it was started with. A copy for other brokers has theirs in config.
	endpoints []string
	isOfRun   bool // a copy for the cluster of a run
	// hasFixedList is set in the copy for a request whose client has the fixed list; see listing.go.
	hasFixedList bool
	// usesCatalog is set in the copy for a request whose client can be sent to tools_call.
	usesCatalog bool

	*mutable
}

// mutable is what changes in a Server. Its copies for the clusters of runs share it.
type mutable struct {
	lastRun atomic.Pointer[string]  // the id of the run that was started last
	learned atomic.Pointer[learned] // of its own cluster; nil until that has answered

	kafkaJob atomic.Pointer[kafkaJob] // the last one that was started

	// onClose has a function called when the server is closed, until stop is called.
	onClose func(func()) (stop func() bool)
	close   func()

	pages pager
	tasks taskStates

	searchIndex sync.Map // of the shipped scenarios, by id; see search.go

	// scenarioFiles is held for writing by scenario_write, and for reading from the check of a scenario until its runner
	// has read it: what runs is what was checked.
	scenarioFiles sync.RWMutex
	starters      sync.WaitGroup    // the commands that start runs; they may outlast their calls
	wrote         map[string]string // guarded by scenarioFiles: the hash of each file that was saved

	mu    sync.RWMutex
	tools map[string]*tool // guarded by mu: those that are offered
	told  map[string]int64 // guarded by mu: by client and run, the last event that scenario_wait returned
}

// instructions are what a client tells its model about all of it.
const instructions = `Ister is a Kafka-protocol message broker and a test runner. Each result has next: the calls that lead on. Each error says code, got, expected, and often fix: the call that repairs.
To mend or change a cluster: diagnose_health. What only a person can do is in person: ask for it. Why a consumer group lags: groups_lag.
To prove that a change of the user's cluster loses nothing, such as cluster_add_node: call that tool with prove true.
To prove something on brokers of a test: scenario_list with about, in words. If none fits, scenario_verbs teaches how to write one. To test the user's own program under faults: program_test.
A run starts its own brokers on this machine, unless its setup is attach, and goes on without you: come back with its run_id at any time. Step by step: scenario_start with pause each, then scenario_step.
The other tools talk to the cluster at the admin endpoint, or with run_id to that of a live or kept run; cluster in each result says which answered.
Tools that can disturb or destroy show a plan and a plan_id when called without one; call again with it to act. For more of a list, pass next_cursor as cursor.`

// catalogInstructions follow them where not all tools are listed.
const catalogInstructions = `
Only the daily tools are listed. tools_find finds all others by words, and tools_call calls any tool that is not in your list.`

// New makes a server; it connects to nothing yet.
func New(config Config) (*Server, error) {
	if config.Now == nil {
		config.Now = time.Now
	}
	if config.Warn == nil {
		config.Warn = func(string) {}
	}
	runsDir, err := filepath.Abs(config.RunsDir)
	if err != nil {
		return nil, fmt.Errorf("find the runs directory: %w", err)
	}
	config.RunsDir = runsDir
	config.given.Cleartext = client.SaysHTTP(config.Endpoints)
	admin, err := newAdmin(config)
	if err != nil {
		return nil, err
	}
	key := make([]byte, 32)
	if _, err := rand.Read(key); err != nil {
		return nil, fmt.Errorf("make a key for plans: %w", err)
	}
	s := &Server{
		endpoints: config.Endpoints,
		config:    config, admin: admin, plans: &planner{key: key, now: config.Now}, audit: &auditLog{out: config.Audit, fault: config.Warn},
		stepTable: map[string]map[string]scenarios.StepTool{}, mutable: &mutable{tools: map[string]*tool{}, told: map[string]int64{}, wrote: map[string]string{}},
	}
	lifetime, end := context.WithCancel(context.Background())
	s.close = end
	s.onClose = func(f func()) func() bool { return context.AfterFunc(lifetime, f) }
	taught := instructions
	if len(config.Filter.Toolsets) == 0 && !config.ClusterTokens {
		taught += catalogInstructions
	}
	if s.skills, err = readSkills(); err != nil {
		return nil, err
	}
	serving := []server.ServerOption{
		server.WithTitle("Ister"), server.WithInstructions(taught), server.WithToolCapabilities(true), server.WithResourceCapabilities(false, false),
		server.WithPromptCapabilities(false), server.WithCompletions(), server.WithResourceRecovery(), server.WithRecovery(),
		server.WithCacheHints(0, protocol.CacheScopePrivate), server.WithPaginationLimit(toolsPage), server.WithHooks(s.hooks()),
		// Tasks are not listed: without a session, clients could not be kept from seeing each other's.
		server.WithTaskCapabilities(false, true, true), server.WithMaxConcurrentTasks(tasksMax),
	}
	if !config.ClusterTokens {
		serving = append(serving,
			server.WithPromptCompletionProvider(completer{s}), server.WithResourceCompletionProvider(completer{s}))
	}
	if config.checkResults {
		serving = append(serving, server.WithOutputSchemaValidation())
	}
	s.mcp = server.NewMCPServer("ister", config.Version, serving...)
	s.mcp.AddTool(protocol.NewTool(unknownName), s.refuseUnknown)
	if err := s.addTools(); err != nil {
		return nil, err
	}
	if config.ClusterTokens {
		return s, nil
	}
	if err := s.addResources(); err != nil {
		return nil, err
	}
	return s, s.addPrompts()
}

// addTools makes the table and offers the toolsets that are on.
func (s *Server) addTools() error {
	steps, err := shippedSteps()
	if err != nil {
		return err
	}
	for _, one := range steps {
		if s.stepTable[one.Scenario] == nil {
			s.stepTable[one.Scenario] = map[string]scenarios.StepTool{}
		}
		s.stepTable[one.Scenario][one.Step] = one
	}
	rows, err := stepTools()
	if err != nil {
		return err
	}
	toolsets, on := []string{}, []string{}
	for _, row := range slices.Concat(table(), catalogTools(s.config.Filter), rows) {
		if s.config.ClusterTokens && row.actsOnTheMachine() {
			continue
		}
		if (row.name == programName || row.toolset == toolsetKafka) && len(s.config.Runner) < 2 { // The binary `scenario` lacks their commands.
			continue
		}
		row = s.config.fitted(row)
		toolsets = withToolsetsOf(toolsets, &row)
		if s.config.Filter.permits(&row) {
			s.known = append(s.known, row)
		}
	}
	s.byName = make(map[string]*tool, len(s.known))
	for i := range s.known {
		s.byName[s.known[i].name] = &s.known[i]
	}
	if err := checkToolsets(s.config.Filter.Toolsets, toolsets); err != nil {
		return err
	}
	hasDefaults := len(s.config.Filter.Toolsets) == 0 || slices.Contains(s.config.Filter.Toolsets, toolsetDefault)
	for _, name := range toolsets {
		if s.config.Filter.toolsetOn(name) || name == toolsetKafka && hasDefaults && s.config.hasKafka() {
			on = append(on, name)
		}
	}
	hasSteps := slices.ContainsFunc(on, isOfSteps)
	s.offer(func(t *tool) bool {
		isForSteps := hasSteps && slices.Contains(toolsOfARun, t.name)
		return slices.ContainsFunc(on, t.isIn) || t.isDefault && hasDefaults || isForSteps
	})
	return nil
}

// Close ends tasks and drops idle connections. Runs go on.
func (s *Server) Close() {
	s.close()
	s.admin.Close()
}

func rawArguments(request protocol.CallToolRequest) json.RawMessage {
	if raw := request.Params.RawArguments; len(raw) > 0 {
		return raw
	}
	return mustJSON(request.Params.Arguments) // It is not from the wire, or has none.
}

// read finds the tool that a request is for, and validates its arguments.
func (s *Server) read(t *tool, raw json.RawMessage) (input, error) {
	if t.name != callName {
		return validate(t, raw)
	}
	named, args, err := s.unwrap(raw)
	if err != nil {
		return input{tool: t}, err
	}
	return validate(named, args)
}

// call is everything around a handler: arguments, time, plan, bounds, audit.
func (s *Server) call(ctx context.Context, t *tool, request protocol.CallToolRequest) *protocol.CallToolResult {
	s = s.forClient(ctx)
	s.usesCatalog = s.hasFixedList || t.name == callName
	start, raw := s.config.Now(), rawArguments(request)
	in, err := s.read(t, raw)
	t = in.tool
	in.consent = s.consentOf(ctx, request)
	in.waitsForEnd = request.Params.Task != nil && t.changesCluster()
	if !in.waitsForEnd {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, CallMax)
		defer cancel()
	}
	ctx, stopProgress := s.reportProgress(ctx, t, request.Params.Meta)
	defer stopProgress()
	var result *protocol.CallToolResult
	if err == nil {
		result, err = s.handle(ctx, in)
	}
	e := entry{At: start.UTC(), Actor: actor(ctx), Tool: t.name, Risk: t.risk, Args: redacted(in.values), Hash: hash(string(raw)), Outcome: "done"}
	hasPlan := in.text("plan_id") != ""
	if t.mayDestroy && hasPlan {
		e.Risk = Destructive
	}
	if err != nil {
		result = s.failed(ctx, in, failureOf(err, in), &e)
	} else if t.planned() && !hasPlan || t.plan != nil && in.yes(dryRunArgument.name) {
		e.Outcome = "planned"
	}
	e.TookMS = s.config.Now().Sub(start).Milliseconds()
	s.audit.write(e)
	return result
}

// failed is the result of a call that did not succeed, or that needs the user's answer first. It tells e which.
func (s *Server) failed(ctx context.Context, in input, f *failure, e *entry) *protocol.CallToolResult {
	if f.question != nil {
		e.Outcome = "asked"
		return f.question.result()
	}
	e.Outcome, e.Code = "error", f.Code
	f.Fix = s.foreseenFix(ctx, f, in)
	if in.tool.isAdmin() {
		s.rewordFailure(f, in)
	}
	return s.errorResult(f)
}

// handle runs the handler. A panic in it is a bug of one tool, not the end of all.
func (s *Server) handle(ctx context.Context, in input) (result *protocol.CallToolResult, err error) {
	defer func() {
		if bug := recover(); bug != nil {
			s.config.Warn(fmt.Sprintf("%s: %v\n%s", in.tool.name, bug, debug.Stack()))
			err = fmt.Errorf("bug in %s: %v", in.tool.name, bug)
		}
	}()
	run := func(ctx context.Context, s *Server, in input) (*answer, error) {
		switch {
		case in.tool.entry != nil:
			return in.tool.entry(ctx, s, in)
		case in.tool.planned():
			return s.planned(ctx, in)
		}
		return s.act(ctx, in)
	}
	var a *answer
	if in.tool.isAdmin() {
		a, err = s.handleAdmin(ctx, in, run)
	} else {
		a, err = run(ctx, s, in)
	}
	if err != nil {
		return nil, err
	}
	a.next = s.foreseen(ctx, a.next)
	return s.result(in.tool, in, a)
}

type remoteKey struct{}

// clientKey is the key of the name that a client gave in its handshake on stdio.
type clientKey struct{}

// actor names who calls: the transport, where from, and the client's own name.
func actor(ctx context.Context) string {
	name, _ := ctx.Value(clientKey{}).(string)
	if info := server.RequestProtocolInfoFromContext(ctx); info != nil && info.ClientInfo != nil {
		name = info.ClientInfo.Name
	}
	from := "stdio"
	if remote, ok := ctx.Value(remoteKey{}).(string); ok {
		from = "http " + remote
	}
	if principal, ok := ctx.Value(principalKey{}).(string); ok {
		from = principal + " " + from
	}
	if name == "" {
		return from
	}
	return from + " " + abridge(name)
}

// Tools lists the definitions that clients see, by name.
func (s *Server) Tools() ([]byte, error) {
	definitions := map[string]protocol.Tool{}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for name, t := range s.tools {
		definitions[name] = t.definition()
	}
	return json.MarshalIndent(definitions, "", "  ")
}
