package broker

import (
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/backup"
)

func (c *testCluster) configureBrokers(id int32, config map[string]string) {
	_, err := c.admin.BrokerConfig.AlterBrokerConfig(c.context(),
		&adminv1.AlterBrokerConfigRequest{BrokerId: id, Config: config})
	c.mustNot(err)
}

func TestBoundsFollowTheSettingsOfBrokers(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	cl := c.client()
	ask := func() (transaction, session error) {
		begin := kmsg.NewPtrInitProducerIDRequest()
		begin.TransactionalID, begin.TransactionTimeoutMillis = new("x"), int32(time.Hour.Milliseconds())
		begun, err := begin.RequestWith(c.context(), cl)
		c.mustNot(err)
		join := kmsg.NewPtrJoinGroupRequest()
		join.Group, join.SessionTimeoutMillis, join.ProtocolType = "g", 1000, "consumer"
		join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
		joined, err := join.RequestWith(c.context(), cl)
		c.mustNot(err)
		return kerr.ErrorForCode(begun.ErrorCode), kerr.ErrorForCode(joined.ErrorCode)
	}
	eventually(t, "a long transaction and a short session are refused", func() bool {
		transaction, session := ask()
		return errors.Is(transaction, kerr.InvalidTransactionTimeout) && errors.Is(session, kerr.InvalidSessionTimeout)
	})
	c.configureBrokers(0, map[string]string{"transaction.max.timeout.ms": "3600000"})
	c.configureBrokers(1, map[string]string{"group.min.session.timeout.ms": "1000", "max.connections.per.ip": "1"})
	if transaction, session := ask(); transaction != nil || !errors.Is(session, kerr.MemberIDRequired) {
		t.Errorf("with wider bounds: %v, %v", transaction, session)
	}
	settings, err := c.admin.Cluster.GetSettings(c.context(), &adminv1.GetSettingsRequest{})
	c.mustNot(err)
	sources := map[string]string{"transaction.max.timeout.ms": "cluster", "max.connections.per.ip": "broker"}
	for name, source := range sources {
		isTold := func(s *adminv1.NodeSetting) bool { return s.GetName() == name && s.GetSource() == source }
		if !slices.ContainsFunc(settings.GetSettings(), isTold) {
			t.Errorf("%s is not told as set for the %s", name, source)
		}
	}
	// Of two new connections from this address, one is refused or has to give way.
	closed := make(chan struct{}, 2)
	for range 2 {
		conn, err := net.Dial("tcp", c.bootstrap()[0])
		if err != nil {
			return // reset before the dial had ended
		}
		defer func() { _ = conn.Close() }()
		go func() {
			_, _ = io.ReadAll(conn) // A reset closes it too.
			closed <- struct{}{}
		}()
	}
	select {
	case <-closed:
	case <-c.context().Done():
		t.Error("both connections stay open")
	}
}

// Records that a cluster kept because of its default retention must not expire because they were restored into another
// cluster.
func TestRestoredTopicsKeepWhatTheyInherited(t *testing.T) {
	t.Parallel()
	forEver := map[string]string{"log.retention.ms": "-1"}
	source := newTestCluster(t, 1)
	source.configureBrokers(0, forEver)
	source.createTopic("orders", "0")
	store, _ := newStore(t)
	m := source.backUp(store).Manifest
	for _, hasOtherTopics := range []bool{false, true} {
		c := newTestCluster(t, 1)
		wantOfCluster, wantOfTopic := forEver, map[string]string{}
		if hasOtherTopics {
			c.createTopic("other", "x")
			wantOfCluster, wantOfTopic = nil, map[string]string{"retention.ms": "-1"}
		}
		restored, err := backup.Restore(c.context(), c.backupOptions(store), m, backup.What{})
		c.mustNot(err)
		cluster, err := c.admin.BrokerConfig.GetBrokerConfig(c.context(), &adminv1.GetBrokerConfigRequest{})
		c.mustNot(err)
		topic, err := c.admin.Topics.DescribeTopic(c.context(), &adminv1.DescribeTopicRequest{Name: ordersName})
		c.mustNot(err)
		if !maps.Equal(cluster.GetConfig(), wantOfCluster) || !maps.Equal(topic.GetTopic().GetConfig(), wantOfTopic) ||
			hasOtherTopics != (len(restored.ConfigLeftOut) == 1) {
			t.Errorf("other topics %v: the cluster has %v, the topic %v, left out %v",
				hasOtherTopics, cluster.GetConfig(), topic.GetTopic().GetConfig(), restored.ConfigLeftOut)
		}
	}
}
