package kafkaops

import (
	"fmt"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/text"
)

// Call is how a call goes about its goal. The journal has it, so that whoever goes on can be as careful.
type Call struct {
	Throttle int64 `json:"throttle"`
	Batch    int   `json:"batch"`
	// Window is 0 in a call of the first release.
	Window int  `json:"window,omitempty"`
	Prove  bool `json:"prove"`
	// Compare and GapMs are those of the proof.
	Compare string `json:"compare,omitempty"`
	GapMs   int64  `json:"gap_ms,omitempty"`
}

func newCall(goal Goal, o Options) *Call {
	return &Call{
		Throttle: o.Throttle, Batch: o.Batch, Window: o.Window, Prove: o.ProofPrefix != "",
		Compare: strings.Join(goal.Compared, ","), GapMs: o.ProofGap.Milliseconds(),
	}
}

// Command repeats the call of an operation that is under way, but for the flags that name the cluster.
func (s Status) Command() string {
	line, c := "ister kafka "+s.Goal.String(), s.Call
	if c == nil {
		return line
	}
	line += " --throttle " + exactSize(c.Throttle)
	if c.Batch != DefaultBatch {
		line += fmt.Sprint(" --batch ", c.Batch)
	}
	if c.Window != 0 && c.Window != DefaultWindow {
		line += fmt.Sprint(" --window ", c.Window)
	}
	if c.Prove {
		line += fmt.Sprintf(" --prove --compare %s --gap %s", text.Word(c.Compare), time.Duration(c.GapMs)*time.Millisecond)
	}
	return line
}

// exactSize has the largest unit that loses no byte.
func exactSize(n int64) string {
	unit := ""
	for _, next := range []string{"KiB", "MiB", "GiB"} {
		if n%1024 == 0 {
			n, unit = n/1024, next
		}
	}
	return fmt.Sprint(n, unit)
}
