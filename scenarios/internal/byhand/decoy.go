package byhand

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
)

// The decoy stands for a reader's own cluster. Everything that can choose a cluster points to it: the default ports,
// the context in use, and the variables of clients and brokers. It has the topic that most pages use.
const (
	// decoyPorts are the defaults. decoyFreePorts replace them on the machine's network, where a real cluster may run.
	decoyPorts     = `decoy_kafka=127.0.0.1:6650 decoy_admin=127.0.0.1:50051 decoy_raft=127.0.0.1:7650`
	decoyFreePorts = `decoy_join=$(ister practice) &&
eval "$(eval "$decoy_join" && echo decoy_kafka=$KAFKA1 decoy_admin=$ADMIN1 decoy_raft=$RAFT1)"`

	// The broker starts in a subshell, so that a page's wait does not wait for it.
	decoyStart = ` && decoy_home=$HOME && export XDG_CONFIG_HOME=$HOME/.config &&
(ister broker --data-dir "$HOME/decoy" --broker-addr $decoy_kafka --admin-addr $decoy_admin --raft-addr $decoy_raft \
  >"$HOME/decoy.log" 2>&1 &) &&
ister health --ready --wait 50s --admin-addr $decoy_admin &&
ister admin context add decoy --admin-addr $decoy_admin &&
ister admin topics create orders && echo kept | ister produce orders &&
export ISTER_CONTEXT=decoy ISTER_ADMIN_ENDPOINT=$decoy_admin ISTER_SEED_NODES=$decoy_raft ISTER_DATA_DIR=$HOME/decoy`

	// decoyState prints what a page could change. The audit log has every change by the admin API.
	decoyState = `decoy() { env -i PATH="$PATH" HOME="$decoy_home" ister "$@" --admin-addr $decoy_admin; } &&
decoy admin context list && decoy admin audit -o json && decoy admin cluster members && decoy admin topics list &&
decoy admin groups list && decoy consume orders --until-end`
)

// besideDecoy starts the decoy, types the page, and fails the try if the decoy has changed.
func (a *attempt) besideDecoy(ctx context.Context, r *Result, how separation, blocks []Block, typePage func()) {
	ports := decoyFreePorts
	if how == network {
		ports = decoyPorts
	}
	var before string
	_, err := a.ask(ctx, ports+decoyStart)
	if err == nil {
		before, err = a.ask(ctx, decoyState)
	}
	if err != nil {
		r.State, r.Problem = Environment, "start the decoy cluster: "+err.Error()
		return
	}
	if err := a.typeWithoutPractice(ctx, blocks); err != nil {
		r.State, r.Problem = Broken, err.Error()
		return
	}
	typePage()
	if r.State != Pass {
		return
	}
	switch after, err := a.ask(ctx, decoyState); {
	case err != nil:
		r.State, r.Problem = Fail, "the decoy cluster can no longer be read: "+err.Error()
	case after != before:
		r.State, r.Problem = Fail, fmt.Sprintf("the decoy cluster has changed from\n%s\nto\n%s", before, after)
	}
}

// ask runs a command that is not the page's in the page's shell, and returns its standard output. On standard
// error, the shell also reports the page's jobs.
func (a *attempt) ask(ctx context.Context, command string) (string, error) {
	file := filepath.Join(a.dir, "out", "asked")
	answer := filepath.Join(a.dir, "out", "answer")
	status, err := a.shell.do(ctx, "{ "+command+"; } >'"+answer+"'", file)
	if err != nil {
		return "", err
	}
	if status != 0 {
		return "", fmt.Errorf("exit status %d: %s\n%s", status, tail(answer, tailLines), tail(file, tailLines))
	}
	printed, err := os.ReadFile(answer)
	return string(printed), err
}
