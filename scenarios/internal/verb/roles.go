package verb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// The roles. Some take an argument after a colon.
const (
	roleController  = "controller"
	roleOther       = "other"
	roleLeader      = "leader"
	roleFollower    = "follower"
	roleCoordinator = "coordinator"
	roleNewest      = "newest"
	roleAll         = "all"
	roleRack        = "rack"
	// currentPrefix may stand before a role.
	currentPrefix = "current:"
)

var (
	roleNames  = []string{roleController, roleOther, roleLeader, roleFollower, roleCoordinator, roleNewest, roleAll, roleRack}
	brokerName = regexp.MustCompile(`^b([1-9][0-9]*)$`)

	// inputsForBrokers are the inputs, of any verb, whose text names a broker.
	inputsForBrokers = []string{"broker", "brokers", "via", "only", "peer", "replaces", "leaving"}
	// inputsForNodes are the inputs that `broker` stands for in a verb that has both.
	inputsForNodes = []string{"node_id", "broker_id", "to"}
	// takeSeveral are the verbs whose `broker` may be several brokers, besides the faults and their undoing.
	takeSeveral = []string{"replica.damage", "broker.wipe"}
	// removeBrokers are the verbs that, after a crash, are about the broker that crashed.
	removeBrokers = []string{"cluster.decommission", "cluster.remove"}
)

// role names brokers by what they do.
type role struct {
	kind      string // one of roleNames, or "" for a name
	of        string // the name, topic, group or rack; "": the default topic
	partition int
	isCurrent bool // it means whoever has the role now, also in the block of a fault
}

func (r role) isSeveral() bool { return r.kind == roleAll || r.kind == roleRack }

// parseRole reads a broker's name or one role.
func parseRole(text string) (role, error) {
	if brokerName.MatchString(text) {
		return role{of: text}, nil
	}
	bare, isCurrent := strings.CutPrefix(text, currentPrefix)
	kind, argument, hasArgument := strings.Cut(bare, ":")
	r := role{kind: kind, of: argument, isCurrent: isCurrent}
	switch kind {
	case roleController, roleOther, roleNewest, roleAll:
		if hasArgument {
			return r, fmt.Errorf("got the role %s: expected nothing after %s", text, kind)
		}
	case roleCoordinator, roleRack:
		if argument == "" {
			example := map[string]string{roleCoordinator: "GROUP", roleRack: "NAME"}[kind]
			return r, fmt.Errorf("got the role %s: expected %s:%s", text, kind, example)
		}
	case roleLeader, roleFollower:
		if at := strings.LastIndex(argument, "/"); at > 0 {
			// The full name of a topic has two slashes of its own.
			isFullName := strings.HasPrefix(argument, "/") && strings.Count(argument, "/") == 2
			if !isFullName {
				n, err := strconv.ParseUint(argument[at+1:], 10, 31)
				if err != nil {
					return r, fmt.Errorf("got the role %s: expected %s:TOPIC or %[2]s:TOPIC/PARTITION", text, kind)
				}
				r.of, r.partition = argument[:at], int(n)
			}
		}
	default:
		hint := "brokers are b1, b2 and so on, or a role: " + spec.Choice(roleNames)
		if near := spec.Suggest(kind, roleNames); strings.HasPrefix(near, "did you mean") {
			hint = near
		}
		return r, &badInput{"no broker is called " + spec.Named(text), hint}
	}
	return r, nil
}

// parseRoles reads names and roles that commas separate. Unless several are allowed, they have to mean one broker.
func parseRoles(text string, allowsSeveral bool) ([]role, error) {
	var roles []role
	for _, word := range splitBrokers(text) {
		r, err := parseRole(word)
		if err != nil {
			return nil, err
		}
		roles = append(roles, r)
	}
	if len(roles) == 0 {
		return nil, &badInput{"no broker is named", "give a name such as b1, or a role such as controller"}
	}
	if !allowsSeveral && (len(roles) > 1 || roles[0].isSeveral()) {
		return nil, &badInput{spec.Named(text) + " may be several brokers, and one is expected here", "name one, or loop with each"}
	}
	return roles, nil
}

// splitBrokers lists the brokers of an input, which commas or spaces separate.
func splitBrokers(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

// BrokersIn lists the brokers in an output such as broker, which may be nil.
func BrokersIn(output any) []string {
	text, _ := output.(string)
	return splitBrokers(text)
}

// namesBrokers reports whether an input holds names or roles.
func namesBrokers(f spec.Field) bool {
	isText := f.Type.Kind == spec.KindString || f.Type.Kind == spec.KindList && f.Type.Elem.Kind == spec.KindString
	return isText && slices.Contains(inputsForBrokers, f.Name)
}

// IsUndo reports whether the verb ends another verb's fault.
func (v *Verb) IsUndo() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(registry)), func(other *Verb) bool { return other.Undo == v.Name })
}

// allowsSeveral reports whether an input may name more than one broker.
func (v *Verb) allowsSeveral(f spec.Field) bool {
	isFault := v.Undo != "" || v.IsUndo() || slices.Contains(takeSeveral, v.Name)
	return f.Type.Kind == spec.KindList || isFault && (f.Name == "broker" || f.Name == "peer")
}

