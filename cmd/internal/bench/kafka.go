//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/ister-mq/ister/admin/perf"
	"github.com/ister-mq/ister/cmd/internal/rig"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups/apachekafka"
)

// findKafka returns a Kafka release with the JVM flags of Kafka's own scripts, and with the given heap flags.
func findKafka(ctx context.Context, heap ...string) (apachekafka.Release, error) {
	release, err := apachekafka.Find(ctx, apachekafka.Options{Say: rig.Say})
	release.Tuning = append([]string{
		"-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
		"-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15", "-Djava.awt.headless=true",
	}, heap...)
	return release, err
}

// apache makes the admin calls that only Apache Kafka needs: switching fsync, and reassigning partitions.
type apache struct {
	at         endpoint
	isFlushing bool
}

// startKafka returns one cluster as two systems: as it is shipped, and with an fsync after every append to any log.
// So both have the same warm JVMs.
func startKafka(ctx context.Context) (shipped, flushing *system, err error) {
	release, err := findKafka(ctx, "-Xmx1G", "-Xms1G")
	if err != nil {
		return nil, nil, err
	}
	s := system{name: "Kafka " + release.Version, isJVM: true}
	if s.dir, err = os.MkdirTemp(*dataDir, "ister-bench-kafka-"); err != nil {
		return nil, nil, err
	}
	certificate := filepath.Join(s.dir, "server.pem")
	if s.secure.tls, err = serverCertificate(certificate); err != nil {
		return nil, nil, errors.Join(err, os.RemoveAll(s.dir))
	}
	config := apachekafka.Config{Dir: s.dir, Nodes: 3, Properties: map[string]string{
		"min.insync.replicas": "2",

		"listeners":                      "{listeners},SSL://{extra}",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
		"ssl.keystore.type":              "PEM",
		"ssl.keystore.location":          certificate,

		// By default Kafka waits 15 s to compact, and a minute to delete files, so the deletion would fall into another
		// system's turn. With these settings Kafka applies retention as often as Ister does.
		"log.retention.check.interval.ms": "30000",
		"log.segment.delete.delay.ms":     "100",
		"log.initial.task.delay.ms":       "100",
		"log.cleaner.backoff.ms":          "3000",
	}}
	links := new(slowLinks)
	var started atomic.Pointer[[]apachekafka.Node]
	if *linkBytes > 0 {
		err = replicateThrough(links, &config, &started)
	}
	began := time.Now()
	var c *rig.Kafka
	if err == nil {
		c, err = rig.StartKafka(ctx, release, config)
	}
	if err != nil {
		links.Close()
		return nil, nil, fmt.Errorf("%w; kept %s", err, s.dir)
	}
	started.Store(new(c.Nodes()))
	s.startTook, s.Cluster, s.seeds = time.Since(began), c, c.Addresses
	s.secure.seeds = func() []string { return xslices.Map(c.Nodes(), func(n apachekafka.Node) string { return n.Extra }) }
	b := &apache{at: s.endpoint}
	s.spread = b.spread
	s.enter = func(ctx context.Context) error { return b.setFlushing(ctx, false) }
	s.stop = func() {
		c.Close()
		links.Close()
		rig.RemoveUnless(*keep, s.dir)
	}
	f := s
	f.name, f.isFlushing, f.stop = "flush.messages=1", true, func() {}
	f.enter = func(ctx context.Context) error { return b.setFlushing(ctx, true) }
	return &s, &f, nil
}

// replicateThrough makes Kafka's followers fetch through the links. Their listener uses the address of the TLS
// listener, which is known only once the nodes have started.
func replicateThrough(links *slowLinks, config *apachekafka.Config, started *atomic.Pointer[[]apachekafka.Node]) error {
	proxies := make([]string, config.Nodes)
	for i := range proxies {
		proxy, err := links.front(fmt.Sprint(i+1), func(context.Context) (string, error) {
			if nodes := started.Load(); nodes != nil {
				return (*nodes)[i].Extra, nil
			}
			return "", errors.New("the nodes have not started")
		})
		if err != nil {
			return err
		}
		proxies[i] = proxy
	}
	config.NodeProperties = func(id int) map[string]string {
		return map[string]string{
			"listeners":                      "{listeners},LINK://{extra}",
			"advertised.listeners":           "PLAINTEXT://{broker},LINK://" + proxies[id-1],
			"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LINK:PLAINTEXT",
			"inter.broker.listener.name":     "LINK",
		}
	}
	return nil
}

