package kafka

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	register(api{
		key: kmsg.Metadata, name: "Metadata", min: 0, max: 13, flexible: 9, bytesMax: 2 << 20,
		rights: rights{
			each: all(may(access.Describe, access.Topic)), check: mayCreateAsked,
			note: "and create topic or cluster for those that are created by it",
		},
		start: startMetadata,
	})
}

// startMetadata answers requests for all topics, which most clients repeat every few
// minutes, from one encoded answer for each image and version. The answer may take
// megabytes: made for each request, it would be the cheapest way to keep a node busy.
func startMetadata(c *connection, ctx context.Context, k *call, body []byte) error {
	if asksForAll(k.header.version, body) && c.guard.seesAll(k.view.Image) && !k.isRestore() {
		answer, err := c.wholeAnswer(ctx, k.header.version)
		if err != nil {
			c.finish(k)
			return err
		}
		k.response = answer
		return c.pushAnswered(ctx, k)
	}
	return describeNamed(c, ctx, k, body)
}

var describeNamed = byClient(func(isRestore bool) starter {
	return sized(metadataBytes, func(ctx context.Context, l *listener, req *kmsg.MetadataRequest,
		resp *kmsg.MetadataResponse) {
		describeMetadata(ctx, l, req, resp, isRestore)
	})
})

// asksForAll looks at the list of topics, which comes first in every version: null asks
// for all, in version 0 an empty one does. A request for authorized operations does not count, since
// its answer depends on who asks.
func asksForAll(version int16, body []byte) bool {
	c := cursor{b: body}
	var isAll bool
	if version >= metadataFlexible {
		isAll = c.uvarint() == 0
	} else {
		n := c.int32()
		isAll = n == -1 || version == 0 && n == 0
	}
	// After the flag that allows creating topics come those that ask for operations, and tags.
	return isAll && !c.bad && !slices.ContainsFunc(c.b[min(1, len(c.b)):], func(b byte) bool { return b != 0 })
}

const (
	metadataFlexible    = 9
	metadataByID        = 12
	metadataVersionsMax = 16
)

// wholeMetadata is the encoded answer that lists all topics.
type wholeMetadata struct {
	kmsg.MetadataResponse // its version
	image                 *metadata.Image
	controller            int32
	stale                 bool
	gone                  []model.NodeID
	body                  []byte
}

// wholeAnswer gives the answer for the newest image, and makes it when it is the first to
// ask.
func (c *connection) wholeAnswer(ctx context.Context, version int16) (*wholeMetadata, error) {
	v := c.backend.View()
	place := &c.listener.whole[version]
	fresh := func() *wholeMetadata {
		if a := place.Load(); a != nil && a.image == v.Image && a.controller == controllerID(v) && a.stale == v.Stale &&
			slices.Equal(a.gone, v.Gone) {
			return a
		}
		return nil
	}
	if a := fresh(); a != nil {
		return a, nil
	}
	var answer *wholeMetadata
	err := c.alone(ctx, largeBytes, func() {
		if answer = fresh(); answer != nil {
			return // made while this one waited for its turn
		}
		req := kmsg.NewPtrMetadataRequest()
		req.SetVersion(version)
		answer = &wholeMetadata{image: v.Image, controller: controllerID(v), stale: v.Stale, gone: v.Gone}
		answer.Default()
		answer.SetVersion(version)
		describeMetadata(ctx, c.listener, req, &answer.MetadataResponse, false)
		answer.body = answer.MetadataResponse.AppendTo(nil)
		answer.MetadataResponse = kmsg.MetadataResponse{Version: version}
		place.Store(answer)
	})
	return answer, err
}

// What a topic and a partition take in an answer until it is written, in bytes.
const (
	topicAnswerBytes     = 300
	partitionAnswerBytes = 300
)

