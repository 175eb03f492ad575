package byhand

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/practice"
	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// startLine begins a page that keeps nothing in its shell.
const startLine = "ister practice start"

func (b Block) has(prefix string) bool {
	return slices.ContainsFunc(b.Lines, func(l Line) bool { return strings.HasPrefix(l.Command, prefix) })
}

func (b Block) startsPractice() bool { return b.has(startLine) }
func (b Block) beginsPractice() bool { return b.has(startLine) || b.has(practice.Line) }

// inFreshShell is the command that runs a script in a shell of its own.
func (a *attempt) inFreshShell(script string) string {
	shell := "bash --noprofile --norc"
	if a.options.Zsh {
		shell = "zsh -f"
	}
	return shell + " -c " + shellword.Quote(script)
}

// typeWithoutPractice types each block that relies on an earlier one's practice into a fresh shell, as in a second tab.
// Its lines may fail, but have to end. It comes before the page, while the page's shell still points to the decoy.
func (a *attempt) typeWithoutPractice(ctx context.Context, blocks []Block) error {
	first := slices.IndexFunc(blocks, Block.beginsPractice)
	if first < 0 {
		return nil
	}
	for _, b := range blocks[first+1:] {
		if b.beginsPractice() {
			continue
		}
		script := strings.Join(xslices.Map(b.Lines, func(l Line) string { return l.Command }), "\n")
		within, cancel := context.WithTimeout(ctx, a.options.LineLimit)
		_, err := a.ask(within, `(mkdir -p "$HOME/tab" && cd "$HOME/tab" && { `+a.inFreshShell(script)+" || true; })")
		cancel()
		if err != nil {
			return fmt.Errorf("line %d: the block does not end in a shell without its practice: %w", b.Number, err)
		}
	}
	return nil
}
