//go:build promises

package promises

import (
	"archive/tar"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/cmd/internal/rig"
	"github.com/ister-mq/ister/setups/process"
)

// A fixture is what the last release of a format level has written, as testdata/levels/LEVEL.tar.zst:
//
//	brokers/*/data  the directories of three brokers after SIGKILL, with a transaction that is still open
//	store           their remote store, from level 3 on
//	backups         two backups, of which the second builds on the first, from level 2 on
//	view.json       what clients read of the cluster, without the topic of the open transaction
//	runs/old        the run of a scenario

const newestLevel = 7

var binaries = flag.String("binaries", "", "write the fixtures anew, with ister-LEVEL of this directory; see make.sh")

func eachLevel(t *testing.T, test func(t *testing.T, level int)) {
	for level := 1; level <= newestLevel; level++ {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			test(t, level)
		})
	}
}

func fixtureFile(level int) string { return fmt.Sprintf("testdata/levels/%d.tar.zst", level) }

// startFixture starts the first brokers of a fixture's directory. Their ports are fixed, since the metadata has them.
func startFixture(t *testing.T, dir, binary string, level, brokers int, flags ...string) *cluster {
	t.Helper()
	if level >= 3 {
		flags = append(flags, "--remote-store", filepath.Join(dir, "store"))
	}
	place := func(name string) (process.Place, error) {
		address := func(kind int) string { return fmt.Sprintf("127.0.0.1:19%d%s%d", level, name[1:], kind) }
		return process.Place{Kafka: address(0), Admin: address(1), Raft: address(2), Metrics: address(3)}, nil
	}
	return start(t, rig.Options{Dir: dir, Binary: binary, Brokers: brokers, Flags: flags, Place: place})
}

func TestMakeFixtures(t *testing.T) {
	if *binaries == "" {
		t.Skip("testdata/levels/make.sh runs this")
	}
	eachLevel(t, func(t *testing.T, level int) {
		binary, dir := filepath.Join(*binaries, fmt.Sprint("ister-", level)), t.TempDir()
		const run = "scenario run core-messaging --aspect offsets --run-id old --quiet"
		must(output(dir, binary, strings.Fields(run)...))(t)
		check(t, os.Mkdir(filepath.Join(dir, "store"), 0o700))
		c := startFixture(t, dir, binary, level, 3)
		c.create(level)
		for round := range 2 {
			c.write(level, round)
			if level >= 2 {
				c.admin("backup create --rate 100MB " + filepath.Join(dir, "backups"))
			}
		}
		want := c.fullView(level)
		check(t, os.WriteFile(filepath.Join(dir, "view.json"), must(json.Marshal(want))(t), 0o600))
		if level >= 2 {
			c.admin("topics create pending --config retention.ms=-1")
			c.transact("committed before", true)
			c.transact("left open", false)
		}
		c.end(true, everyBroker...)
		for _, file := range must(filepath.Glob(filepath.Join(dir, "brokers", "*", "[cl]*")))(t) {
			check(t, os.Remove(file)) // cmd, config and log
		}
		pack(t, dir, fixtureFile(level))
		if level < newestLevel {
			c.begin(binary, everyBroker...)
			meetOldBuild(c, binary, level, want)
		}
	})
}

// transact writes a record to the topic pending, in a transaction that it commits or leaves open.
func (c *cluster) transact(value string, commits bool) {
	c.t.Helper()
	client := c.client(kgo.TransactionalID("pending"), kgo.TransactionTimeout(10*time.Minute))
	check(c.t, client.BeginTransaction())
	produce(c.t, client, &kgo.Record{Topic: "pending", Value: []byte(value)})
	if commits {
		check(c.t, client.EndTransaction(c.t.Context(), kgo.TryCommit))
	}
}

// meetOldBuild has the cases that need a release's binary beside this source.
func meetOldBuild(c *cluster, old string, level int, want view) {
	t := c.t
	c.endPending(level)

	// One upgraded broker neither serves nor keeps the others from it, and can go back.
	c.end(false, "b1")
	c.begin(current, "b1")
	c.eventually("b1 names the brokers that it waits for", func(ctx context.Context) error {
		url := "http://" + c.Brokers()[0].Admin + "/readyz"
		response, err := http.DefaultClient.Do(must(http.NewRequestWithContext(ctx, "GET", url, nil))(t))
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }()
		if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), "node 3 (version") {
			return fmt.Errorf("%s: %s", response.Status, body)
		}
		return nil
	})
	c.admin("topics create /default/meanwhile")
	produce(t, c.client(), &kgo.Record{Topic: "meanwhile"})
	c.admin("topics delete /default/meanwhile")
	c.exchange(old, false, "b1")
	c.expect(level, want, "after the way back")

	// A member that was passed over ends when it returns with its old build, and is whole with the new one.
	c.end(true, everyBroker...)
	c.begin(current, "b1", "b2")
	check(t, process.AwaitReady(t.Context(), c.Setup, "b1"))
	must(c.Setup.Start(t.Context(), "b3"))(t)
	c.eventually("the old build has ended", func(context.Context) error {
		if c.Brokers()[2].Running {
			return fmt.Errorf("b3 runs %s", old)
		}
		return nil
	})
	c.binary = current
	c.begin(current, "b3")
	c.eventually("every replica is in sync", c.inSync)
	c.expect(level, want, "after the return of a member")
	c.admin("verify")
}

func pack(t *testing.T, dir, file string) {
	t.Helper()
	out := must(os.Create(file))(t)
	// The window spans the replicas of a log.
	packed := must(zstd.NewWriter(out, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(1<<27)))(t)
	archive := tar.NewWriter(packed)
	check(t, archive.AddFS(os.DirFS(dir)))
	check(t, archive.Close())
	check(t, packed.Close())
	check(t, out.Close())
}

// unpack returns a directory with the fixture of a level, and the view in it.
func unpack(t *testing.T, level int) (dir string, want view) {
	t.Helper()
	dir = t.TempDir()
	file := must(os.Open(fixtureFile(level)))(t)
	defer func() { _ = file.Close() }()
	packed := must(zstd.NewReader(file))(t)
	defer packed.Close()
	for archive := tar.NewReader(packed); ; {
		header, err := archive.Next()
		if err == io.EOF {
			break
		}
		check(t, err)
		name := filepath.Join(dir, filepath.FromSlash(header.Name))
		switch header.Typeflag {
		case tar.TypeDir:
			check(t, os.Mkdir(name, 0o700))
		case tar.TypeReg:
			check(t, os.WriteFile(name, must(io.ReadAll(archive))(t), 0o600))
		}
	}
	check(t, json.Unmarshal(must(os.ReadFile(filepath.Join(dir, "view.json")))(t), &want))
	return dir, want
}
