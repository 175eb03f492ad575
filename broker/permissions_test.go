package broker_test

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/kafka"
)

var rewritePermissions = flag.Bool("rewrite-permissions", false, "write docs/reference/permissions.md anew")

const permissionsPage = "../docs/reference/permissions.md"

// TestPermissionsPage makes the table of what everything needs, from what the broker checks. An API, a method
// or a tool that nothing is known of fails the test.
func TestPermissionsPage(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	out.WriteString(`# Permissions

Made by ` + "`go test ./broker -run TestPermissionsPage -rewrite-permissions`" + ` from what the broker checks. They count once authorization is on
(` + "`ister admin access enable`" + `). A permission is an action on a resource: the topic, group or transactional id that a request names, or the
cluster, of which ` + "`cluster.node`, `cluster.controller`, `cluster.placement` and `cluster.access`" + ` are parts. ` + "`ister admin access explain USER ACTION RESOURCE`" + `
says which ACL decides.

## The same on every port

The admin API, and with it the CLI, the console and MCP, hides what Kafka's API hides. So do the metrics on the admin
port.

| Without | Answers lack |
|---|---|
| describe topic | the topic in lists, groups, transactions, verifications and metrics; a group's lag in the admin API counts the other topics only |
| describe group, or transactional-id | the group or the id in lists and metrics |
| describe-configs | the settings of that topic or group, or of the brokers, and a topic's min ISR |
| describe cluster.placement | the sizes and moves of a topic's partitions |

Moves and findings say ` + "`(hidden)`" + ` for a topic, unless the caller may describe it, or may describe the placement and is
not denied the topic. The audit says so for a request with names or settings that the caller may not see.

## Roles

These roles always exist. Any other is created by its first ACL. An ACL for Role:NAME counts for the users that have the role.

| Role | What it is for | ACLs |
|---|---|---|
`)
	for _, b := range access.BuiltInRoles {
		rules := make([]string, len(b.Rules))
		for i, r := range b.Rules {
			rules[i] = r.Action.String() + " " + r.Resource.String()
		}
		fmt.Fprintf(&out, "| `%s` | %s | %s |\n", b.Name, b.Summary, strings.Join(rules, ", "))
	}
	section := func(title, column string, entries []access.Entry) {
		fmt.Fprintf(&out, "\n## %s\n\n| %s | Needs | |\n|---|---|---|\n", title, column)
		for _, e := range entries {
			if len(e.Needs) == 0 && e.Note == "" {
				t.Errorf("%s needs nothing, and no note says why", e.Name)
			}
			fmt.Fprintf(&out, "| `%s` | %s | %s |\n", e.Name, e.Words(), e.Note)
		}
	}
	methods := adminapi.Permissions()
	section("Kafka APIs", "API", kafka.Permissions())
	section("Admin API", "Method", methods)
	section("MCP tools", "Tool", toolPermissions(t, methods))
	out.WriteString("\nThe tools of single steps of scenarios change only brokers that the run itself has started.\n" +
		"`records_read` and `records_write` also need read and write on the topic. A call with `prove` also needs\n" +
		"[what the proof needs](../operate/prove.md).\n")
	if *rewritePermissions {
		if err := os.WriteFile(permissionsPage, out.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if now, err := os.ReadFile(permissionsPage); err != nil || !bytes.Equal(now, out.Bytes()) {
		t.Errorf("%s is not what the broker checks (%v): make it anew with -rewrite-permissions", permissionsPage, err)
	}
}

// calls are what the functions of some packages call: each other, and methods of the admin API.
type calls struct {
	methods map[string]access.Entry
	called  map[string]map[string]bool // by function, such as mcp.listTopics
	reached map[string]map[string]bool // methods, as Service/Method
	toolOf  map[string]string          // by operation, such as "op Unload"
}

// toolPermissions reads from the source of the MCP server which admin methods each tool calls. So the table
// cannot say less than the tool does.
func toolPermissions(t *testing.T, methods []access.Entry) []access.Entry {
	c := calls{methods: map[string]access.Entry{}, called: map[string]map[string]bool{}, reached: map[string]map[string]bool{}}
	for _, m := range methods {
		c.methods[m.Name] = m
	}
	tools := map[string][]string{} // functions by tool
	c.toolOf = map[string]string{}
	for _, dir := range []string{"../admin/health", "../admin/ops", "../mcp"} {
		names, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if strings.HasSuffix(name.Name(), ".go") && !strings.HasSuffix(name.Name(), "_test.go") {
				file, err := parser.ParseFile(token.NewFileSet(), dir+"/"+name.Name(), nil, 0)
				if err != nil {
					t.Fatal(err)
				}
				c.read(file, tools)
			}
		}
	}
	for _, op := range ops.Table() { // A plan is bound to the revision, which is read unless the response has it.
		_, bringsRevision := op.Response.(interface{ GetPlan() *adminv1.Plan })
		isFenced := slices.ContainsFunc(op.Inputs, func(in ops.Input) bool { return in.Flag == "placement-revision" })
		if op.Tool != "" && isFenced && !bringsRevision {
			tools[op.Tool] = append(tools[op.Tool], "ops.placementRevision")
		}
	}
	var out []access.Entry
	for _, tool := range slices.Sorted(maps.Keys(tools)) {
		if strings.HasPrefix(tool, "scenario_") || strings.HasPrefix(tool, "tools") {
			out = append(out, access.Entry{Name: tool, Note: "concerns this server and runs of scenarios, which have brokers of their own"})
			continue
		}
		if strings.HasPrefix(tool, "kafka_") {
			out = append(out, access.Entry{Name: tool, Note: "concerns [an Apache Kafka cluster](../operate/scale-kafka.md), whose own ACLs count"})
			continue
		}
		if strings.HasPrefix(tool, "schemas_") {
			out = append(out, access.Entry{Name: tool, Needs: []access.Permission{access.OnAny(access.Describe, access.Topic)},
				Note: "to read; for changes see [schemas](../operate/schemas.md#acls)"})
			continue
		}
		found := map[string]bool{}
		seen := map[string]bool{}
		for _, f := range tools[tool] {
			c.follow(f, seen, found)
		}
		e := access.Entry{Name: tool, Note: "calls nothing of a cluster"}
		if len(found) > 0 {
			e.Note = "calls " + strings.Join(slices.Sorted(maps.Keys(found)), ", ")
		}
		for _, m := range slices.Sorted(maps.Keys(found)) {
			for _, p := range c.methods[m].Needs {
				if !slices.Contains(e.Needs, p) {
					e.Needs = append(e.Needs, p)
				}
			}
		}
		out = append(out, e)
	}
	if len(out) < 40 {
		t.Errorf("only %d tools were found: the table of tools looks different now", len(out))
	}
	return out
}

// dispensable are the functions that go on without an answer, or run only under the proof, so that no tool needs their
// permissions.
var dispensable = map[string]bool{
	"mcp.learn": true, "mcp.foreseen": true, "mcp.foreseenFix": true, "mcp.prove": true, "mcp.changeAndWait": true,
	"ops.DiskObstacle": true, "ops.WhyBelowShare": true,
}

// repeatedBy has the methods of the client that repeat an admin method of another name.
var repeatedBy = map[string]string{"Verify": "VerifyReplicas"}

func (c *calls) follow(function string, seen, found map[string]bool) {
	if seen[function] || dispensable[function] {
		return
	}
	seen[function] = true
	maps.Copy(found, c.reached[function])
	for other := range c.called[function] {
		c.follow(other, seen, found)
	}
}

// read notes what each function and each operation of a file calls, and the rows of tools.
func (c *calls) read(file *ast.File, tools map[string][]string) {
	pkg := file.Name.Name
	for _, d := range file.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Body != nil {
				c.readBody(pkg, pkg+"."+d.Name.Name, d.Body, tools)
			}
		case *ast.GenDecl:
			if spec, isValue := d.Specs[0].(*ast.ValueSpec); isValue && pkg == "ops" && len(spec.Values) == 1 {
				c.readBody(pkg, "op "+spec.Names[0].Name, spec.Values[0], tools)
			}
		}
	}
}