// nodeInput is the input with a node id for which the verb also takes `broker`, or "".
func (v *Verb) nodeInput() string {
	if _, ok := v.Inputs.Field("broker"); !ok {
		return ""
	}
	f, _ := xslices.Find(v.Inputs.Fields, func(f spec.Field) bool {
		return f.Type.Kind == spec.KindInt && slices.Contains(inputsForNodes, f.Name)
	})
	return f.Name
}

// Resolve returns the inputs with the names of brokers in place of roles, and with node ids where the verb needs them.
// Inputs that it has returned stay as they are.
func (v *Verb) Resolve(ctx context.Context, env *Env, with map[string]any) (map[string]any, error) {
	out := map[string]any{}
	maps.Copy(out, with)
	for _, f := range v.Inputs.Fields {
		value, _ := f.Default.(string)
		if with[f.Name] != nil {
			value = spec.Format(with[f.Name])
		}
		if !namesBrokers(f) || value == "" {
			continue
		}
		names, err := v.resolveInput(ctx, env, f, value, with)
		if err != nil {
			return nil, fmt.Errorf("input %s: %w", f.Name, err)
		}
		out[f.Name] = strings.Join(names, ",")
		if f.Type.Kind == spec.KindList {
			out[f.Name] = xslices.Map(names, func(name string) any { return name })
		}
	}
	if input, name := v.nodeInput(), out["broker"]; input != "" && name != nil && name != "" {
		id, err := env.nodeID(ctx, spec.Format(name))
		if err != nil {
			return nil, err
		}
		out[input] = id
	}
	if v.Name == adminVerb {
		return resolveAdmin(ctx, env, out)
	}
	return out, nil
}

func (v *Verb) resolveInput(
	ctx context.Context, env *Env, f spec.Field, text string, with map[string]any,
) (names []string, err error) {
	roles, err := parseRoles(text, v.allowsSeveral(f))
	if err != nil {
		return nil, err
	}
	// Once a fault has hit the controller, another broker has that role. What mends the fault still means the first.
	meansVictim := v.IsUndo() || v.Name == "broker.wipe" || f.Name == "replaces"
	for _, written := range roles {
		var found []string
		if meansVictim {
			found = env.Roles.victimsOf(written)
		} else if slices.Contains(removeBrokers, v.Name) {
			found = deadVictimsOf(env.Roles, written)
		}
		if len(found) == 0 {
			found = env.Roles.heldFor(ctx, v.Name, written.forStep(with))
		}
		if len(found) == 0 {
			if found, err = env.Traffic.brokersIn(ctx, written.forStep(with), meansVictim); err != nil {
				return nil, err
			}
		}
		if v.Undo != "" && f.Name == "broker" {
			env.Roles.noteVictims(written, found)
			env.Roles.holdRole(ctx, v.Name, written.forStep(with), found)
		}
		for _, name := range found {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names, nil
}

// forStep has a leader or follower without a topic mean the partition that the step itself is about.
func (r role) forStep(with map[string]any) role {
	if r.of != "" || r.kind != roleLeader && r.kind != roleFollower {
		return r
	}
	r.of, _ = with["topic"].(string)
	partition, _ := with["partition"].(int64)
	r.partition = int(max(0, partition))
	return r
}

// noteVictims remembers which brokers a fault has found in a role.
func (e *RoleEnv) noteVictims(r role, names []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.victims == nil {
		e.victims = map[role][][]string{}
	}
	r.isCurrent = false
	e.victims[r] = append(e.victims[r], names)
}

// victimsOf lists the brokers that the latest fault on a role has left down or hindered.
func (e *RoleEnv) victimsOf(r role) []string {
	e.mu.Lock()
	noted := e.victims[r]
	e.mu.Unlock()
	if r.kind == "" || r.isSeveral() || r.isCurrent {
		return nil
	}
	for _, names := range slices.Backward(noted) {
		if hit := xslices.Filter(names, func(name string) bool { return !e.isSound(name) }); len(hit) > 0 {
			return hit
		}
	}
	return nil
}

// deadVictimsOf are those of victimsOf that do not run.
func deadVictimsOf(env *RoleEnv, r role) []string {
	return slices.DeleteFunc(env.victimsOf(r), env.runs)
}

// isSound reports that a broker runs and has no fault.
func (e *ClusterEnv) isSound(name string) bool {
	return e.runs(name) && !e.faults.has(name, faultKinds...)
}

// firstTopic is the topic that steps mean if they name none.
func (e *ClusterEnv) firstTopic() (string, error) {
	if len(e.Topics) == 0 {
		return "", errors.New("this run creates no topic that could be meant: name one")
	}
	return e.Topics[0], nil
}

// badInput is a mistake in an input with what to do about it, which lint shows apart.
type badInput struct{ message, hint string }

// Error implements error.
func (m *badInput) Error() string { return strings.TrimSuffix(m.message+"; "+m.hint, "; ") }
