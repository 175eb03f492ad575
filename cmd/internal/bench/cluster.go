//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	psutil "github.com/shirou/gopsutil/v4/process"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/sleep"
	"github.com/ister-mq/ister/internal/xslices"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/process"
)

// cluster is three broker processes that this program owns.
type cluster struct {
	setups.Cluster
	label  string // before each of its figures; empty when it is the only one
	dir    string
	binary string
	keep   bool
	tls    *tls.Config // of clients; nil: the brokers speak no TLS
}

const startBound = 60 * time.Second

// start runs three brokers. Secure ones speak TLS on every port.
func start(ctx context.Context, binary string, keep, secure bool) (*cluster, error) {
	dir, err := os.MkdirTemp("", "ister-bench-")
	if err != nil {
		return nil, err
	}
	c := &cluster{dir: dir, keep: keep}
	options := setups.Options{Dir: dir, CacheDir: dir, Binary: binary}
	if secure {
		options.CAFile = filepath.Join(dir, "ca.pem")
		if out, err := exec.CommandContext(ctx, binary, "certs", "create-ca", options.CAFile).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("make a CA: %w\n%s", err, out)
		}
	}
	if c.tls, err = options.TLS(); err != nil {
		return nil, err
	}
	if c.Cluster, err = (process.Setup{}).New(ctx, options); err != nil {
		return nil, err
	}
	c.binary, _ = c.Binary()
	ctx, cancel := context.WithTimeout(ctx, startBound)
	defer cancel()
	if _, err := c.Form(ctx, 3); err != nil {
		c.keep = true
		c.stop()
		return nil, err
	}
	return c, nil
}

func (c *cluster) stop() {
	if left := c.Close(context.Background()); len(left) > 0 {
		fmt.Fprintln(os.Stderr, "bench: left behind:", left)
	}
	if c.keep {
		fmt.Fprintln(os.Stderr, "kept", c.dir)
		return
	}
	if err := os.RemoveAll(c.dir); err != nil {
		fmt.Fprintln(os.Stderr, "bench: remove data:", err)
	}
}

func (c *cluster) seeds() []string {
	return xslices.Map(c.Brokers(), func(n setups.Broker) string { return n.Kafka })
}

func (c *cluster) admins() []string {
	return xslices.Map(c.Brokers(), func(n setups.Broker) string { return n.Admin })
}

// kafka is a client of the brokers. The caller closes it.
func (c *cluster) kafka(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(c.seeds()...), kgo.DialTLSConfig(c.tls))...)
}

// createTopic makes a reliable topic and waits until every broker knows a leader
// of each partition.
func (c *cluster) createTopic(ctx context.Context, name string, partitions int32) error {
	cl, err := c.kafka()
	if err != nil {
		return err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	if _, err := adm.CreateTopic(ctx, partitions, -1, nil, name); err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	for _, broker := range cl.SeedBrokers() {
		for !knowsLeaders(ctx, broker, name, partitions) {
			if err := sleep.For(ctx, 20*time.Millisecond); err != nil {
				return fmt.Errorf("topic %s: %w", name, err)
			}
		}
	}
	return nil
}

// knowsLeaders reports whether this broker names a leader of every partition.
func knowsLeaders(ctx context.Context, broker *kgo.Broker, topic string, partitions int32) bool {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := broker.Request(ctx, req)
	if err != nil {
		return false
	}
	got := resp.(*kmsg.MetadataResponse)
	if len(got.Topics) != 1 || int32(len(got.Topics[0].Partitions)) != partitions {
		return false
	}
	return !slices.ContainsFunc(got.Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader < 0 || p.ErrorCode != 0
	})
}

// cpu is the processor time that all brokers used so far.
func (c *cluster) cpu() time.Duration {
	var ended syscall.Rusage // of those that have left
	_ = syscall.Getrusage(syscall.RUSAGE_CHILDREN, &ended)
	sum := time.Duration(ended.Utime.Nano() + ended.Stime.Nano())
	for _, n := range c.Brokers() {
		sum += processCPU(n.PID)
	}
	return sum
}

// processCPU is user plus system time of a process; 0 when it has ended.
func processCPU(pid int) time.Duration {
	times, err := (&psutil.Process{Pid: int32(pid)}).Times()
	if err != nil {
		return 0
	}
	return time.Duration((times.User + times.System) * float64(time.Second))
}
