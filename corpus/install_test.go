//go:build corpus

package corpus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// install puts a version of a bug's package into the cache, unless it is there, and returns the command line of the
// bug's program on it.
func (b bug) install(ctx context.Context, cache, version string) ([]string, error) {
	source, err := filepath.Abs(b.program[0])
	if err != nil {
		return nil, err
	}
	name := strings.NewReplacer("/", "-", ":", "-").Replace(b.pkg + "-" + version)
	s := site{ctx: ctx, dir: filepath.Join(cache, name)}
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return nil, err
	}
	var command []string
	switch filepath.Ext(source) {
	case ".py":
		command, err = s.python(source, cmp.Or(b.python, "3.11"), append([]string{b.pkg + "==" + version}, b.with...))
	case ".mjs":
		command, err = s.node(source, b.pkg+"@"+version)
	case ".java":
		command, err = s.java(source, append([]string{b.pkg + ":" + version}, b.with...))
	default:
		command, err = s.golang(source, b.pkg+"@"+version)
	}
	return append(command, b.program[1:]...), err
}

// site is the directory of one version of a package, for the time of one installation.
type site struct {
	ctx context.Context
	dir string
}

func (s site) do(command ...string) error {
	cmd := exec.CommandContext(s.ctx, command[0], command[1:]...)
	cmd.Dir = s.dir
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(command, " "), err, output)
	}
	return nil
}

// once runs the command that fills the directory, unless it has succeeded before.
func (s site) once(command ...string) error {
	done := filepath.Join(s.dir, "installed")
	if _, err := os.Stat(done); err == nil {
		return nil
	}
	if err := s.do(command...); err != nil {
		return err
	}
	return os.WriteFile(done, nil, 0o644)
}

func (s site) python(source, version string, packages []string) ([]string, error) {
	python, err := s.interpreter(version)
	if err != nil {
		return nil, err
	}
	err = s.once(append([]string{python, "-m", "pip", "install", "-q", "--upgrade", "--target", s.dir}, packages...)...)
	return []string{"env", "PYTHONPATH=" + s.dir, python, source}, err
}

// interpreter finds a version of Python on the PATH or in pyenv, or else installs conda-forge's.
func (s site) interpreter(version string) (string, error) {
	home, _ := os.UserHomeDir() // Without one, the pattern matches nothing.
	found, _ := filepath.Glob(filepath.Join(home, ".pyenv", "versions", version+".*", "bin", "python"))
	prefix := filepath.Join(filepath.Dir(s.dir), "python-"+version)
	own := filepath.Join(prefix, "bin", "python")
	for _, python := range append(found, "python"+version, own) {
		if s.do(python, "-m", "pip", "--version") == nil {
			return python, nil
		}
	}
	return own, s.do("micromamba", "create", "-q", "-y", "-p", prefix, "-c", "conda-forge", "python="+version, "pip")
}

// node puts the program beside the package, since that is where a module looks for its imports.
func (s site) node(source, pkg string) ([]string, error) {
	text, err := os.ReadFile(source)
	if err != nil {
		return nil, err
	}
	target := filepath.Join(s.dir, filepath.Base(source))
	return []string{"node", target}, errors.Join(os.WriteFile(target, text, 0o644),
		s.once("npm", "install", "--silent", "--ignore-scripts", "--prefix", s.dir, pkg))
}

func (s site) golang(source, module string) ([]string, error) {
	name := filepath.Base(source)
	target := filepath.Join(s.dir, name)
	err := errors.Join(os.RemoveAll(target), os.CopyFS(target, os.DirFS(source)))
	if _, missing := os.Stat(filepath.Join(s.dir, "go.mod")); err == nil && missing != nil {
		err = s.do("go", "mod", "init", "corpus")
	}
	if err == nil {
		// With the same codecs for every version, the build cache has them.
		err = s.once("go", "get", module, "github.com/klauspost/compress@v1.20.4", "github.com/pierrec/lz4/v4@v4.1.33")
	}
	binary := filepath.Join(s.dir, name+".bin")
	if err == nil {
		err = s.do("go", "build", "-mod=mod", "-ldflags=-s -w", "-o", binary, "./"+name)
	}
	return []string{binary}, err
}

func (s site) java(source string, artifacts []string) ([]string, error) {
	pom := "<project><modelVersion>4.0.0</modelVersion><groupId>corpus</groupId><artifactId>corpus</artifactId>" +
		"<version>1</version><dependencies>"
	for _, artifact := range artifacts {
		part := strings.Split(artifact, ":")
		pom += fmt.Sprintf("<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version>"+
			"</dependency>", part[0], part[1], part[2])
	}
	err := os.WriteFile(filepath.Join(s.dir, "pom.xml"), []byte(pom+"</dependencies></project>"), 0o644)
	if err == nil {
		err = s.once("mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory="+s.dir)
	}
	classPath := s.dir + string(os.PathListSeparator) + filepath.Join(s.dir, "*")
	if err == nil {
		err = s.do("javac", "-J-XX:TieredStopAtLevel=1", "-d", s.dir, "-cp", classPath, source)
	}
	// Each restart is a new JVM, which the optimizing compiler only makes costlier.
	class := strings.TrimSuffix(filepath.Base(source), ".java")
	return []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classPath, class}, err
}
