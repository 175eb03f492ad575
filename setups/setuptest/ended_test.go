package setuptest

import (
	"errors"

	"github.com/ister-mq/ister/setups"
)

func init() {
	checkEnded = func(s *suite, name string) {
		_, stop := s.cluster.Stop(s.context(), name, stopGrace)
		for act, err := range map[string]error{
			"Stop": stop, "Kill": s.cluster.Kill(s.context(), name),
			"Pause": s.cluster.Pause(name), "Resume": s.cluster.Resume(name),
		} {
			if err != nil && !errors.Is(err, setups.ErrNotRunning) {
				s.Errorf("%s of %s, which has ended: %v", act, name, err)
			}
		}
	}
}
