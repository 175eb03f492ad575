package ops

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
)

func TestLoadRowsTellUnknownFromZeroAndFromAbsent(t *testing.T) {
	known := func(id int32, n int64) *adminv1.Load {
		return &adminv1.Load{
			BrokerId: id, InBytesPerSecond: wrapperspb.Int64(n), OutBytesPerSecond: wrapperspb.Int64(0),
			DiskUsedBytes: wrapperspb.Int64(n), DiskTotalBytes: wrapperspb.Int64(200),
		}
	}
	older := &adminv1.Load{BrokerId: 3, Leaders: 2, Replicas: 5}
	got := LoadRows([]*adminv1.Load{known(2, 100), older}, []*adminv1.Load{known(1, 0), known(2, 50), older})
	want := []LoadRow{
		{1, "inactive -> 0", "inactive -> 0", "inactive -> 0 B/s", "inactive -> 0 B/s", "inactive -> 0%"},
		{2, "0", "0", "100 B/s -> 50 B/s", "0 B/s", "50% -> 25%"},
		{3, "2", "5", "unknown", "unknown", "unknown"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
