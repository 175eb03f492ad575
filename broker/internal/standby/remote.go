package standby

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// requestTimeout bounds the wait for one answer of the source, connecting included.
	requestTimeout = 10 * time.Second
	dialTimeout    = 3 * time.Second
	// routineTimeout is how long one broker may take to confirm the layout before several are asked.
	routineTimeout = time.Second
	// askedMax bounds the brokers that are asked at once beside the seeds, and stragglerWait is how long the others may
	// take once one of them has found the topic.
	askedMax      = 5
	stragglerWait = 200 * time.Millisecond
	// relistPause is between the two listings of groups before a promotion.
	relistPause = 300 * time.Millisecond
	// anyGroup is a name by which the source is asked whether the login may describe groups at all.
	anyGroup = "ister-standby"
)

// remote is a source in another cluster, which may be any that speaks Kafka's protocol. Each topic has a client of its own: a broker answers
// the fetches of one connection one after the other, and each may wait for records.
type remote struct {
	client    *kgo.Client
	admin     *kadm.Client
	topic     string
	unchanged func() bool // the file of clusters says what it said

	mu   sync.Mutex
	last layout // guarded by mu: what describe found last
}

func (s *Standbys) connect(from *metadata.Source) (*remote, error) {
	c, err := findCluster(s.cfg.ClustersFile, from.Cluster)
	if err != nil {
		return nil, err
	}
	options, err := c.options(s.cfg.Dial)
	if err != nil {
		return nil, fmt.Errorf("cluster %s: %w", from.Cluster, err)
	}
	client, err := kgo.NewClient(append(options, kgo.ClientID("ister-standby"), kgo.RequestRetries(2), kgo.MetadataMinAge(retryPause))...)
	if err != nil {
		return nil, fmt.Errorf("cluster %s: %w", from.Cluster, err)
	}
	unchanged := func() bool {
		now, err := findCluster(s.cfg.ClustersFile, from.Cluster)
		return err == nil && reflect.DeepEqual(now, c)
	}
	return &remote{client: client, admin: kadm.NewClient(client), topic: from.Topic, unchanged: unchanged}, nil
}

func (r *remote) close() { r.client.Close() }

func (r *remote) isCurrent() bool { return r.unchanged() }

// unanswered words the error of a request, and tells silence from a broker that turns this client away.
func unanswered(err error) error {
	var (
		closed  *kgo.ErrFirstReadEOF // as by a broker that wants TLS or a login
		network *net.OpError
	)
	isRefusal := errors.As(err, &closed) || errors.As(err, new(*tls.CertificateVerificationError)) ||
		errors.As(err, &network) && network.Op == "remote error" // a TLS alert
	isSilence := network != nil || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, io.EOF) ||
		errors.Is(err, io.ErrUnexpectedEOF)
	if isSilence && !isRefusal {
		return lostError{fmt.Errorf("the source does not answer: %w", err)}
	}
	return fmt.Errorf("the source cannot be asked: %w", err)
}

// described is what one broker says of the topic.
type described struct {
	layout
	epochs     int64 // the sum of the leader epochs, which grows with every election
	isAnswered bool
	err        error
}

// rank orders answers by how much they are to be believed.
func (d described) rank(id model.TopicID) []int64 {
	switch {
	case d.err == nil && !areOthers(id, d.id):
		return []int64{4, int64(len(d.leaders)), d.epochs}
	case d.err == nil:
		return []int64{3}
	case !isLost(d.err):
		return []int64{2}
	case d.isAnswered:
		return []int64{1}
	}
	return []int64{0}
}

// describe takes one broker's word for it that nothing has changed. For anything else it asks several, since one may
// be dead, or cut off from its cluster and out of date.
func (r *remote) describe(ctx context.Context, id model.TopicID) (layout, error) {
	r.mu.Lock()
	last := r.last
	r.mu.Unlock()
	if last.leaders != nil {
		ctx, cancel := context.WithTimeout(ctx, routineTimeout)
		found := r.metadata(ctx, r.client)
		cancel()
		if found.err == nil && found.equal(last) {
			return last, nil
		}
	}
	best := r.askSeveral(ctx, id)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = best.layout
	return best.layout, best.err
}

func (r *remote) askSeveral(ctx context.Context, id model.TopicID) described {
	asked := []kmsg.Requestor{r.client} // A request through the client also tells it the addresses of the brokers.
	discovered := r.client.DiscoveredBrokers()
	for _, broker := range append(r.client.SeedBrokers(), discovered[:min(len(discovered), askedMax)]...) {
		asked = append(asked, broker)
	}
	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	answers := make(chan described, len(asked))
	for _, one := range asked {
		work.Go(func() { answers <- r.metadata(ctx, one) })
	}
	best := <-answers
	var enough <-chan time.Time
	for range len(asked) - 1 {
		if enough == nil && best.err == nil {
			enough = time.After(stragglerWait)
		}
		select {
		case one := <-answers:
			if slices.Compare(one.rank(id), best.rank(id)) > 0 {
				best = one
			}
		case <-enough:
			return best
		}
	}
	return best
}

