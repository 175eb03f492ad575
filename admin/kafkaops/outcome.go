package kafkaops

import (
	"encoding/json"
	"fmt"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/atomicfile"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// OutcomeFlag has `ister kafka` save its Outcome in a file.
const OutcomeFlag = "outcome-file"

// outcomeBytesMax bounds that file: there may be a blocker for each broker.
const outcomeBytesMax = 16 << 20

// Outcome is how a call has ended, for the process that has started it and may not be its parent by then.
type Outcome struct {
	Moved   int      `json:"moved"`
	Removal *Removal `json:"removal,omitempty"`
	Proof   *Proof   `json:"proof,omitempty"`
	Error   *Failure `json:"error,omitempty"`
}

// Failure is the error of an Outcome.
type Failure struct {
	Reason  string `json:"reason"`
	Message string `json:"message"`
	Advice  string `json:"advice"`
}

// Save writes the outcome of a call that has ended with err, which may be nil.
func (o Outcome) Save(file string, err error) error {
	if r := client.AsRefusal(err); r != nil {
		o.Error = &Failure{Reason: r.Reason, Message: r.Message, Advice: r.Advice}
	} else if err != nil {
		o.Error = &Failure{Message: err.Error()}
	}
	encoded, err := json.Marshal(o)
	if err != nil {
		return fmt.Errorf("encode the outcome: %w", err)
	}
	return atomicfile.Write(file, encoded, 0o600)
}

// LoadOutcome fails for a call that was killed, which has saved none.
func LoadOutcome(file string) (o Outcome, _ error) {
	encoded, err := userinput.ReadExact(file, outcomeBytesMax)
	if err != nil {
		return o, err
	}
	return o, json.Unmarshal(encoded, &o)
}
