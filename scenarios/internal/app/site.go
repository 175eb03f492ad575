package app

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// site is what the run sets up for the program's processes, before the first of them starts.
type site struct {
	// tools is the cluster for the user's commands, such as the output command. It is a proxy of its own, so that no
	// fault hits them and nothing that they do counts as the program's.
	tools     *intercept.Proxy
	toolsAddr string
}

func (a *App) openSite(context.Context) (err error) {
	s := &a.site
	s.tools, err = intercept.New(intercept.Config{Bootstrap: a.host.Bootstrap, TLS: a.host.TLS, Token: a.host.Token})
	if err != nil {
		return fmt.Errorf("start the proxy of the output command: %w", err)
	}
	endpoint, err := s.tools.Open("the output command", nil)
	if err != nil {
		return err
	}
	s.toolsAddr = endpoint.Addr()
	return nil
}

// close comes after the processes have ended.
func (s *site) close() error {
	if s.tools != nil {
		s.tools.Close()
	}
	return nil
}