func (c *calls) readBody(pkg, name string, body ast.Node, tools map[string][]string) {
	if c.called[name] == nil {
		c.called[name], c.reached[name] = map[string]bool{}, map[string]bool{}
	}
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CompositeLit:
			if row := c.toolRow(n); row != "" {
				for _, field := range n.Elts { // The row calls them, and the table does not.
					c.readBody(pkg, "tool "+row, field, tools)
				}
				tools[row] = append(tools[row], "tool "+row)
				return false
			}
		case *ast.KeyValueExpr:
			key, _ := n.Key.(*ast.Ident)
			switch value := n.Value.(type) {
			case *ast.BasicLit:
				if key != nil && key.Name == "Tool" && pkg == "ops" {
					c.toolOf[name], _ = strconv.Unquote(value.Value)
					tools[c.toolOf[name]] = append(tools[c.toolOf[name]], name)
				}
			case *ast.Ident:
				if key != nil && slices.Contains(stepFields, key.Name) {
					c.called[name][pkg+"."+value.Name] = true
				}
			}
		case *ast.CallExpr:
			c.readCall(pkg, name, n)
		}
		return true
	})
}

// stepFields are the fields of tools and operations that hold a function which may ask the cluster.
var stepFields = []string{"run", "plan", "finish", "entry", "Send", "Plan", "Wait", "Judge"}

