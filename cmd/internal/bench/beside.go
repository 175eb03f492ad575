//go:build linux

package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/ister-mq/ister/admin/perf"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	smallAlone = "small"
	// backlogMiBMin gives each partition of the compacted topic several segments of Kafka's least size.
	backlogMiBMin = 48
	// pollEvery is long enough that polling adds no load.
	pollEvery = 200 * time.Millisecond
)

func smallTopic() perf.Workload { return paced(500, 3) }

// bulk prepares bulk work, and calls observe once with a function that does the work and returns its bytes per second.
// The small topic is measured from the call of that function to its return.
type bulk func(ctx context.Context, t turn, observe observer) ([]float64, error)

type observer func(during func() (bytesPerSecond float64, _ error)) ([]float64, error)

func beside(name, title string, do bulk) *work {
	figures := []figure{
		p99, {label: "p99 against alone", unit: "×", most: 5, overAlone: true},
		{label: "the bulk work", unit: " MiB/s", isRate: true},
	}
	run := func(ctx context.Context, t turn) ([]float64, error) {
		return withSession(ctx, t.endpoint, smallTopic(), func(small *perf.Session) ([]float64, error) {
			return do(ctx, t, observing(ctx, small, p99, p99))
		})
	}
	return &work{name: "beside-" + name, title: "the small topic beside " + title, figures: figures, run: run}
}

// observing gives these figures of a session, and then the speed of the bulk work in MiB/s.
func observing(ctx context.Context, session *perf.Session, of ...figure) observer {
	return func(during func() (float64, error)) ([]float64, error) {
		var speed float64
		var bulkErr error
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			speed, bulkErr = during()
		}()
		result, err := session.Measure(ctx, perf.Limit{Stop: ended})
		<-ended
		if err = errors.Join(bulkErr, err); err != nil {
			return nil, err
		}
		values, err := measured{Result: result}.values(of...)
		return append(values, speed/(1<<20)), err
	}
}

// withBacklog fills a topic, and lets the disk catch up.
func withBacklog(
	ctx context.Context, t turn, w perf.Workload, use func(topic string, admin *kadm.Client) ([]float64, error),
) ([]float64, error) {
	cl, err := t.kafka()
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	return withSession(ctx, t.endpoint, w, func(session *perf.Session) ([]float64, error) {
		syncDisk(t.dir)
		return use(session.Topic(), kadm.NewClient(cl))
	})
}

func backlogBytes() int64 { return int64(*backlogMiB) << 20 }

func flood(ctx context.Context, t turn, observe observer) ([]float64, error) {
	return inOwnProcess(ctx, t, batches(1024), observe)
}

func rereadBacklog(ctx context.Context, t turn, observe observer) ([]float64, error) {
	w := backlog()
	return withBacklog(ctx, t, w, func(topic string, _ *kadm.Client) ([]float64, error) {
		w.Topic = topic
		return inOwnProcess(ctx, t, w, observe)
	})
}

// move sends one of two replicas of each partition to the third broker, and back, until the turn's time is over.
func move(ctx context.Context, t turn, observe observer) ([]float64, error) {
	w := backlog()
	w.ReplicationFactor = 2
	return withBacklog(ctx, t, w, func(topic string, admin *kadm.Client) ([]float64, error) {
		there, back, err := planMoves(ctx, admin, topic)
		if err != nil {
			return nil, err
		}
		return observe(func() (float64, error) {
			began, moved := time.Now(), int64(0)
			for ; time.Since(began) < t.length; there, back = back, there {
				if err := reassign(ctx, admin, there); err != nil {
					return 0, err
				}
				moved += backlogBytes()
			}
			return float64(moved) / time.Since(began).Seconds(), nil
		})
	})
}

// planMoves has the second of two replicas of each partition go to the third broker, and back.
func planMoves(
	ctx context.Context, admin *kadm.Client, topic string,
) (there, back kadm.AlterPartitionAssignmentsReq, _ error) {
	metadata, err := admin.Metadata(ctx, topic)
	if err != nil {
		return nil, nil, err
	}
	for _, p := range metadata.Topics[topic].Partitions {
		free := slices.DeleteFunc(metadata.Brokers.NodeIDs(), func(id int32) bool {
			return slices.Contains(p.Replicas, id)
		})
		if len(free) == 0 {
			return nil, nil, errors.New("no broker is free to move to")
		}
		there.Assign(topic, p.Partition, []int32{p.Replicas[0], free[0]})
		back.Assign(topic, p.Partition, p.Replicas)
	}
	return there, back, nil
}

// reassign returns when the partitions have the wanted replicas and no others.
func reassign(ctx context.Context, admin *kadm.Client, to kadm.AlterPartitionAssignmentsReq) error {
	answers, err := admin.AlterPartitionAssignments(ctx, to)
	if err = cmp.Or(err, answers.Error()); err != nil {
		return fmt.Errorf("reassign: %w", err)
	}
	return poll(ctx, "the reassignment", func() (bool, error) {
		topics, err := admin.ListTopics(ctx, slices.Collect(maps.Keys(to))...)
		for topic, partitions := range to {
			for partition, wanted := range partitions {
				got := topics[topic].Partitions[partition].Replicas
				if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(wanted))) {
					return false, err
				}
			}
		}
		return true, err
	})
}

func poll(ctx context.Context, what string, isDone func() (bool, error)) error {
	if err := sleep.Poll(ctx, pollEvery, isDone); err != nil {
		return fmt.Errorf("wait for %s: %w", what, err)
	}
	return nil
}

