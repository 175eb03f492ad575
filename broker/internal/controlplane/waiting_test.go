package controlplane

import (
	"fmt"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

func TestNodesThatWaitAreListedOnceAndForgottenWhenSilent(t *testing.T) {
	now := time.Unix(1e9, 0)
	info := func(n int) membership.NodeInfo {
		return membership.NodeInfo{Incarnation: model.Incarnation(fmt.Sprint("i", n)), Endpoints: metadata.Endpoints{Admin: fmt.Sprintf("h%03d:1", n)}}
	}
	list := heardOf(nil, info(2), now)
	list = heardOf(list, info(1), now)
	list = heardOf(list, info(2), now.Add(waitingEvery))
	if len(list) != 2 || list[0].info.Incarnation != "i1" || list[1].info.Incarnation != "i2" {
		t.Errorf("%+v, expected i1 and i2", list)
	}
	if list = heardOf(list, info(3), now.Add(waitingFor+1)); len(list) != 2 || list[0].info.Incarnation != "i2" {
		t.Errorf("%+v, expected i1 to be forgotten", list)
	}
	for n := range 2 * waitingMax {
		list = heardOf(list, info(n), now)
	}
	if len(list) != waitingMax {
		t.Errorf("%d nodes are listed, expected %d", len(list), waitingMax)
	}
}