func (c *calls) readCall(pkg, name string, call *ast.CallExpr) {
	switch f := call.Fun.(type) {
	case *ast.Ident:
		c.called[name][pkg+"."+f.Name] = true
	case *ast.SelectorExpr:
		c.called[name][pkg+"."+f.Sel.Name] = true // a method
		switch x := f.X.(type) {
		case *ast.Ident:
			c.called[name][x.Name+"."+f.Sel.Name] = true
			c.called[name]["op "+x.Name] = true // an operation, as in Status.Send
		case *ast.CallExpr: // such as s.ops().Add
			if getter, isMethod := x.Fun.(*ast.SelectorExpr); isMethod {
				c.called[name][getter.Sel.Name+"."+f.Sel.Name] = true
			}
		case *ast.SelectorExpr:
			if from, isName := x.X.(*ast.Ident); isName && from.Name == "ops" { // as in ops.Status.Call
				c.called[name]["op "+x.Sel.Name] = true
			}
			if method := x.Sel.Name + "Service/" + f.Sel.Name; c.methods[method].Name != "" {
				c.reached[name][method] = true
			}
		}
		// The client has methods of its own that repeat the one of the same name.
		if receiver := types.ExprString(f.X); strings.HasSuffix(strings.ToLower(receiver), "admin") || pkg == "ops" && receiver == "c" {
			for method := range c.methods {
				if strings.HasSuffix(method, "/"+cmp.Or(repeatedBy[f.Sel.Name], f.Sel.Name)) {
					c.reached[name][method] = true
				}
			}
		}
	}
}

// toolRow gives the name of a row of the table of tools, and "" for any other literal.
func (c *calls) toolRow(row *ast.CompositeLit) (name string) {
	isTool := false
	for _, e := range row.Elts {
		pair, ok := e.(*ast.KeyValueExpr)
		if !ok {
			continue
		}
		switch types.ExprString(pair.Key) {
		case "op":
			return c.toolOf["op "+strings.Split(types.ExprString(pair.Value)+".", ".")[1]] // as in ops.Unload.Entry
		case "run", "plan":
			_, isFunction := pair.Value.(*ast.Ident)
			isTool = isTool || isFunction
		case "name":
			if value, isText := constantOf(pair.Value).(*ast.BasicLit); isText {
				name, _ = strconv.Unquote(value.Value)
			}
		}
	}
	if !isTool {
		return ""
	}
	return name
}

// constantOf gives the value of a constant of the same file, and any other expression as it is.
func constantOf(e ast.Expr) ast.Expr {
	if name, ok := e.(*ast.Ident); ok && name.Obj != nil && name.Obj.Kind == ast.Con {
		if spec := name.Obj.Decl.(*ast.ValueSpec); len(spec.Values) == 1 {
			return spec.Values[0]
		}
	}
	return e
}
