package effect

import (
	"fmt"
	"strings"
	"testing"
)

// A program writes each input to some topics, although the test expects one output in any of them. It commits input 4
// and is killed. Each of that input's outputs is left out in turn.
func TestOutputsThatEveryInputHasHideNoLoss(t *testing.T) {
	for _, topics := range [][]string{{"a", "b"}, {"a", "a"}, {"a", "b", "c"}, {"a", "a", "a"}, {"a", "a", "b"}} {
		for lost := -1; lost < len(topics); lost++ {
			for _, variesByItself := range []bool{false, true} {
				var steps, written []string
				for id := range 8 {
					steps = append(steps, "in 1", fmt.Sprintf("fetch a %d %d", id, id))
					for k, topic := range topics {
						if isShort := id == 4 || id == 1 && variesByItself; !isShort || k != lost {
							steps, written = append(steps, fmt.Sprint("out a ", id)), append(written, topic)
						}
					}
					steps = append(steps, fmt.Sprint("commit a ", id+1))
					if id == 4 {
						steps = append(steps, "crash a")
					}
				}
				e := story(t, AtLeastOnce, strings.Join(steps, "; "))
				for o, topic := range written {
					e.Outputs[o].Topic = topic
				}
				v, err := Judge(e)
				if err != nil {
					t.Fatal(err)
				}
				want := "no fault explains"
				if lost >= 0 && !variesByItself {
					want = "may have lost an output: id 4"
				}
				if !strings.Contains(v.Summary(), want) {
					t.Errorf("%v without output %d, varying %v: %s", topics, lost, variesByItself, v.Summary())
				}
			}
		}
	}
}
