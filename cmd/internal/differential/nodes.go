package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	adminclient "github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/apachekafka"
	"github.com/ister-mq/ister/setups/process"
)

const stopTimeout = 15 * time.Second

// startIster starts one broker with authorization on. The caller calls stop, also after an error.
func startIster(ctx context.Context, dir, binary string) (b *broker, stop func(), err error) {
	cluster, err := process.Setup{}.New(ctx, setups.Options{
		Dir: dir, CacheDir: filepath.Join("bin", "cache"), Binary: binary,
	})
	if err != nil {
		return nil, func() {}, err
	}
	stop = func() {
		stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
		defer cancel()
		for _, left := range cluster.Close(stopping) {
			fmt.Fprintln(os.Stderr, "left behind:", left)
		}
	}
	cluster.(process.Flagged).SetFlags("--group-initial-delay", "0s")
	formed, err := cluster.Form(ctx, 1)
	if err != nil {
		return nil, stop, err
	}
	// The anonymous user has to get its ACLs while anybody may still create them.
	if b, err = connect(formed[0].Kafka); err != nil {
		return nil, stop, err
	}
	return b, stop, enableAuthorization(ctx, formed[0].Admin)
}

func enableAuthorization(ctx context.Context, address string) error {
	options := adminclient.Options{Endpoints: []string{address}}
	anonymous, err := adminclient.New(options)
	if err != nil {
		return err
	}
	defer anonymous.Close()
	options.User, options.Password = "tester", rand.Text()
	user := &adminv1.CreateUserRequest{Name: options.User, Password: options.Password, Roles: []string{"admin"}}
	if _, err := anonymous.Access.CreateUser(ctx, user); err != nil {
		return fmt.Errorf("create an admin: %w", err)
	}
	admin, err := adminclient.New(options)
	if err != nil {
		return err
	}
	defer admin.Close()
	if _, err := admin.Access.SwitchAccess(ctx, &adminv1.SwitchAccessRequest{Enabled: true}); err != nil {
		return fmt.Errorf("switch authorization on: %w", err)
	}
	return nil
}

// kafkaProperties switch authorization on, and shorten waits for which the probes do not ask.
var kafkaProperties = map[string]string{
	"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"allow.everyone.if.no.acl.found": "true",

	"offsets.topic.num.partitions":                 "2",
	"transaction.state.log.num.partitions":         "2",
	"share.coordinator.state.topic.num.partitions": "2",

	"log.retention.check.interval.ms":                             "5000",
	"log.cleaner.backoff.ms":                                      "2000",
	"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",

	"group.consumer.assignment.interval.ms":  "0",
	"group.share.assignment.interval.ms":     "0",
	"group.consumer.assignor.offload.enable": "false",
	"group.share.assignor.offload.enable":    "false",
}

// startKafka starts one node of Apache Kafka. The caller calls stop, also after an error.
func startKafka(ctx context.Context, dir string) (b *broker, stop func(), err error) {
	release, err := apachekafka.Find(ctx, apachekafka.Options{Say: func(line string) { fmt.Println(line) }})
	if err != nil {
		return nil, func() {}, err
	}
	cluster, err := release.Start(ctx, apachekafka.Config{Dir: dir, Nodes: 1, Properties: kafkaProperties})
	if err != nil {
		return nil, func() {}, err
	}
	b, err = connect(cluster.Addresses()[0])
	return b, cluster.Close, err
}