// compaction is observed from the first replica that shrinks, since brokers look for dirty logs only now and then,
// until the last replica has shrunk or the turn's time is over.
func compaction(ctx context.Context, t turn, observe observer) ([]float64, error) {
	w := backlog()
	w.Partitions, w.Keys = 12, 12_000
	replicaBytes := backlogBytes() / int64(w.Partitions)
	w.Config = map[string]string{"segment.bytes": fmt.Sprint(max(replicaBytes/8, 1<<20))}
	w.Keys = min(w.Keys, int(w.Backlog/20))
	return withBacklog(ctx, t, w, func(topic string, admin *kadm.Client) ([]float64, error) {
		policy := []kadm.AlterConfig{{Name: "cleanup.policy", Value: kadm.StringPtr("compact")}}
		if err := alterError(admin.AlterTopicConfigs(ctx, policy, topic)); err != nil {
			return nil, err
		}
		var set kadm.TopicsSet
		for partition := range int32(w.Partitions) {
			set.Add(topic, partition)
		}
		shrunk := 0
		count := func() error {
			dirs, err := admin.DescribeAllLogDirs(ctx, set)
			shrunk = 0
			dirs.Each(func(dir kadm.DescribedLogDir) {
				dir.Topics.Each(func(p kadm.DescribedLogDirPartition) {
					if p.Size < replicaBytes*3/4 {
						shrunk++
					}
				})
			})
			return err
		}
		if err := poll(ctx, "compaction", func() (bool, error) { err := count(); return shrunk > 0, err }); err != nil {
			return nil, err
		}
		return observe(func() (float64, error) {
			began, before := time.Now(), shrunk
			err := errors.Join(sleep.For(ctx, pollEvery), poll(ctx, "compaction", func() (bool, error) {
				err := count()
				return shrunk == 3*w.Partitions || shrunk > before && time.Since(began) > t.length, err
			}))
			return float64(int64(shrunk-before)*replicaBytes) / time.Since(began).Seconds(), err
		})
	})
}

// deletion is observed until the files are gone, and for one more second, in which the file system frees their space.
func deletion(ctx context.Context, t turn, observe observer) ([]float64, error) {
	return withBacklog(ctx, t, backlog(), func(topic string, admin *kadm.Client) ([]float64, error) {
		full, all := t.diskUse(), 3*backlogBytes()
		return observe(func() (float64, error) {
			began := time.Now()
			if _, err := admin.DeleteTopic(ctx, topic); err != nil {
				return 0, err
			}
			if err := t.awaitDiskUse(ctx, full-all*9/10, time.Minute); err != nil {
				return 0, err
			}
			speed := float64(all) / time.Since(began).Seconds()
			return speed, sleep.For(ctx, time.Second)
		})
	})
}

// bulkVariable makes this program a bulk client. Its value is a bulkJob.
const bulkVariable = "BENCH_BULK_JOB"

type bulkJob struct {
	Seeds    []string
	Workload perf.Workload
	// Duration bounds the work. Of an overload, it is how long each rate is offered in the search for the peak.
	Duration   time.Duration
	IsOverload bool
}

// withBulkClient keeps the bulk client's queues, scheduler and garbage collector away from the small topic's client.
// The process prints a line when it begins, after which use is called. It runs until its input ends, and then prints
// its result.
func withBulkClient(
	ctx context.Context, what bulkJob, use func(input io.Closer, lines *bufio.Reader) ([]float64, error),
) (_ []float64, err error) {
	self, err1 := os.Executable()
	job, err2 := json.Marshal(what)
	cmd := exec.CommandContext(ctx, self)
	cmd.Env, cmd.Stderr = append(os.Environ(), bulkVariable+"="+string(job)), os.Stderr
	input, err3 := cmd.StdinPipe()
	output, err4 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	defer func() {
		_ = input.Close() // It may be closed already.
		err = errors.Join(err, cmd.Wait())
	}()
	lines := bufio.NewReader(output)
	if _, err := lines.ReadString('\n'); err != nil {
		return nil, fmt.Errorf("start the bulk client: %w", err)
	}
	return use(input, lines)
}

// inOwnProcess observes a bulk client, whose result is its bytes a second.
func inOwnProcess(ctx context.Context, t turn, w perf.Workload, observe observer) ([]float64, error) {
	job := bulkJob{Seeds: t.seeds(), Workload: w, Duration: 1000 * t.length}
	return withBulkClient(ctx, job, func(input io.Closer, lines *bufio.Reader) ([]float64, error) {
		if err := sleep.For(ctx, t.leadIn); err != nil {
			return nil, err
		}
		return observe(func() (speed float64, _ error) {
			if err := errors.Join(sleep.For(ctx, t.length), input.Close()); err != nil {
				return 0, err
			}
			_, err := fmt.Fscan(lines, &speed)
			return speed, err
		})
	})
}

func runBulk(ctx context.Context) error {
	var job bulkJob
	if err := json.Unmarshal([]byte(os.Getenv(bulkVariable)), &job); err != nil {
		return err
	}
	stop := make(chan struct{})
	go func() {
		defer close(stop)
		_, _ = io.Copy(io.Discard, os.Stdin) // A failure is an end too.
	}()
	at := endpoint{seeds: func() []string { return job.Seeds }}
	if job.IsOverload {
		return offerOverload(ctx, at, job, stop)
	}
	_, err := withSession(ctx, at, job.Workload, func(session *perf.Session) (int, error) {
		fmt.Println("begun")
		result, err := session.Measure(ctx, perf.Limit{Duration: job.Duration, Stop: stop})
		if err != nil {
			return 0, err
		}
		return fmt.Println(result.BytesPerSecond())
	})
	return err
}
