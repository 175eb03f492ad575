package verb

import (
	"context"
	"errors"
	"fmt"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type healthOutputs struct {
	Status          string   `json:"status" doc:"healthy, degraded, unhealthy or unknown"`
	Errors          int64    `json:"errors" doc:"findings that need a person"`
	Warnings        int64    `json:"warnings" doc:"findings that are warnings, such as too little redundancy"`
	Unknowns        int64    `json:"unknowns" doc:"facts that could not be read"`
	Codes           []string `json:"codes" doc:"codes of the findings, most severe first"`
	Named           []string `json:"named" doc:"code and object of each, such as BROKER_FENCED node 3"`
	First           string   `json:"first" doc:"the most severe finding in words, or none"`
	Remedy          string   `json:"remedy" doc:"what to do about it, or none"`
	Checks          int64    `json:"checks" doc:"checks made"`
	Passed          int64    `json:"passed" doc:"checks that found no problem"`
	Failed          []string `json:"failed" doc:"checks that found a problem, with their messages"`
	Controller      int64    `json:"controller" doc:"node id of the controller, 0 when none is known or not all agree"`
	Brokers         *int64   `json:"brokers" doc:"brokers that the cluster lists; like every figure here, it has no value if it is unknown"`
	BrokersAlive    *int64   `json:"brokers_alive" doc:"those that are alive"`
	Voters          *int64   `json:"voters" doc:"voters"`
	VotersAlive     *int64   `json:"voters_alive" doc:"those that are alive"`
	Offline         *int64   `json:"offline" doc:"partitions without a leader"`
	UnderReplicated *int64   `json:"under_replicated" doc:"partitions with a replica that is not in sync"`
	LeadersCV       *float64 `json:"leaders_cv" doc:"coefficient of variation of leaders per active broker"`
	DiskFree        *float64 `json:"disk_free_percent" doc:"free part of the fullest broker's disk"`
	RoomLeft        *float64 `json:"room_left_percent" doc:"unused part of the fullest broker's room"`
	ClockApartMS    *int64   `json:"clocks_apart_ms" doc:"difference of the brokers' clocks, to about a second"`
	Versions        []string `json:"versions" doc:"the different versions"`
	VersionCount    int64    `json:"version_count" doc:"how many"`
}

func init() {
	define(meta{
		name: "cluster.health", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.ReadOnly,
		doc: "Report the cluster's health, as `ister admin cluster health` does. Each finding has a code, an " +
			"object and a remedy. What could not be read is unknown.",
		command: "ister admin cluster health", note: "{status}, {first}",
		core: true,
	}, clusterHealth, nil)
}

func clusterHealth(ctx context.Context, env *ClusterEnv, _ none) (healthOutputs, error) {
	out := healthOutputs{Status: string(health.NotKnown), First: "none", Remedy: "none", Codes: []string{}, Named: []string{}, Failed: []string{}, Versions: []string{}}
	endpoints := env.adminAddresses()
	if len(endpoints) == 0 {
		return out, errors.New("no broker runs")
	}
	facts, err := health.Gather(ctx, client.Options{Endpoints: endpoints, TLS: env.TLS, Actor: "scenario:" + env.RunID})
	if err != nil {
		return out, fmt.Errorf("read the cluster's health: %w", err)
	}
	out.fill(health.Judge(facts))
	return out, nil
}

func (out *healthOutputs) fill(r health.Report) {
	out.RoomLeft = r.RoomLeft
	out.Status, out.Controller, out.LeadersCV, out.DiskFree, out.ClockApartMS = string(r.Status), int64(r.Controller), r.LeadersCV, r.DiskFree, r.ClockApartMS
	out.Versions, out.VersionCount = append(out.Versions, r.Versions...), int64(len(r.Versions))
	for to, from := range map[**int64]*int{
		&out.Brokers: r.Brokers, &out.BrokersAlive: r.BrokersAlive, &out.Voters: r.Voters, &out.VotersAlive: r.VotersAlive, &out.Offline: r.Offline, &out.UnderReplicated: r.UnderReplicated,
	} {
		if from != nil {
			*to = new(int64(*from))
		}
	}
	for _, c := range r.Checks {
		out.Checks++
		if c.Status == health.OK || c.Status == health.Info {
			out.Passed++
		} else {
			out.Failed = append(out.Failed, c.Name+": "+c.Says)
		}
	}
	for _, f := range r.Findings {
		out.Codes = append(out.Codes, f.Code)
		for _, object := range f.All() {
			out.Named = append(out.Named, f.Code+" "+object)
		}
		switch f.Severity {
		case health.Error:
			out.Errors++
		case health.Warning:
			out.Warnings++
		case health.Unknown:
			out.Unknowns++
		default:
			continue
		}
		if out.First == "none" {
			out.First, out.Remedy = f.Code+" "+f.Object+": "+f.Message, f.Remedy
		}
	}
}
