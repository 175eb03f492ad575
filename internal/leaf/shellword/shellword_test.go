package shellword

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestWordsSurviveJoiningAndSplitting(t *testing.T) {
	alphabet := []rune("ab2 \t\n'\"\\|;&<>()$`#*=é")
	rng := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		words := make([]string, rng.IntN(4))
		for i := range words {
			for range rng.IntN(5) {
				words[i] += string(alphabet[rng.IntN(len(alphabet))])
			}
		}
		if got, err := Split(Join(words)); err != nil || !slices.Equal(got, words) {
			t.Fatalf("%s: got %q (%v), want %q", Join(words), got, err, words)
		}
	}
}

func TestSplitTakesOnlyOneWholeCommand(t *testing.T) {
	for line, want := range map[string]error{
		`a "b`: ErrUnbalanced, `a 'b`: ErrUnbalanced, `a\`: ErrUnbalanced,
		"a > b": ErrOperator, "a 2>b": ErrOperator, "a|b": ErrOperator, ";a": ErrOperator,
	} {
		if got, err := Split(line); !errors.Is(err, want) {
			t.Errorf("%s: got %q (%v), want %v", line, got, err, want)
		}
	}
}
