package apachekafka

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/platform"
)

var defaultArtifacts = []string{"kafka_2.13", "kafka-tools", "kafka-streams", "connect-runtime"}

// locate names the directory for the wanted jars, and the Maven that has to fill it, or "" if the directory exists. The
// directory gets its name by a rename once it is complete, so a directory that exists is complete.
func locate(options Options) (libs, maven string, err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", "", fmt.Errorf("find a directory for Kafka's jars: %w", err)
	}
	sum := sha256.Sum256(project(options))
	libs = filepath.Join(cache, "ister", "kafka", fmt.Sprintf("%s-%x", options.Version, sum[:4]))
	if _, err := os.Stat(libs); err == nil {
		return libs, "", nil
	}
	if maven, err = exec.LookPath("mvn"); err != nil {
		return "", "", fmt.Errorf("there is no mvn on the PATH to fetch Apache Kafka %s with: install Maven "+
			"(on Debian: apt install maven), or set %s to an unpacked release of Kafka", options.Version, HomeVariable)
	}
	return libs, maven, nil
}

// cached returns the directory with the wanted jars.
func cached(ctx context.Context, options Options) (string, error) {
	libs, maven, err := locate(options)
	if err != nil || maven == "" {
		return libs, err
	}
	if options.Say != nil {
		options.Say(fmt.Sprintf("fetching Apache Kafka %s with Maven, once, into %s", options.Version, libs))
	}
	if err := fetch(ctx, maven, project(options), libs); err != nil {
		return "", fmt.Errorf("fetch Apache Kafka %s with Maven: %w", options.Version, err)
	}
	return libs, nil
}

// project is a pom.xml that depends on the wanted artifacts, and on a logger that needs no configuration.
func project(options Options) []byte {
	const dependency = "<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version></dependency>"
	artifacts := options.Artifacts
	if len(artifacts) == 0 {
		artifacts = defaultArtifacts
	}
	lines := []string{
		"<project><modelVersion>4.0.0</modelVersion>",
		"<groupId>ister</groupId><artifactId>kafka</artifactId><version>1</version><dependencies>",
		fmt.Sprintf(dependency, "org.slf4j", "slf4j-simple", "1.7.36"),
	}
	for _, artifact := range artifacts {
		lines = append(lines, fmt.Sprintf(dependency, "org.apache.kafka", artifact, options.Version))
	}
	return []byte(strings.Join(append(lines, "</dependencies></project>\n"), "\n"))
}

// fetch fills libs, unless another program has done so while this program waited for its turn. There is one lock for
// all versions, because Maven's local repository is not safe for two writers.
func fetch(ctx context.Context, maven string, pom []byte, libs string) (err error) {
	held, err := lock(ctx, filepath.Dir(libs))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, held.Close()) }()
	if _, err := os.Stat(libs); err == nil {
		return nil
	}
	partial := libs + ".partial"
	if err := os.RemoveAll(partial); err != nil { // A program that was killed has left it.
		return err
	}
	if err := os.Mkdir(partial, 0o755); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(partial)) }()
	if err := os.WriteFile(filepath.Join(partial, "pom.xml"), pom, 0o644); err != nil {
		return err
	}
	cmd := Command(ctx, maven, "--quiet", "--batch-mode", "dependency:copy-dependencies", "-DoutputDirectory="+partial)
	cmd.Dir = partial
	if output, err := cmd.CombinedOutput(); ctx.Err() != nil {
		return ctx.Err()
	} else if err != nil {
		return fmt.Errorf("%w:\n%s", err, excerpt(output))
	}
	return os.Rename(partial, libs)
}

// lock creates a directory and waits for its lock, which closing the file releases.
func lock(ctx context.Context, dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	file, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	locked := make(chan error, 1)
	go func() { locked <- platform.Lock(file) }()
	select {
	case err := <-locked:
		if err != nil {
			return nil, errors.Join(fmt.Errorf("lock %s: %w", dir, err), file.Close())
		}
		return file, nil
	case <-ctx.Done():
		// The system call cannot be interrupted, so the lock is released as soon as it is granted.
		go func() { _ = errors.Join(<-locked, file.Close()) }()
		return nil, ctx.Err()
	}
}
