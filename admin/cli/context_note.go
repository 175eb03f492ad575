package cli

import (
	"encoding/json"
	"fmt"
	"sync/atomic"

	"github.com/ister-mq/ister/internal/leaf/changenote"
)

// contextError is the failure of a change to the cluster of a stored context.
type contextError struct {
	error
	name string
}

func (e *contextError) Unwrap() error { return e.error }

// namingContext runs a command whose cluster a stored context chose. If it changes that cluster, standard error names
// the context.
func (c *call) namingContext(do func(*call) error) error {
	var hasChanged atomic.Bool
	note := func() {
		if !hasChanged.Swap(true) && c.output == formatTable {
			_, _ = fmt.Fprintln(c.stderr, changenote.Line(c.as.Name, c.as.Endpoints))
		}
	}
	// Calls that --timeout does not bound use the command's context.
	defer c.command.SetContext(c.command.Context())
	c.command.SetContext(changenote.With(c.command.Context(), note))
	c.context = changenote.With(c.context, note)

	err := do(c)
	if !hasChanged.Load() || c.output == formatTable {
		return err
	}
	// A program reads one JSON value from standard error, so an error has to carry the name itself.
	if err != nil {
		return &contextError{err, c.as.Name}
	}
	_ = json.NewEncoder(c.stderr).Encode(map[string]string{"context": c.as.Name})
	return nil
}

// announceKafkaChange comes before a change by Kafka's protocol. The admin client announces its own.
func (c *call) announceKafkaChange() {
	if _, isGiven := c.givenBrokers(); !isGiven {
		changenote.Announce(c.context)
	}
}
