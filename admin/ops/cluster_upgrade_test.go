package ops

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
)

// oldController knows level 5 alone. Its members read up to the given levels.
type oldController struct {
	adminv1connect.ClusterServiceClient
	highest []int32
}

func (oldController) FinalizeUpgrade(
	context.Context, *adminv1.FinalizeUpgradeRequest,
) (*adminv1.FinalizeUpgradeResponse, error) {
	return &adminv1.FinalizeUpgradeResponse{Before: 5, Level: 5, Already: true}, nil
}

func (c oldController) GetUpgrade(context.Context, *adminv1.GetUpgradeRequest) (*adminv1.GetUpgradeResponse, error) {
	out := &adminv1.GetUpgradeResponse{Level: 5, NewestLevel: 5, CommonLevel: 5}
	for i, highest := range c.highest {
		member := &adminv1.MemberLevels{NodeId: int32(i + 1), Version: "v", Lowest: 1, Highest: highest}
		out.Members = append(out.Members, member)
	}
	return out, nil
}

func TestFinalizeIsRefusedWhileTheControllerIsOlderThanAnotherBroker(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		highest []int32
		level   int32
		refusal string
	}{
		"no upgrade is under way":    {[]int32{5, 5, 5}, 0, ""},
		"the present level is asked": {[]int32{6, 5, 6}, 5, ""},
		"two brokers are upgraded":   {[]int32{6, 5, 6}, 0, "by every member: node 2 (version v) reads 1 to 5;"},
	} {
		cluster := Cluster{Client: &client.Client{Cluster: oldController{highest: c.highest}}}
		answer, err := Finalize.Do(t.Context(), cluster, FinalizeInput{Level: c.level})
		isRefused := client.IsReason(err, "FORMAT_LEVEL_NOT_READ_BY_ALL") && strings.Contains(fmt.Sprint(err), c.refusal)
		if c.refusal == "" && !answer.GetAlready() || c.refusal != "" && !isRefused {
			t.Errorf("%s: got %v, %v", name, answer, err)
		}
	}
}
