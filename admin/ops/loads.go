package ops

import (
	"fmt"
	"slices"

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
