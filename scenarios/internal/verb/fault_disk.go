package verb

import (
	"context"
	"errors"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type fillInputs struct {
	Broker     string `json:"broker" required:"true" doc:"name or role of one broker or several"`
	To         string `json:"to" default:"full" enum:"full|reserve" doc:"reserve: just below the broker's disk-reserve-bytes, so that it refuses records and can still write its own files"`
	LeaveBytes int64  `json:"leave_bytes" default:"0" min:"0" doc:"bytes left free on the file system of its data, in place of to"`
}

// belowReserveBytes keeps a disk below the reserve although the broker gives some room back, as from its journal.
const belowReserveBytes = 16 << 20

func init() {
	define(meta{
		name: "disk.fill", undo: "disk.free", core: true, note: "{broker}",
		needs: []setups.Ability{setups.AbilityFillDisk}, risk: spec.Disruptive,
		doc:     "Fill the file system of a broker's data. It counts as a disturbance until disk.free.",
		command: "<fill the file system of {broker}>",
	}, fillDisk, nil)
	define(meta{
		name: "disk.free", main: "broker", note: undoNote, risk: spec.Additive,
		doc:     "Free the space that disk.fill took.",
		command: "<take it back>",
	}, undo(faultDisk), nil)
}

func fillDisk(ctx context.Context, env *FaultEnv, in fillInputs) (faultOutputs, error) {
	able, err := ableTo(env.ClusterEnv, setups.FaultFillDisk)
	if err != nil {
		return faultOutputs{}, err
	}
	toReserve := in.To == "reserve"
	if toReserve && in.LeaveBytes > 0 {
		return faultOutputs{}, errors.New("got to: reserve and leave_bytes, expected one of them")
	}
	return onEachBroker(env.ClusterEnv, faultDisk, in.Broker, func(f fault) error {
		f.leaveBytes = in.LeaveBytes
		if toReserve {
			reserve, err := diskReserve(ctx, env.ClusterEnv, f.broker)
			if err != nil {
				return fmt.Errorf("ask %s for its reserve: %w", f.broker, err)
			}
			f.leaveBytes = reserve - min(belowReserveBytes, reserve/2)
		}
		return env.inflict(ctx, f, fmt.Sprintf("%d bytes left", f.leaveBytes), func() error {
			return able.FillDisk(ctx, f.broker, leastRoom(env.faults.of(f.broker, faultDisk)))
		})
	})
}

// leastRoom is what the strictest of some faults leaves free.
func leastRoom(fills []fault) int64 {
	least := fills[0].leaveBytes
	for _, f := range fills {
		least = min(least, f.leaveBytes)
	}
	return least
}

func endOnDisk(ctx context.Context, env *ClusterEnv, f fault) error {
	able := env.Cluster.(setups.Faults)
	if others := env.faults.besides(f, f.broker, faultDisk); len(others) > 0 {
		return able.FillDisk(ctx, f.broker, leastRoom(others))
	}
	return able.FreeDisk(ctx, f.broker)
}

// diskReserve is the room below which a broker refuses records. For one that cannot answer, it is that of the others.
func diskReserve(ctx context.Context, env *ClusterEnv, name string) (int64, error) {
	if !env.runs(name) || env.faults.has(name, faultPause) {
		name = ""
	}
	endpoints, err := env.adminEndpoints(name)
	if err != nil {
		return 0, err
	}
	admin, err := env.newAdmin(endpoints)
	if err != nil {
		return 0, err
	}
	defer admin.Close()
	answer, err := admin.Cluster.GetSettings(ctx, &adminv1.GetSettingsRequest{})
	if err != nil {
		return 0, err
	}
	for _, setting := range answer.GetSettings() {
		if setting.GetName() == "disk-reserve-bytes" {
			return userinput.Size(setting.GetValue())
		}
	}
	return 0, errors.New("it does not tell: give leave_bytes")
}
