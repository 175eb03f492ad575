package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

func TestOnlyALackOfCapacityIsAFinding(t *testing.T) {
	for reason, isOfCapacity := range map[string]bool{
		"LOAD": true, "LOAD_AHEAD": true, "DISKS": true, "REPLICATION_FACTOR": false, "QUORUM": false,
		"PARTITION_HOT": false, "HOLD": false, "FAULT": false, "LOAD_UNKNOWN": false,
	} {
		for _, size := range []struct {
			wanted, present int32
			lacks           bool
		}{{5, 3, true}, {3, 3, false}, {2, 3, false}, {2, 1, false}} {
			f := well()
			f.Wanted = &adminv1.BrokersWanted{Brokers: size.wanted, Present: size.present, Reason: reason}
			r := Judge(f)
			load := r.Checks[len(r.Checks)-1]
			if r.Status != Healthy || *r.BrokersWanted != int(size.wanted) || !strings.Contains(load.Says, "are wanted") {
				t.Errorf("%v: %s, with the check %+v", f.Wanted, r.Status, load)
			}
			if isFound := len(r.Findings) > 0; isFound != (isOfCapacity && size.lacks) {
				t.Errorf("%v: got %+v", f.Wanted, r.Findings)
			}
		}
	}
}

func TestAnAbsentNumberOfBrokersIsNullAndNoFinding(t *testing.T) {
	if r := Judge(well()); r.BrokersWanted != nil || len(r.Findings) > 0 {
		t.Errorf("%+v", r)
	}
}

func TestTheAdviceToAddBrokersIsGivenOnce(t *testing.T) {
	f := well()
	f.Load = []*adminv1.Finding{{
		Code: "BROKERS_BUSY", Severity: adminv1.Finding_INFO, Object: "brokers", Remedy: "add a broker or several",
		Steps: []*adminv1.Step{{Says: "add a broker or several", Action: string(advice.AddBroker)}},
	}}
	f.Wanted = &adminv1.BrokersWanted{
		Brokers: 6, Present: 3, Reason: "LOAD", Detail: "they are busy", AddRacks: []string{"b", "a", "b"},
	}
	found := Judge(f).Findings
	if len(found) != 2 {
		t.Fatalf("%+v", found)
	}
	wanted, busy := found[0], found[1]
	isWhole := wanted.Message == "6 brokers are wanted, and 3 are present: they are busy" &&
		wanted.Remedy == "add 3 brokers (1 in rack a, 2 in rack b)"
	addsInB := slices.ContainsFunc(wanted.Steps, func(s Step) bool {
		return s.Action == advice.AddBroker && s.Rack == "b"
	})
	if wanted.Code != "BROKERS_WANTED" || wanted.Severity != Info || !isWhole || !addsInB {
		t.Errorf("%+v", wanted)
	}
	if busy.Cause != wanted.Object || busy.Steps != nil || strings.Contains(busy.Remedy, "add") {
		t.Errorf("%+v", busy)
	}
}