// metadataBytes is about how large an answer becomes.
func metadataBytes(l *listener, req *kmsg.MetadataRequest) int {
	im := l.backend.View().Image
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
		return imageBytes(im)
	}
	bytes := 0
	for _, t := range req.Topics {
		if t.Topic == nil {
			bytes += topicBytes(im.Topics.Get(t.TopicID))
		} else {
			bytes += topicBytes(im.TopicByKafkaName(*t.Topic))
		}
	}
	// A request may repeat topics; the answer does not.
	return min(bytes, imageBytes(im)+len(req.Topics)*topicAnswerBytes)
}

func topicBytes(t *metadata.Topic) int {
	if t == nil {
		return topicAnswerBytes
	}
	return topicAnswerBytes + len(t.Partitions)*partitionAnswerBytes
}

// imageBytes is what all topics of an image take in an answer.
func imageBytes(im *metadata.Image) int {
	return im.Topics.Len()*topicAnswerBytes + im.PartitionCount()*partitionAnswerBytes
}

// describeMetadata answers Metadata. It may create the topics that are asked for.
func describeMetadata(ctx context.Context, l *listener, req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse,
	isRestore bool) {
	if slices.ContainsFunc(req.Topics, hasTopicID) { // As in Kafka, one id makes it a request by ids.
		req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.MetadataRequestTopic) bool { return !hasTopicID(t) })
		if req.Version < metadataByID {
			refuseTopicIDs(req, resp)
			return
		}
		for i := range req.Topics {
			req.Topics[i].Topic = nil
		}
	}
	v := l.backend.View()
	missing := l.createAsked(ctx, v, req)
	if missing != nil {
		v = l.backend.View()
	}
	if !isRestore {
		defer func() { hideLeaders(v.Image, resp.Topics) }()
	}
	if v.Image.Cluster != "" {
		cluster := string(v.Image.Cluster)
		resp.ClusterID = &cluster
	}
	resp.ControllerID = controllerID(v)
	for _, n := range advertisedNodes(v) {
		host, port, _ := hostPort(v, n)
		b := kmsg.NewMetadataResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack = int32(n.ID), host, port, rackOf(n)
		resp.Brokers = append(resp.Brokers, b)
	}
	// Version 0 has no null: an empty list asks for all.
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
		for _, t := range v.Image.SortedTopics() {
			resp.Topics = append(resp.Topics, describeTopic(v, t))
		}
		return
	}
	seen := make(map[kmsgTopic]bool, len(req.Topics))
	for _, t := range req.Topics {
		asked := kmsgTopic{id: t.TopicID}
		asked.name = orEmpty(t.Topic)
		if !seen[asked] {
			seen[asked] = true
			t := describeAskedTopic(v, asked)
			if code := missing[asked.name]; code != 0 && t.ErrorCode != 0 {
				t.ErrorCode = code
			}
			resp.Topics = append(resp.Topics, t)
		}
	}
}

func hasTopicID(t kmsg.MetadataRequestTopic) bool { return !model.TopicID(t.TopicID).IsZero() }

// refuseTopicIDs answers a version that has a field for ids, but no way to tell of an id that is unknown.
func refuseTopicIDs(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	for _, t := range req.Topics {
		out := kmsg.NewMetadataResponseTopic()
		out.Topic, out.TopicID, out.ErrorCode = cmp.Or(t.Topic, new("")), t.TopicID, kerr.InvalidRequest.Code
		resp.Topics = append(resp.Topics, out)
	}
}

// kmsgTopic is a topic as asked for: by name, or by id where there is no name.
type kmsgTopic struct {
	name string
	id   model.TopicID
}

func describeAskedTopic(v dataapi.View, asked kmsgTopic) kmsg.MetadataResponseTopic {
	im := v.Image
	missing := kmsg.NewMetadataResponseTopic()
	if asked.name == "" && !asked.id.IsZero() {
		if t := im.Topics.Get(asked.id); t != nil {
			return describeTopic(v, t)
		}
		missing.TopicID, missing.ErrorCode = asked.id, kerr.UnknownTopicID.Code
		return missing
	}
	if t := im.TopicByKafkaName(asked.name); t != nil {
		return describeTopic(v, t)
	}
	missing.Topic, missing.ErrorCode = &asked.name, errNoTopic(asked.name).Code
	if missing.ErrorCode == kerr.UnknownTopicOrPartition.Code && v.HasNoController() {
		missing.ErrorCode = kerr.LeaderNotAvailable.Code // Producers give up on a topic that stays unknown.
	}
	return missing
}

