//go:build linux

package main

import (
	"context"
	"fmt"
	"net"
	"syscall"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

const (
	// crowdMax leaves room for the honest client: a broker takes 10,000 connections.
	crowdMax = 9_990
	// crowdCost is what 10,000 clients that behave may cost, above a broker without them.
	crowdCost = 300_000_000
	// crowdAddresses is how many addresses of this machine the crowd comes from. One
	// address may have four fifths of the connections.
	crowdAddresses = 10
	// arriving is how many connect at the same time.
	arriving = 50
	quiet    = "quiet"
)

// crowdSize is how many clients come: as many as the limit on open files lets a broker
// take, which gives clients a third of them.
var crowdSize = func() int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return 0
	}
	return int(min(crowdMax, files.Max/3-10))
}()

// gather connects the crowd, and returns when each client was served. They stay until
// the broker ends.
func gather(ctx context.Context, v *victim) error {
	if crowdSize < crowdMax {
		fmt.Printf("  the limit on open files (ulimit -Hn) lets %d clients come, not %d\n", crowdSize, crowdMax)
	}
	if err := createTopic(ctx, v.kafka, quiet, 1, nil); err != nil {
		return err
	}
	here, ctx := errgroup.WithContext(ctx)
	here.SetLimit(arriving)
	for i := range crowdSize {
		here.Go(func() error {
			if err := behave(ctx, v.kafka, byte(2+i%crowdAddresses)); err != nil {
				return fmt.Errorf("client %d: %w", i, err)
			}
			return nil
		})
	}
	return here.Wait()
}

// behave connects a client from 127.0.0.last and does what clients do at first. Then the
// client waits for records of a quiet topic, over and over.
func behave(ctx context.Context, address string, last byte) error {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, last)}}
	c, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Topics = []kmsg.MetadataRequestTopic{{Topic: new(quiet)}}
	for _, request := range [][]byte{frame(kmsg.NewPtrApiVersionsRequest(), 2), frame(metadata, 9)} {
		if _, err := ask(c, request); err != nil {
			c.Close()
			return err
		}
	}
	poll := fetchRequest(quiet, 0)
	poll.MaxWaitMillis = 30_000
	go func() {
		defer c.Close()
		_ = repeat(c, frame(poll, 11)) // until the broker has ended
	}()
	return nil
}
