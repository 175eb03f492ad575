package metadata

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&SetVoters{}, "set_voters", Repeatable)
	registerRecord(&VotersWanted{}, "voters_wanted")
}

const (
	// VotersMax bounds the wanted number of voters.
	VotersMax = 7
	// votersLeast is the minimum default number of voters when the controller manages them.
	votersLeast = 3
)

// VotersKept is how many voters the controller keeps when it begins to manage them: the current count, rounded down to
// an odd number, and clamped between votersLeast and VotersMax.
func VotersKept(now int) int { return min(max(now-(now+1)%2, votersLeast), VotersMax) }

// handVoters has the controller keep the given number of voters from now on, if operators have chosen the voters so
// far.
func (im *Image) handVoters(d Decision, voters int) Decision {
	if im.Voters == 0 && voters > 0 {
		d.Records = append(d.Records, &VotersWanted{Count: voters})
	}
	return d
}

// SetVoters has the controller keep Count voters automatically. With 0, operators choose the voters.
type SetVoters struct {
	Count int `json:"count"`
}

func (c *SetVoters) decide(im *Image, _ Env) (Decision, error) {
	switch {
	case c.Count < 0 || c.Count > VotersMax || c.Count != 0 && c.Count%2 == 0:
		return Decision{}, refusal.New(refusal.InvalidArgument, "voters", fmt.Sprintf("voters is %d, expected 1, 3, 5 or 7, or 0 to choose them by hand", c.Count),
			"an even number survives no more losses than the odd one below it")
	case c.Count == im.Voters:
		return Decision{}, nil
	}
	return Decision{Records: []Record{&VotersWanted{Count: c.Count}}}, nil
}

// VotersWanted is how many voters the controller keeps automatically. With 0, operators choose the voters.
type VotersWanted struct {
	Count int `json:"count"`
}

func (r *VotersWanted) apply(d *draft) { d.image.Voters = r.Count }
