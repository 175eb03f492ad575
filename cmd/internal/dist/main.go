// Command dist makes the packages of a release: the same source gives the same bytes, whoever runs it. The deb and the
// rpm are made by nfpm, which is run as a tool and is no dependency of the product.
package main

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.46.0"

func main() {
	r := release{}
	flag.StringVar(&r.dir, "dir", "dist", "where the packages go")
	flag.StringVar(&r.version, "version", "", "version, such as 1.2.0 (default: that of git)")
	flag.StringVar(&r.arch, "arch", runtime.GOARCH, "amd64 or arm64")
	flag.StringVar(&r.packages, "packages", "deb rpm", "kinds of packages to make beside the image; may be empty")
	flag.Parse()
	if err := r.make(); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

type release struct {
	dir, version, arch string
	packages           string    // kinds, with spaces between them
	at                 time.Time // of the commit: the time of every file
}

func (r *release) make() error {
	if err := r.identify(); err != nil {
		return err
	}
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return fmt.Errorf("make %s: %w", r.dir, err)
	}
	binary := filepath.Join(r.dir, "ister")
	if err := r.run("build the binary", []string{"CGO_ENABLED=0", "GOOS=linux", "GOARCH=" + r.arch},
		"go", "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w -buildid= -X main.version="+r.version, "-o", binary, "./cmd/ister"); err != nil {
		return err
	}
	defer os.Remove(binary)
	name := func(suffix string) string {
		return filepath.Join(r.dir, fmt.Sprintf("ister_%s_%s%s", r.version, r.arch, suffix))
	}
	made := []string{name(".cdx.json"), name(".oci.tar")}
	if err := writeSBOM(made[0], binary, r.version); err != nil {
		return err
	}
	if err := writeImage(made[1], binary, r.arch, r.version, r.at); err != nil {
		return err
	}
	for _, kind := range strings.Fields(r.packages) {
		target := name("." + kind)
		if err := r.run("make the "+kind, []string{"DIST_ARCH=" + r.arch, "DIST_VERSION=" + r.version, "DIST_DIR=" + r.dir, "SOURCE_DATE_EPOCH=" + strconv.FormatInt(r.at.Unix(), 10)},
			"go", "run", nfpm, "package", "--config", "packaging/nfpm.yaml", "--packager", kind, "--target", target); err != nil {
			return err
		}
		made = append(made, target)
	}
	return writeSums(filepath.Join(r.dir, "SHA256SUMS"), made)
}

// identify finds the version and the time of the commit.
func (r *release) identify() error {
	git := func(args ...string) (string, error) {
		out, err := exec.Command("git", args...).Output()
		if err != nil {
			return "", fmt.Errorf("ask git for the commit: %w", err)
		}
		return strings.TrimSpace(string(out)), nil
	}
	seconds := os.Getenv("SOURCE_DATE_EPOCH")
	var err error
	if seconds == "" {
		if seconds, err = git("log", "-1", "--format=%ct"); err != nil {
			return err
		}
	}
	unix, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return fmt.Errorf("time of the commit: %w", err)
	}
	r.at = time.Unix(unix, 0).UTC()
	if r.version == "" {
		if r.version, err = git("describe", "--tags", "--always"); err != nil {
			return err
		}
	}
	if r.version = strings.TrimPrefix(r.version, "v"); !strings.ContainsAny(r.version[:1], "0123456789") || !strings.Contains(r.version, ".") {
		r.version = "0.0.0-" + r.version // packages want a number first
	}
	return nil
}

func (r *release) run(what string, environment []string, words ...string) error {
	c := exec.Command(words[0], words[1:]...)
	c.Env = append(os.Environ(), environment...)
	c.Stdout, c.Stderr = os.Stderr, os.Stderr
	if err := c.Run(); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// writeSums writes what sha256sum --check reads.
func writeSums(path string, files []string) error {
	slices.Sort(files)
	var out strings.Builder
	for _, file := range files {
		raw, err := os.ReadFile(file)
		if err != nil {
			return fmt.Errorf("read %s: %w", file, err)
		}
		fmt.Fprintf(&out, "%x  %s\n", sha256.Sum256(raw), filepath.Base(file))
	}
	if err := os.WriteFile(path, []byte(out.String()), 0o644); err != nil {
		return fmt.Errorf("write the checksums: %w", err)
	}
	fmt.Print(out.String())
	return nil
}