// setFlushing changes the default of all topics, the internal ones too, and returns when every broker has it.
func (b *apache) setFlushing(ctx context.Context, isOn bool) error {
	const name = "log.flush.interval.messages"
	if b.isFlushing == isOn {
		return nil
	}
	cl, err := b.at.kafka()
	if err != nil {
		return err
	}
	defer cl.Close()
	admin, change := kadm.NewClient(cl), kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name}
	if isOn {
		change = kadm.AlterConfig{Name: name, Value: kadm.StringPtr("1")}
	}
	b.isFlushing = true // Flushing may be on even if the request fails.
	if err := alterError(admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{change})); err != nil {
		return err
	}
	err = poll(ctx, name, func() (bool, error) {
		described, err := admin.DescribeBrokerConfigs(ctx, 1, 2, 3)
		agreed := 0
		for _, broker := range described {
			config, ok := xslices.Find(broker.Configs, func(c kadm.Config) bool { return c.Key == name })
			if ok && (config.MaybeValue() == "1") == isOn {
				agreed++
			}
		}
		return agreed == 3, err
	})
	b.isFlushing = isOn || err != nil
	return err
}

// spread reassigns three quarters of the partitions, moving one replica of each to the fourth broker, without a
// throttle.
func (b *apache) spread(ctx context.Context) error {
	admin, err := b.at.patientAdmin()
	if err != nil {
		return err
	}
	defer admin.Close()
	topics, err := admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return err
	}
	var to kadm.AlterPartitionAssignmentsReq
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if at := slices.Index(p.Replicas, 1+p.Partition%4); at >= 0 {
			to.Assign(p.Topic, p.Partition, slices.Replace(slices.Clone(p.Replicas), at, at+1, 4))
		}
	})
	return reassign(ctx, admin, to)
}

// javaRecordsPerSecond converts -seconds into a number of records, since the tool takes no duration. With fewer
// records, its own cold JVM would be all that is measured.
const javaRecordsPerSecond = 120_000

var javaSummary = regexp.MustCompile(`(\d+) records sent, ([\d.]+) records/sec.* 99\.9th`)

// producerPerformance is kafka-producer-perf-test.sh with its defaults: acks=all, batches of 16 KiB, a cold JVM.
func producerPerformance(ctx context.Context, t turn) ([]float64, error) {
	release, err := findKafka(ctx, "-Xmx512M")
	if err != nil {
		return nil, err
	}
	return withSession(ctx, t.endpoint, batches(1024), func(session *perf.Session) ([]float64, error) {
		records := int64(t.length.Seconds() * javaRecordsPerSecond)
		tool := release.Tool(ctx, "org.apache.kafka.tools.ProducerPerformance",
			"--topic", session.Topic(), "--num-records", fmt.Sprint(records), "--record-size", "1024",
			"--throughput", "-1", "--producer-props", "bootstrap.servers="+strings.Join(t.seeds(), ","))
		tool.Env = append(os.Environ(), "LC_ALL=C") // for a decimal point
		before := t.cpu()
		output, err := tool.CombinedOutput()
		used := t.cpu() - before
		summary := javaSummary.FindSubmatch(output)
		if err != nil || summary == nil || string(summary[1]) != fmt.Sprint(records) {
			return nil, fmt.Errorf("ProducerPerformance did not send %d records (%v):\n%s",
				records, err, output[max(len(output)-2000, 0):])
		}
		perSecond, err := strconv.ParseFloat(string(summary[2]), 64)
		return []float64{perSecond, cpuEach.of(measured{perf.Result{Count: records}, used})}, err
	})
}
