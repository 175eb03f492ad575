package broker

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/ister-mq/ister/internal/objectstore"
)

// storeFault is what a faultyStore does to a request.
type storeFault int

const (
	storeWorks       storeFault = iota
	storeRefuses                // nothing is done
	storeLosesAnswer            // it is done, and the caller gets an error
	storeDamages                // a read returns other bytes
	storeDenies                 // as for an archived object
)

var errStoreFault = errors.New("the test has this request fail")

// storeRule judges a request. The operation is put, get, list or delete; only a put has data.
type storeRule func(operation string, data []byte) storeFault

// storeFaults are the rules for the remote store of a cluster. Each is for the objects of one topic, so that tests can
// share a cluster.
type storeFaults struct {
	dir   string
	rules sync.Map // a part of the objects' names -> storeRule
}

func (f *storeFaults) open(location string) (objectstore.Store, error) {
	store, err := objectstore.OpenRemote(location)
	return faultyStore{store, f, location + "/"}, err
}

func (f *storeFaults) judge(operation, name string, data []byte) (fault storeFault) {
	f.rules.Range(func(part, rule any) bool {
		if strings.Contains(name, part.(string)) {
			fault = rule.(storeRule)(operation, data)
		}
		return fault == storeWorks
	})
	return fault
}

// always is the rule that injects a fault into every request of one operation, and counts those requests.
func always(operation string, fault storeFault) (storeRule, *atomic.Int64) {
	var count atomic.Int64
	return func(asked string, _ []byte) storeFault {
		if asked != operation {
			return storeWorks
		}
		count.Add(1)
		return fault
	}, &count
}

// do runs a request with the fault.
func (fault storeFault) do(request func() ([]byte, error)) ([]byte, error) {
	if fault == storeRefuses {
		return nil, errStoreFault
	}
	if fault == storeDenies {
		return nil, &objectstore.Failure{Kind: objectstore.Denied, Cause: errStoreFault}
	}
	data, err := request()
	switch {
	case fault == storeLosesAnswer:
		return nil, errStoreFault
	case fault == storeDamages && len(data) > 0:
		data[len(data)/2] ^= 1
	}
	return data, err
}

type faultyStore struct {
	objectstore.Store
	faults *storeFaults
	root   string // rules see it before each name
}

func (s faultyStore) Put(ctx context.Context, name string, data []byte) error {
	_, err := s.faults.judge("put", s.root+name, data).do(func() ([]byte, error) {
		return nil, s.Store.Put(ctx, name, data)
	})
	return err
}

func (s faultyStore) Get(ctx context.Context, name string, buf []byte) ([]byte, error) {
	return s.faults.judge("get", s.root+name, nil).do(func() ([]byte, error) {
		return s.Store.Get(ctx, name, buf)
	})
}

func (s faultyStore) GetRange(ctx context.Context, name string, at, size int64) ([]byte, error) {
	return s.faults.judge("get", s.root+name, nil).do(func() ([]byte, error) {
		return s.Store.GetRange(ctx, name, at, size)
	})
}

func (s faultyStore) List(ctx context.Context, prefix string) ([]objectstore.Object, error) {
	if s.faults.judge("list", s.root+prefix, nil) != storeWorks {
		return nil, errStoreFault
	}
	return s.Store.List(ctx, prefix)
}

func (s faultyStore) Folders(ctx context.Context, folder string) ([]string, error) {
	if s.faults.judge("list", s.root+folder, nil) != storeWorks {
		return nil, errStoreFault
	}
	return s.Store.Folders(ctx, folder)
}

func (s faultyStore) Delete(ctx context.Context, name string) error {
	_, err := s.faults.judge("delete", s.root+name, nil).do(func() ([]byte, error) {
		return nil, s.Store.Delete(ctx, name)
	})
	return err
}
