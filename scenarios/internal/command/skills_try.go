package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/byhand"
	"github.com/ister-mq/ister/scenarios/internal/report"
	"github.com/ister-mq/ister/scenarios/internal/skills"
	"github.com/ister-mq/ister/setups"
)

// jobsMax bounds how many skills are tried at once, each with brokers of its own.
const jobsMax = 16

// tries are the flags of `skills try`.
type tries struct {
	root        string
	binary      string
	docker, zsh bool
	keep, decoy bool
	quiet       bool
	timeout     time.Duration
	lineTime    time.Duration
	jobs        int
}

// tried is the result of `skills try`.
type tried struct {
	Result     byhand.State    `json:"result"`
	ExitCode   int             `json:"exit_code"`
	Separation string          `json:"separation"`
	Skills     []byhand.Result `json:"skills"`
}

func (c *common) trySkillsCommand(root *string) *cobra.Command {
	t := tries{}
	cmd := &cobra.Command{
		Use: "try [SKILL.md|DIR|PAGE.md...]", Short: "Type what skills tell to type by hand, and check what they say it gives",
		Long: `Run the shell blocks below "## By hand" of the given skills, or of every skill below --root, line by line in
one shell for each skill, and check what each line is said to give: # expect: TEXT. Of a page without that
heading, every bash or sh block is typed. docs/reference/skills.md has the conventions.

Each try has a directory of its own. On Linux, as root or where user namespaces are allowed, it also has its
own network and process table, so that the documented ports are free and nothing is left behind. Elsewhere
the ports have to be free on this machine.

Exit codes: 0 everything tried holds, 1 something stated does not, 2 usage, 3 nothing could be tried,
4 environment, 5 something was left behind, 6 a command failed or took too long, 130 interrupted.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			t.root = *root
			return c.trySkills(cmd, t, args)
		},
	}
	cmd.Flags().StringVar(&t.binary, "ister-bin", "", "the ister binary (default: this one, the one beside it, or one built from --root)")
	cmd.Flags().BoolVar(&t.docker, "docker", false, "also try blocks that need a Docker engine, on this machine's network")
	cmd.Flags().BoolVar(&t.zsh, "zsh", false, "type the lines into zsh instead of bash")
	cmd.Flags().BoolVar(&t.decoy, "decoy", false, "type the lines beside another cluster, and fail if they change it")
	cmd.Flags().BoolVar(&t.keep, "keep", false, "keep the directory of a skill that does not pass")
	cmd.Flags().BoolVarP(&t.quiet, "quiet", "q", false, "only the table, and what fails")
	cmd.Flags().IntVar(&t.jobs, "jobs", 2, "how many skills at a time, where each has a network of its own")
	cmd.Flags().DurationVar(&t.timeout, "timeout", byhand.DefaultSkillLimit, "how long one skill may take")
	cmd.Flags().DurationVar(&t.lineTime, "line-timeout", byhand.DefaultLineLimit, "how long one line may take")
	return cmd
}

func (c *common) trySkills(cmd *cobra.Command, t tries, args []string) error {
	if t.timeout <= 0 || t.lineTime <= 0 {
		return &usageError{fmt.Errorf("--timeout and --line-timeout are %s and %s, want more than 0", t.timeout, t.lineTime), ""}
	}
	if t.jobs < 1 || t.jobs > jobsMax {
		return &usageError{fmt.Errorf("--jobs is %d, want 1 to %d", t.jobs, jobsMax), ""}
	}
	pages, err := skillsToTry(t.root, args)
	if err != nil {
		return err
	}
	out := c.progressOut(cmd)
	bin, err := os.MkdirTemp("", "ister-try-bin-")
	if err != nil {
		return environment(fmt.Errorf("make a directory: %w", err))
	}
	defer os.RemoveAll(bin)
	source := sourceTree(t.root)
	if err := binaries(cmd.Context(), bin, source, t.binary, out); err != nil {
		return environment(err)
	}
	show := &tryDisplay{out: out, quiet: t.quiet}
	tryer := byhand.New(byhand.Options{Bin: bin, Source: source, Docker: t.docker, Zsh: t.zsh, Decoy: t.decoy, LineLimit: t.lineTime, SkillLimit: t.timeout, Keep: t.keep, Say: show.line})
	result := tried{Separation: tryer.Separation()}
	if !t.quiet {
		fmt.Fprintf(out, "each try has: %s\n", result.Separation)
	}
	blocks := make([][]byhand.Block, len(pages))
	for i, s := range pages {
		var mistakes []byhand.Mistake
		parse := byhand.Parse
		if !s.IsSkill() && !strings.Contains(s.Text, "\n"+byhand.Section+"\n") {
			parse = byhand.ParsePage
		}
		if blocks[i], mistakes = parse(s.Text); len(mistakes) > 0 {
			return &usageError{fmt.Errorf("%s:%d: %s", s.File, mistakes[0].Number, mistakes[0].Message), mistakes[0].Hint}
		}
	}
	jobs := t.jobs
	if !tryer.Alone() || t.docker { // the ports are those of this machine
		jobs = 1
	}
	result.Skills = atOnce(jobs, pages, func(i int, s skills.Page) byhand.Result {
		r := tryer.Try(cmd.Context(), s.File, s.Name, blocks[i])
		show.skill(r)
		return r
	})
	result.judge(cmd.Context())
	if c.json() {
		if err := printJSON(cmd.OutOrStdout(), result); err != nil {
			return err
		}
	} else {
		result.table(out)
	}
	if result.ExitCode != runfile.ExitPass {
		return &exitError{code: result.ExitCode, silent: true}
	}
	return nil
}

// atOnce calls do for each skills.Page, so many at a time, and returns the results in
// the order of the skills.
func atOnce(jobs int, pages []skills.Page, do func(int, skills.Page) byhand.Result) []byhand.Result {
	results := make([]byhand.Result, len(pages))
	places := make(chan struct{}, jobs)
	var all sync.WaitGroup
	for i, s := range pages {
		places <- struct{}{}
		all.Go(func() {
			results[i] = do(i, s)
			<-places
		})
	}
	all.Wait()
	return results
}

// skillsToTry reads the given skills, or all of the tree, or those that this
// binary has.
func skillsToTry(root string, args []string) ([]skills.Page, error) {
	var pages []skills.Page
	for _, arg := range args {
		page, err := skills.ReadPage(arg)
		if err != nil {
			return nil, &usageError{fmt.Errorf("read skill: %w", err), "give a " + skills.File + " or a directory with one"}
		}
		pages = append(pages, page)
	}
	if len(args) > 0 {
		return pages, nil
	}
	if sourceTree(root) == "" {
		return skills.Embedded()
	}
	tree, err := skills.Read(root, NewCommand)
	if err != nil {
		return nil, err
	}
	return tree.Pages(), nil
}

// sourceTree is the absolute path of a directory with a go.mod; empty for others.
func sourceTree(root string) string {
	full, err := filepath.Abs(root)
	if err != nil {
		return ""
	}
	if _, err := os.Stat(filepath.Join(full, "go.mod")); err != nil {
		return ""
	}
	return full
}

// binaries puts ister and scenario into a directory.
func binaries(ctx context.Context, dir, source, explicit string, out io.Writer) error {
	ister := cmp.Or(explicit, setups.InstalledIster())
	switch {
	case ister != "":
	case source == "":
		return errors.New("there is no ister binary: give it with --ister-bin, or the source tree with --root")
	default:
		fmt.Fprintln(out, "building ./cmd/ister (the first build takes a while)")
		build := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", "-o", filepath.Join(dir, "ister"), "./cmd/ister")
		build.Dir = source
		if said, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("go build ./cmd/ister in %s: %w\n%s", source, err, strings.TrimSpace(string(said)))
		}
	}
	if ister != "" {
		ister, err := filepath.Abs(ister)
		if err != nil {
			return fmt.Errorf("find the ister binary: %w", err)
		}
		if info, err := os.Stat(ister); err != nil || !info.Mode().IsRegular() || info.Mode()&0o111 == 0 {
			return fmt.Errorf("%s is not an executable file: give the ister binary with --ister-bin", ister)
		}
		if err := os.Symlink(ister, filepath.Join(dir, "ister")); err != nil {
			return fmt.Errorf("link the ister binary: %w", err)
		}
	}
	// The runner of the same binary, whatever this process is.
	script := "#!/bin/sh\nexec '" + filepath.Join(dir, "ister") + "' scenario \"$@\"\n"
	if err := os.WriteFile(filepath.Join(dir, "scenario"), []byte(script), 0o755); err != nil {
		return fmt.Errorf("write the scenario command: %w", err)
	}
	return nil
}

// judge sums up: the first of what is worst.
func (t *tried) judge(ctx context.Context) {
	worst := []struct {
		state byhand.State
		code  int
	}{
		{byhand.Interrupted, runfile.ExitInterrupted}, {byhand.Fail, runfile.ExitFail}, {byhand.Broken, runfile.ExitStep}, {byhand.Environment, runfile.ExitEnvironment}, {byhand.Pass, runfile.ExitPass},
	}
	if ctx.Err() != nil {
		t.Result, t.ExitCode = byhand.Interrupted, runfile.ExitInterrupted
		return
	}
	t.Result, t.ExitCode = byhand.NotTried, runfile.ExitInconclusive
	for _, w := range worst {
		if slices.ContainsFunc(t.Skills, func(r byhand.Result) bool { return r.State == w.state }) {
			t.Result, t.ExitCode = w.state, w.code
			break
		}
	}
	if t.ExitCode == runfile.ExitPass && slices.ContainsFunc(t.Skills, func(r byhand.Result) bool { return r.Left }) {
		t.ExitCode = runfile.ExitLeftovers
	}
}

// table is what a person reads last.
func (t *tried) table(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nSKILL\tRESULT\tLINES\tCHECKED\tSECONDS\tNOT TRIED")
	passed, without, lines, checked, skipped := 0, 0, 0, 0, 0
	for _, r := range t.Skills {
		sure := xslices.Count(r.Lines, func(l byhand.LineResult) bool { return l.Checked })
		var needs []string
		for _, s := range r.NotTried {
			skipped += s.Lines
			if text := "needs " + s.Need; !slices.Contains(needs, text) {
				needs = append(needs, text)
			}
		}
		switch r.State {
		case byhand.Pass:
			passed++
		case byhand.None:
			without++
		}
		lines, checked = lines+len(r.Lines), checked+sure
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%.1f\t%s\n", strings.TrimSuffix(r.File, "/"+skills.File), stateWord(r.State), len(r.Lines), sure, r.Seconds, strings.Join(needs, ", "))
	}
	_ = w.Flush() // to where the lines went
	fmt.Fprintf(out, "\n%s: %d of %d skills with something by hand pass; %d lines tried, %d with a stated result; %d lines not tried\n", stateWord(t.Result), passed, len(t.Skills)-without, lines, checked, skipped)
}

// stateWord is a state as a person reads it.
func stateWord(s byhand.State) string {
	return map[byhand.State]string{byhand.Pass: "PASS", byhand.Fail: "FAIL", byhand.Broken: "ERROR", byhand.NotTried: "not tried", byhand.None: "nothing by hand", byhand.Environment: "ENVIRONMENT", byhand.Interrupted: "INTERRUPTED"}[s]
}

// tryDisplay shows lines as they end.
type tryDisplay struct {
	out   io.Writer
	quiet bool

	mu   sync.Mutex
	file string // whose lines are being shown
}

func (d *tryDisplay) line(file string, l byhand.LineResult) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.quiet && l.State == byhand.Pass {
		return
	}
	mark := "ran"
	if l.Checked {
		mark = "ok"
	}
	if l.State != byhand.Pass {
		mark = stateWord(l.State)
	}
	if d.file != file {
		d.file = file
		fmt.Fprintln(d.out, file)
	}
	text := fmt.Sprintf("  %-5s %6.1fs %4d  ", mark, l.Seconds, l.Number)
	if room := report.Width - len(text); room > 0 && len(l.Command) > room {
		l.Command = l.Command[:max(room-3, 0)] + "..."
	}
	fmt.Fprintln(d.out, text+l.Command)
	if l.State == byhand.Pass {
		return
	}
	fmt.Fprintf(d.out, "        %s:%d: %s\n", file, l.Number, l.Problem)
	for _, part := range []string{l.Output, l.Logs} {
		for line := range strings.Lines(part) {
			fmt.Fprintf(d.out, "        | %s\n", strings.TrimSuffix(line, "\n"))
		}
	}
}

// skill says what concerns a whole skill.
func (d *tryDisplay) skill(r byhand.Result) {
	d.mu.Lock()
	defer d.mu.Unlock()
	isToldByLine := len(r.Lines) > 0 && r.Lines[len(r.Lines)-1].State != byhand.Pass
	if r.Problem != "" && !isToldByLine {
		fmt.Fprintf(d.out, "%s: %s: %s\n", r.File, stateWord(r.State), r.Problem)
	}
	switch {
	case r.Left:
		fmt.Fprintf(d.out, "%s: could not remove %s\n", r.File, r.Directory)
	case r.Directory != "":
		fmt.Fprintf(d.out, "%s: kept %s\n", r.File, r.Directory)
	}
}