func (r *remote) metadata(ctx context.Context, of kmsg.Requestor) described {
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &r.topic
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{topic}
	response, err := request.RequestWith(ctx, of)
	if err != nil {
		return described{err: unanswered(err)}
	}
	if len(response.Topics) != 1 {
		return described{err: fmt.Errorf("the source described %d topics, asked for one", len(response.Topics))}
	}
	t := response.Topics[0]
	if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
		err = fmt.Errorf("topic %s at the source: %w", r.topic, err)
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			err = deleted(err)
		}
		return described{isAnswered: true, err: err}
	}
	out := described{layout: layout{id: t.TopicID, leaders: make([]model.NodeID, len(t.Partitions))}, isAnswered: true}
	for _, p := range t.Partitions {
		out.epochs += int64(p.LeaderEpoch)
		if p.Partition >= 0 && int(p.Partition) < len(out.leaders) && p.Leader >= 0 {
			out.leaders[p.Partition] = model.NodeID(p.Leader) + 1 // other clusters have a node 0, which is none here
		}
	}
	return out
}

// ask sends a request to the leader of some partitions.
func (r *remote) ask(ctx context.Context, leader model.NodeID, request kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := r.client.Broker(int(leader)-1).Request(ctx, request)
	if err != nil {
		r.mu.Lock()
		r.last = layout{} // Its address may have changed, too.
		r.mu.Unlock()
		return nil, unanswered(err)
	}
	return response, nil
}

var errLeftOut = errors.New("the source left a partition out of its answer")

func (r *remote) fetch(ctx context.Context, id model.TopicID, leader model.NodeID, wanted []want) ([]fetched, error) {
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.TopicID = r.topic, id
	index := make(map[int32]int, len(wanted))
	for i, w := range wanted {
		one := kmsg.NewFetchRequestTopicPartition()
		one.Partition, one.FetchOffset, one.PartitionMaxBytes = w.Partition, int64(w.From), int32(w.MaxBytes)
		topic.Partitions, index[w.Partition] = append(topic.Partitions, one), i
	}
	request := kmsg.NewPtrFetchRequest()
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes = int32(fetchWait.Milliseconds()), 1, answerBytes
	request.IsolationLevel = 1 // committed transactions only
	request.Topics = []kmsg.FetchRequestTopic{topic}
	answer, err := r.ask(ctx, leader, request)
	if err != nil {
		return nil, err
	}
	response := answer.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return nil, fmt.Errorf("the source refused a fetch: %w", err)
	}
	out := slices.Repeat([]fetched{{err: errLeftOut}}, len(wanted))
	if response.ThrottleMillis > 0 && len(response.Topics) == 0 { // Kafka's answer to a client beyond its quota
		return slices.Repeat([]fetched{{err: errThrottled}}, len(wanted)), nil
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if i, isWanted := index[p.Partition]; isWanted {
				out[i] = r.read(ctx, leader, p)
			}
		}
	}
	return out, nil
}

func (r *remote) read(ctx context.Context, leader model.NodeID, p kmsg.FetchResponseTopicPartition) fetched {
	err := kerr.ErrorForCode(p.ErrorCode)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		// The answer need not say where the log begins and ends.
		find := func(timestamp int64) listed {
			return r.listOffsets(ctx, model.TopicID{}, leader, query{[]int32{p.Partition}, timestamp, false})[0]
		}
		start, end := find(dataapi.TimestampEarliest), find(dataapi.TimestampLatest)
		if err := cmp.Or(start.err, end.err); err != nil {
			return fetched{err: fmt.Errorf("look up where the source begins and ends: %w", err)}
		}
		return fetched{isOutside: true, start: start.offset, stable: end.offset, end: end.offset}
	}
	if err != nil {
		return fetched{err: fmt.Errorf("the source refused a fetch: %w", err)}
	}
	out := fetched{
		records: p.RecordBatches, start: model.Offset(p.LogStartOffset),
		stable: model.Offset(p.LastStableOffset), end: model.Offset(p.HighWatermark),
	}
	for _, a := range p.AbortedTransactions {
		out.aborted = append(out.aborted, dataapi.Aborted{Producer: model.ProducerID(a.ProducerID), First: model.Offset(a.FirstOffset)})
	}
	return out
}

func (r *remote) listOffsetsRequest(q query) *kmsg.ListOffsetsRequest {
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic = r.topic
	for _, partition := range q.partitions {
		one := kmsg.NewListOffsetsRequestTopicPartition()
		one.Partition, one.Timestamp = partition, q.timestamp
		topic.Partitions = append(topic.Partitions, one)
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{topic}
	if q.committed {
		request.IsolationLevel = 1
	}
	return request
}

func (r *remote) listOffsets(ctx context.Context, _ model.TopicID, leader model.NodeID, q query) []listed {
	answer, err := r.ask(ctx, leader, r.listOffsetsRequest(q))
	if err != nil {
		return unlisted(q, err)
	}
	index := make(map[int32]int, len(q.partitions))
	for i, partition := range q.partitions {
		index[partition] = i
	}
	out := unlisted(q, errLeftOut)
	for _, t := range answer.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			i, isAsked := index[p.Partition]
			switch err := kerr.ErrorForCode(p.ErrorCode); {
			case !isAsked:
			case err != nil:
				out[i].err = fmt.Errorf("the source does not tell its offsets: %w", err)
			case p.Offset >= 0 || q.timestamp >= 0:
				out[i] = listed{offset: model.Offset(p.Offset)}
			}
		}
	}
	return out
}

