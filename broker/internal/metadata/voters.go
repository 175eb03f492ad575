package metadata

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&SetVoters{}, "set_voters", Repeatable)
	registerRecord(&VotersWanted{}, "voters_wanted", Level2)
}

const (
	// VotersMax bounds the wanted number of voters.
	VotersMax = 7
	// votersLeast is how many voters a cluster keeps at least that is left to itself.
	votersLeast = 3
)

// VotersKept is how many voters the controller keeps when it is first left to it: as many as there are, but an
// odd number, and no fewer than votersLeast.
func VotersKept(now int) int { return min(max(now-(now+1)%2, votersLeast), VotersMax) }

// handVoters has the controller keep so many voters from now on, if it was left to people before.
func (im *Image) handVoters(d Decision, voters int) Decision {
	if im.Voters == 0 && voters > 0 {
		d.Records = append(d.Records, &VotersWanted{Count: voters})
	}
	return d
}

// SetVoters has the controller keep so many voters by itself; 0: people choose them.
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

// VotersWanted is how many voters the controller keeps by itself; 0: none.
type VotersWanted struct {
	Count int `json:"count"`
}

func (r *VotersWanted) apply(d *draft) { d.image.Voters = r.Count }
