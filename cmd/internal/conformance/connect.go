package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ister-mq/ister/setups"
)

// connectWorker is a distributed worker of Kafka Connect, in a JVM of its own.
type connectWorker struct {
	url, log string
	ended    chan struct{}
	stop     func()
}

func (t *trial) startConnect(ctx context.Context) (*connectWorker, error) {
	java, err := findJavaClient(ctx, javaVersions[0])
	if err != nil {
		return nil, err
	}
	var ports setups.Ports
	addresses, err := ports.TakeAddresses(1)
	if err != nil {
		return nil, err
	}
	base := filepath.Join(t.dir, t.topic)
	w := &connectWorker{url: "http://" + addresses[0], log: base + ".log", ended: make(chan struct{})}
	properties := strings.Join([]string{
		"bootstrap.servers=" + t.brokers, "listeners=" + w.url, "group.id=" + t.topic,
		"exactly.once.source.support=enabled", "plugin.discovery=service_load", "offset.flush.interval.ms=500",
		"config.storage.topic=" + t.topic + "-configs", "offset.storage.topic=" + t.topic + "-offsets",
		"status.storage.topic=" + t.topic + "-status", "offset.storage.partitions=2", "status.storage.partitions=2",
		"key.converter=org.apache.kafka.connect.storage.StringConverter",
		"value.converter=org.apache.kafka.connect.storage.StringConverter",
		// With the default of 10 s, a machine that stalls would make the worker start its tasks again.
		"session.timeout.ms=45000", "consumer.isolation.level=read_committed",
	}, "\n")
	log, err := os.Create(w.log)
	if err == nil {
		err = os.WriteFile(base+".properties", []byte(properties), 0o600)
	}
	life, kill := context.WithCancel(ctx)
	w.stop = func() {
		kill()
		<-w.ended
		ports.Close()
	}
	// Beside the sources is META-INF, by which the worker finds the connectors without a scan of every jar.
	cmd := java.kafka.JVM(life, "-cp", java.kafka.ClassPath(java.classes, filepath.Join(home, "java")),
		"org.apache.kafka.connect.cli.ConnectDistributed", base+".properties")
	cmd.Stdout, cmd.Stderr = log, log
	if err == nil {
		err = cmd.Start()
	}
	go func() {
		defer close(w.ended)
		_, _ = cmd.Wait(), log.Close() // The log says why it ended.
	}()
	if err != nil {
		w.stop()
		return nil, fmt.Errorf("start Connect: %w", err)
	}
	return w, nil
}

// call returns the status and the body of a response. A worker that does not answer yet gives the status 0.
func (w *connectWorker) call(ctx context.Context, method, path string, body []byte) (int, string, error) {
	select {
	case <-w.ended:
		return 0, "", fmt.Errorf("the worker has ended: see %s", w.log)
	default:
	}
	request, err := http.NewRequestWithContext(ctx, method, w.url+path, bytes.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err.Error(), nil
	}
	text, err := io.ReadAll(response.Body)
	return response.StatusCode, string(text), errors.Join(err, response.Body.Close())
}

func (w *connectWorker) create(ctx context.Context, name string, config map[string]string) error {
	body, err := json.Marshal(config)
	if err != nil {
		return err
	}
	return eventually(ctx, func() (string, error) {
		status, text, err := w.call(ctx, http.MethodPut, "/connectors/"+name+"/config", body)
		switch status {
		case http.StatusOK, http.StatusCreated:
			return "", err
		case http.StatusBadRequest:
			return "", fmt.Errorf("create connector %s: %s", name, text)
		}
		return fmt.Sprintf("connector %s is not created: %d %s", name, status, text), err
	})
}

func (w *connectWorker) alive(ctx context.Context) error {
	_, text, err := w.call(ctx, http.MethodGet, "/connectors?expand=status", nil)
	if strings.Contains(text, `"FAILED"`) {
		return fmt.Errorf("a connector has failed, see %s: %.600s", w.log, text)
	}
	return err
}

// connectLoad appends numbers to a file. A source connector writes them to a topic, and a sink to another file.
func connectLoad(ctx context.Context, t *trial) (err error) {
	worker, err := t.startConnect(ctx)
	if err != nil {
		return err
	}
	defer worker.stop()
	source, err := os.Create(filepath.Join(t.dir, t.topic+"-source.txt"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	sink := filepath.Join(t.dir, t.topic+"-sink.txt")
	for name, config := range map[string]map[string]string{
		"source": {
			"connector.class": "conformance.FileConnectors$Source", "file": source.Name(), "topic": t.topic,
			"exactly.once.support": "required",
		},
		"sink": {"connector.class": "conformance.FileConnectors$Sink", "file": sink, "topics": t.topic},
	} {
		if err := worker.create(ctx, name, config); err != nil {
			return err
		}
	}
	out, err := t.follow(t.topic, inTurn(1))
	if err != nil {
		return err
	}
	defer out.close()
	written := 0
	err = t.rounds(ctx, func(ctx context.Context, _ int) error {
		var lines []byte
		for range roundRecords {
			lines = fmt.Appendln(lines, written)
			written++
		}
		if _, err := source.Write(lines); err != nil {
			return err
		}
		return out.await(ctx, written, worker.alive)
	})
	if err != nil {
		return err
	}
	var sunk []string
	err = eventually(ctx, func() (string, error) {
		text, _ := os.ReadFile(sink) // It is not there before the first record.
		if sunk = strings.Fields(string(text)); slices.Contains(sunk, fmt.Sprint(written-1)) {
			return "", nil
		}
		return fmt.Sprintf("the sink has %d lines of %d", len(sunk), written), worker.alive(ctx)
	})
	if err != nil {
		return err
	}
	return errors.Join(eachOnce(sunk, written), out.total(ctx, written))
}
