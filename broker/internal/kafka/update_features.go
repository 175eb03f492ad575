package kafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

func init() {
	register(api{
		key: kmsg.UpdateFeatures, name: "UpdateFeatures", min: 0, max: 2, flexible: 0, bytesMax: 64 << 10,
		rights: rights{whole: all(mayCluster(access.Alter, access.ClusterResource))},
		start:  small(updateFeatures),
	})
}

// updateFeatures confirms the levels that are in force, which is what a runbook asks for when it switches a feature
// on. No level can be changed, and one refusal stands for the whole request, as in Kafka.
func updateFeatures(
	_ context.Context, l *listener, req *kmsg.UpdateFeaturesRequest, resp *kmsg.UpdateFeaturesResponse,
) {
	im := l.backend.View().Image
	for _, update := range req.FeatureUpdates {
		if level := featureLevel(im, update.Feature); level != update.MaxVersionLevel {
			resp.ErrorCode, resp.Results = kerr.InvalidUpdateVersion.Code, nil
			resp.ErrorMessage = errorMessage(fmt.Sprintf(
				"feature %s is at level %d and cannot go to %d: features follow the format level of the cluster; "+
					"see `ister admin cluster upgrade`", update.Feature, level, update.MaxVersionLevel))
			return
		}
		resp.Results = append(resp.Results, kmsg.UpdateFeaturesResponseResult{Feature: update.Feature})
	}
}

// featureLevel is the level that ApiVersions tells for a feature; 0 when it is off.
func featureLevel(im *metadata.Image, name string) int16 {
	var told kmsg.ApiVersionsResponse
	addFeatures(&told, im)
	for _, f := range told.FinalizedFeatures {
		if f.Name == name {
			return f.MaxVersionLevel
		}
	}
	return 0
}
