package verb

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// The commands of ister admin by their risk, where that is not the risk of an operation of package ops. Any other
// command counts as destructive, so a new one is safe until somebody lists it.
var (
	adminReads = []string{
		"access explain", "access status", "acls list", "audit", "backup list", "backup verify", "capacity plan",
		"cluster health", "cluster onboarding plan", "cluster preflight decommission", "cluster preflight join",
		"cluster preflight remove", "cluster preflight upgrade", "cluster scale-in plan", "cluster tls status",
		"config list", "groups lag", "quotas list", "roles list", "schemas check", "schemas export", "schemas get",
		"schemas list", "store list", "tokens list", "topics settings", "users list", "verify",
	}
	// adminShows only read while they have neither an argument nor a flag.
	adminShows    = []string{"cluster balancing", "log-level", "schemas config", "schemas mode"}
	adminAdditive = []string{
		"acls allow", "backup create", "log-level", "schemas register", "tokens create", "topics add-partitions",
		"users create",
	}
	adminDisruptive = []string{
		"access disable", "access enable", "acls deny", "acls remove", "brokers cordon", "cluster balancing",
		"cluster moves throttle", "quotas remove", "quotas set", "users alter",
	}
)

func (l adminLine) risk() spec.Risk {
	dryRuns := l.values("dry-run")
	isDryRun := len(dryRuns) > 0 && dryRuns[len(dryRuns)-1] == "true"
	switch {
	case isDryRun, slices.Contains(adminReads, l.path), slices.Contains(adminShows, l.path) && len(l.rest) == 0:
		return spec.ReadOnly
	case slices.Contains(adminAdditive, l.path):
		return spec.Additive
	case slices.Contains(adminDisruptive, l.path):
		return spec.Disruptive
	}
	if op, isThere := xslices.Find(ops.Table(), func(op *ops.Entry) bool { return op.Command != "" && op.Path() == l.path }); isThere {
		return spec.Risk(op.Risk)
	}
	return spec.Destructive
}

// isForTheDead reports a command that is typed for a broker which has crashed.
func (l adminLine) isForTheDead() bool {
	return slices.Contains([]string{"brokers remove", "brokers replace", "cluster decommission", "cluster remove-node"}, l.path)
}

const (
	ownCluster  = "a step asks the run's cluster, as the run's user"
	keepsNoFile = "a step writes no file outside the run's directory"
)

// What a step may not run, with the reason.
var (
	barredCommands = map[string]string{
		"context": ownCluster, "login": ownCluster, "logout": ownCluster, "brokers profile": keepsNoFile,
		"backup schedule": "it never ends: use backup create",
	}
	barredFlags = map[string]string{
		"admin-addr": ownCluster + ": via chooses the broker", "broker-addr": ownCluster, "context": ownCluster,
		"ca-file": ownCluster, "certificate-file": ownCluster, "token-file": ownCluster, "command-config": ownCluster,
		"watch": "it never ends: use until",
	}
	backupName = regexp.MustCompile(`^[\w][\w.-]*$`)
)

// checkAllowed refuses what would reach beyond the run's cluster and directory, or never end.
func (l adminLine) checkAllowed() error {
	family, _, _ := strings.Cut(l.path, " ")
	for _, name := range []string{family, l.path} {
		if why, isBarred := barredCommands[name]; isBarred {
			return &badInput{"a step cannot run " + l.path, why}
		}
	}
	for _, w := range l.rest {
		if w.flag == nil {
			continue
		}
		why := barredFlags[w.flag.Name]
		switch {
		case w.flag.Name == "output" && w.value != "json":
			why = "its output is json"
		case w.flag.Name == "from" && family == "schemas":
			why = ownCluster
		}
		if why != "" {
			return &badInput{"a step cannot give --" + w.flag.Name, why}
		}
	}
	arguments := l.arguments()
	switch {
	case len(arguments) == 0:
	case l.path == "schemas export":
		return &badInput{"a step cannot export to a file", keepsNoFile + ": read the output json"}
	case family == "backup" && !strings.Contains(arguments[0], unknownValue):
		return checkBackupName(arguments[0])
	}
	return nil
}

func checkBackupName(location string) error {
	if backupName.MatchString(location) {
		return nil
	}
	return &badInput{fmt.Sprintf("got the location %s, expected a name such as nightly", location), keepsNoFile}
}
