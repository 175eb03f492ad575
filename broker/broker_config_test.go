package broker

import (
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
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
	for name, source := range map[string]string{"transaction.max.timeout.ms": "cluster", "max.connections.per.ip": "broker"} {
		isTold := func(s *adminv1.NodeSetting) bool { return s.GetName() == name && s.GetSource() == source }
		if !slices.ContainsFunc(settings.GetSettings(), isTold) {
			t.Errorf("%s is not told as set for the %s", name, source)
		}
	}
	// Of two new connections from this address, one is refused or has to give way.
	closed := make(chan error, 2)
	for range 2 {
		conn, err := net.Dial("tcp", c.bootstrap()[0])
		if err != nil {
			return
		}
		defer func() { _ = conn.Close() }()
		go func() {
			_, err := io.ReadAll(conn)
			closed <- err
		}()
	}
	select {
	case <-closed:
	case <-c.context().Done():
		t.Error("both connections stay open")
	}
}