func (r *remote) settings(ctx context.Context) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	described, err := r.admin.DescribeTopicConfigs(ctx, r.topic)
	if err != nil {
		return nil, err
	}
	one, err := described.On(r.topic, nil)
	if err = cmp.Or(err, one.Err); err != nil {
		return nil, err
	}
	out := map[string]string{}
	for _, c := range one.Configs {
		if c.Value != nil && slices.Contains(carriedSettings, c.Key) {
			out[c.Key] = *c.Value
		}
	}
	return out, nil
}

// listGroups asks each broker for its own groups, so it misses a group whose coordinator moves just then. The final
// listing is therefore made twice. With an error the result has the groups of the brokers that answered.
func (r *remote) listGroups(ctx context.Context, isFinal bool) (kadm.ListedGroups, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	all := kadm.ListedGroups{}
	listed, err := r.admin.ListGroups(ctx)
	maps.Copy(all, listed)
	if err == nil && isFinal {
		_ = sleep.For(ctx, relistPause) // The request fails if ctx has ended.
		listed, err = r.admin.ListGroups(ctx)
		maps.Copy(all, listed)
	}
	if err != nil {
		return all, fmt.Errorf("list the groups of the source: %w", err)
	}
	if isFinal && len(all) == 0 {
		// A login without rights to groups gets an empty list, too.
		if errors.Is(r.admin.FindGroupCoordinators(ctx, anyGroup)[anyGroup].Err, kerr.GroupAuthorizationFailed) {
			return all, errors.New("the source shows the login no group, and may hide some: give it Describe on them")
		}
	}
	return all, nil
}

func (r *remote) groups(ctx context.Context, isFinal bool, known ...group.TopicOffsets) ([]group.TopicOffsets, error) {
	listed, failed := r.listGroups(ctx, isFinal)
	for _, g := range known {
		one := kadm.ListedGroup{Group: string(g.Group)}
		if g.IsShare {
			one.ProtocolType = string(group.Share)
		}
		if _, isListed := listed[one.Group]; !isListed {
			listed[one.Group] = one
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if isFinal {
		ctx = kadm.RequireStable(ctx)
	}
	var out []group.TopicOffsets
	for _, g := range listed.Sorted() {
		if g.ProtocolType != string(group.Share) {
			continue
		}
		delete(listed, g.Group)
		found, err := r.shareStarts(ctx, g.Group)
		if failed = cmp.Or(failed, groupError(g.Group, err, isFinal)); len(found.Offsets) > 0 {
			out = append(out, found)
		}
	}
	for name, answer := range r.admin.FetchManyOffsets(ctx, listed.Groups()...) {
		found, err := group.TopicOffsets{Group: group.ID(name)}, answer.Err
		for partition, o := range answer.Fetched[r.topic] {
			if err = cmp.Or(err, o.Err); o.Err == nil && o.At >= 0 {
				found.Offsets = append(found.Offsets, group.Commit{
					TopicPartition: group.TopicPartition{Topic: r.topic, Partition: partition},
					Offset:         group.Offset{Offset: model.Offset(o.At), Metadata: o.Metadata},
				})
			}
		}
		if len(found.Offsets) > 0 {
			out = append(out, found)
		}
		failed = cmp.Or(failed, groupError(name, err, isFinal))
	}
	return out, failed
}

// shareStarts asks for one group at a time, since one that the login may not describe fails the whole request.
func (r *remote) shareStarts(ctx context.Context, name string) (group.TopicOffsets, error) {
	described, err := r.admin.DescribeShareGroupOffsets(ctx, name)
	found, err := group.TopicOffsets{Group: group.ID(name), IsShare: true}, cmp.Or(err, described[name].Err)
	for partition, o := range described[name].Offsets[r.topic] {
		if err = cmp.Or(err, o.Err); o.Err == nil && o.StartOffset >= 0 {
			found.Offsets = append(found.Offsets, group.Commit{
				TopicPartition: group.TopicPartition{Topic: r.topic, Partition: partition},
				Offset:         group.Offset{Offset: model.Offset(o.StartOffset)},
			})
		}
	}
	return found, err
}

// groupError is nil for a group that is gone. A group that the login may not describe counts only in the final copy,
// since a promotion would leave its offsets behind.
func groupError(name string, err error, isFinal bool) error {
	isDenied := errors.Is(err, kerr.GroupAuthorizationFailed)
	if err == nil || errors.Is(err, kerr.GroupIDNotFound) || isDenied && !isFinal {
		return nil
	}
	return fmt.Errorf("read the offsets of group %q at the source: %w", name, err)
}

// isPassing reports that a request may succeed when it is repeated.
func isPassing(err error) bool { return kerr.IsRetriable(err) || isLost(unanswered(err)) }
