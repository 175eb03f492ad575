package kafka

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	answerVersions = small(apiVersions)
	register(api{
		key: kmsg.ApiVersions, name: "ApiVersions", min: 0, max: 5, flexible: 3, bytesMax: 4 << 10,
		rights: rights{note: "clients ask before they log in"},
		start:  startApiVersions,
	})
}

// softwareName is what KIP-511 allows as a client's name and version.
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

// exactClients are the names (KIP-511) of clients whose batches always count their
// records right and state their largest timestamp.
var exactClients = []string{"apache-kafka-java", "librdkafka", "confluent-kafka-", "kgo"}

// startApiVersions also notes which client this is.
func startApiVersions(c *connection, ctx context.Context, k *call, body []byte) error {
	if k.header.version >= 3 {
		b := cursor{b: body}
		name := b.string(true)
		c.exact = !b.bad && slices.ContainsFunc(exactClients, func(known string) bool { return strings.HasPrefix(name, known) })
	}
	return answerVersions(c, ctx, k, body)
}

var answerVersions starter // set in init: apiVersions lists the table that it is part of

func apiVersions(_ context.Context, l *listener, req *kmsg.ApiVersionsRequest, resp *kmsg.ApiVersionsResponse) {
	if req.Version >= 3 && (!softwareName.MatchString(req.ClientSoftwareName) || !softwareName.MatchString(req.ClientSoftwareVersion)) {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return
	}
	if err := checkIntendedNode(l.backend.View(), req); err != nil {
		resp.ErrorCode = err.Code
		return
	}
	resp.ApiKeys = xslices.Map(apis, apiKey)
	addFeatures(resp, l.backend.View().Image)
}

// checkIntendedNode has a client start anew that came to another cluster or node than it meant to (KIP-1242).
func checkIntendedNode(v dataapi.View, req *kmsg.ApiVersionsRequest) *kerr.Error {
	switch hasCluster, hasNode := req.ClusterID != nil, req.NodeID != -1; {
	case req.Version < 5 || !hasCluster && !hasNode:
		return nil
	case hasCluster != hasNode:
		return kerr.InvalidRequest
	case v.Image.Cluster != "" && (*req.ClusterID != string(v.Image.Cluster) || req.NodeID != int32(v.Self)):
		return kerr.RebootstrapRequired
	}
	return nil
}

// features are Kafka's names for what clients do only once the whole cluster can (KIP-584), with the level that is in force.
var features = []struct {
	name  string
	level int16
}{
	{"eligible.leader.replicas.version", 1}, // replicas that left the ISR may lead (KIP-966)
	{"group.version", 1},                    // the consumer protocol (KIP-848)
	{"metadata.version", 33},                // tools take it for the release of Kafka: 4.4
	{"share.version", 2},                    // share groups with dead letters
	{"streams.version", 1},                  // the streams protocol (KIP-1071)
	{"transaction.version", 2},              // a new producer epoch after each transaction (KIP-890)
}

func addFeatures(resp *kmsg.ApiVersionsResponse, im *metadata.Image) {
	if !im.IsServed() {
		return
	}
	resp.FinalizedFeaturesEpoch = int64(im.Revision)
	for _, f := range features {
		supported := kmsg.NewApiVersionsResponseSupportedFeature()
		supported.Name, supported.MinVersion, supported.MaxVersion = f.name, 1, f.level // 0 is an error to clients before version 4
		resp.SupportedFeatures = append(resp.SupportedFeatures, supported)
		finalized := kmsg.NewApiVersionsResponseFinalizedFeature()
		finalized.Name, finalized.MinVersionLevel, finalized.MaxVersionLevel = f.name, f.level, f.level
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, finalized)
	}
}

func apiKey(v api) kmsg.ApiVersionsResponseApiKey {
	k := kmsg.NewApiVersionsResponseApiKey()
	k.ApiKey, k.MinVersion, k.MaxVersion = v.key.Int16(), v.min, v.max
	return k
}

// refuseApiVersions answers a version of ApiVersions that is not known. The
// answer is in version 0 whatever was asked, and names the range of ApiVersions
// itself, so that the client can ask again (KIP-511).
func (c *connection) refuseApiVersions(ctx context.Context, buf *buffer, h header) error {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.SetVersion(0)
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	resp.ApiKeys = append(resp.ApiKeys, apiKey(*apiOf(kmsg.ApiVersions.Int16())))
	k := c.newCall(buf, h)
	k.response = resp
	return c.pushAnswered(ctx, k)
}