// errNoTopic is the error for a name that no topic has.
func errNoTopic(name string) *kerr.Error {
	if (model.TopicName{Namespace: model.DefaultNamespace, Topic: name}).Check() != nil {
		return kerr.InvalidTopicException
	}
	return kerr.UnknownTopicOrPartition
}

func describeTopic(v dataapi.View, t *metadata.Topic) kmsg.MetadataResponseTopic {
	name := t.Name.Kafka()
	out := kmsg.NewMetadataResponseTopic()
	out.Topic, out.TopicID, out.IsInternal = &name, t.ID, t.Name.IsInternal()
	out.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
	for i, p := range t.Partitions {
		out.Partitions[i] = describePartition(v, p)
	}
	return out
}

// describePartition names a leader only where clients can reach it: a leader of
// -1 with LEADER_NOT_AVAILABLE makes them ask again.
func describePartition(v dataapi.View, p *metadata.Partition) kmsg.MetadataResponseTopicPartition {
	im := v.Image
	out := kmsg.NewMetadataResponseTopicPartition()
	out.Partition, out.Leader, out.LeaderEpoch = p.ID.Index, int32(p.Leader), int32(p.LeaderEpoch)
	if !isListed(v, im.Nodes[p.Leader]) {
		out.Leader, out.ErrorCode = -1, kerr.LeaderNotAvailable.Code
	}
	out.Replicas, out.ISR = nodeIDs(p.Replicas), nodeIDs(p.ISR)
	out.OfflineReplicas = []int32{}
	for _, id := range p.Replicas {
		if !im.Unfenced(id) {
			out.OfflineReplicas = append(out.OfflineReplicas, int32(id))
		}
	}
	return out
}

func nodeIDs(ids []model.NodeID) []int32 {
	return xslices.Map(ids, func(id model.NodeID) int32 { return int32(id) })
}

// nodesOf reads the ids of nodes in a request.
func nodesOf(ids []int32) []model.NodeID {
	return convertEach(ids, func(id int32) model.NodeID { return model.NodeID(id) })
}

// isListed reports whether clients may be sent to a node: registered, alive,
// not shedding its clients, and with an address.
func isListed(v dataapi.View, n *metadata.Node) bool {
	if n == nil || n.Fenced || membership.ShedsClients(v.Image, n.ID) {
		return false
	}
	_, _, ok := hostPort(v, n)
	return ok
}

// advertisedNodes are those that clients are told of, by id. A stale view also lists the others that it knows as
// fenced and not as gone. They may be the cluster by now, and most clients ask only the brokers of their latest answer.
func advertisedNodes(v dataapi.View) []*metadata.Node {
	var out []*metadata.Node
	for _, n := range v.Image.SortedNodes() {
		if !v.Stale && membership.ShedsClients(v.Image, n.ID) {
			continue
		}
		if _, _, ok := hostPort(v, n); ok && (!n.Fenced || v.Stale && n.ID != v.Self && !slices.Contains(v.Gone, n.ID)) {
			out = append(out, n)
		}
	}
	return out
}

// controllerID is where clients send topic changes: the controller, or, while it
// is not known or not listed, this node, which forwards to it. A node that sheds
// its clients names any other. -1 when none of these is listed.
func controllerID(v dataapi.View) int32 {
	for _, id := range []model.NodeID{v.Controller, v.Self} {
		if isListed(v, v.Image.Nodes[id]) {
			return int32(id)
		}
	}
	if membership.ShedsClients(v.Image, v.Self) {
		if n, ok := xslices.Find(v.Image.SortedNodes(), func(n *metadata.Node) bool { return isListed(v, n) }); ok {
			return int32(n.ID)
		}
	}
	return -1
}

func rackOf(n *metadata.Node) *string {
	if n.Rack == "" {
		return nil
	}
	return &n.Rack
}
