package ops

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// LoadRow is a broker's load in words. A figure that changes reads "4 -> 3".
type LoadRow struct {
	Broker   int32  `json:"broker_id"`
	Leaders  string `json:"leaders"`
	Replicas string `json:"replicas"`
	In       string `json:"in"`
	Out      string `json:"out"`
	Disk     string `json:"disk_use"`
}

// LoadRows compares the brokers before and after a change, by id.
func LoadRows(before, after []*adminv1.Load) []LoadRow {
	ids := xslices.Map(slices.Concat(before, after), (*adminv1.Load).GetBrokerId)
	slices.Sort(ids)
	return xslices.Map(slices.Compact(ids), func(id int32) LoadRow {
		was, will := rowAmong(before, id), rowAmong(after, id)
		return LoadRow{
			Broker:   id,
			Leaders:  change(was.Leaders, will.Leaders),
			Replicas: change(was.Replicas, will.Replicas),
			In:       change(was.In, will.In),
			Out:      change(was.Out, will.Out),
			Disk:     change(was.Disk, will.Disk),
		}
	})
}

func loadsOfPlan(p *adminv1.Plan) []LoadRow {
	return LoadRows(p.GetBefore().GetBrokers(), p.GetAfter().GetBrokers())
}

func loadsOfForecast(f *adminv1.Forecast) []LoadRow { return LoadRows(f.GetBefore(), f.GetAfter()) }

// LoadRowOf is the row of a broker as it is.
func LoadRowOf(l *adminv1.Load) LoadRow {
	disk := "unknown"
	if total := l.GetDiskTotalBytes().GetValue(); total > 0 {
		disk = fmt.Sprintf("%.0f%%", 100*float64(l.GetDiskUsedBytes().GetValue())/float64(total))
	}
	return LoadRow{
		Broker:   l.GetBrokerId(),
		Leaders:  fmt.Sprint(l.GetLeaders()),
		Replicas: fmt.Sprint(l.GetReplicas()),
		In:       perSecond(l.GetInBytesPerSecond()),
		Out:      perSecond(l.GetOutBytesPerSecond()),
		Disk:     disk,
	}
}

// ClientLoad is a broker's client load and the resource that has it, such as "62% (link in)", or "unknown".
func ClientLoad(l *adminv1.Load) string {
	if l.GetClientLoadRatio() == nil {
		return "unknown"
	}
	says := fmt.Sprintf("%.0f%%", 100*l.GetClientLoadRatio().GetValue())
	if resource := l.GetClientLoadResource(); resource != "" {
		says += " (" + strings.ReplaceAll(resource, "_", " ") + ")"
	}
	return says
}

// UnknownClientLoads has a clause for each reason why a client load is unknown, with the brokers that have it.
func UnknownClientLoads(brokers []*adminv1.Load) (clauses []string) {
	ids := map[string][]string{}
	for _, l := range brokers {
		if reason := l.GetClientLoadUnknownReason(); reason != "" {
			ids[reason] = append(ids[reason], fmt.Sprint(l.GetBrokerId()))
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(ids)) {
		who := "broker "
		if len(ids[reason]) > 1 {
			who = "brokers "
		}
		who += strings.Join(ids[reason], ", ")
		clauses = append(clauses, fmt.Sprintf("the client load of %s is unknown (%s)", who, reason))
	}
	return clauses
}

// ClientLoadSummary has a clause for the highest client load that is known, and those of UnknownClientLoads.
func ClientLoadSummary(brokers []*adminv1.Load) (clauses []string) {
	known := xslices.Filter(brokers, func(l *adminv1.Load) bool { return l.GetClientLoadRatio() != nil })
	if len(known) > 0 {
		top := slices.MaxFunc(known, func(a, b *adminv1.Load) int {
			return cmp.Compare(a.GetClientLoadRatio().GetValue(), b.GetClientLoadRatio().GetValue())
		})
		clauses = []string{fmt.Sprintf("the highest client load is %s on broker %d", ClientLoad(top), top.GetBrokerId())}
	}
	return append(clauses, UnknownClientLoads(brokers)...)
}

func rowAmong(loads []*adminv1.Load, id int32) LoadRow {
	if l, isActive := xslices.Find(loads, func(l *adminv1.Load) bool { return l.GetBrokerId() == id }); isActive {
		return LoadRowOf(l)
	}
	const absent = "inactive" // It may still hold replicas, but a balance does not measure them.
	return LoadRow{id, absent, absent, absent, absent, absent}
}

func change(before, after string) string {
	if before == after {
		return before
	}
	return before + " -> " + after
}

func perSecond(bytes *wrapperspb.Int64Value) string {
	if bytes == nil {
		return "unknown"
	}
	return userinput.FormatSize(bytes.GetValue()) + "/s"
}
