package runfile

import (
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
)

const (
	// TrafficVariable names the file with the Traffic, in the environment of a command that runs under a proof.
	TrafficVariable = "SCENARIO_TRAFFIC"
	// TrafficEvery is how often that file is replaced. One that is much older says nothing: the runner has ended.
	TrafficEvery = 500 * time.Millisecond
)

// Traffic is how the records of a proof fare right now, so that the command under proof can slow down for them.
type Traffic struct {
	At time.Time `json:"at"`
	// GapMS is how long the oldest send without an answer has waited; 0: none waits.
	GapMS float64 `json:"gap_ms"`
	// AckMS is the mean time to an acknowledgement since the file before, and BaselineAckMS that before the command
	// began. Each is nil if nothing was acknowledged in its time.
	AckMS         *float64 `json:"ack_ms"`
	BaselineAckMS *float64 `json:"baseline_ack_ms"`
}

// Save replaces the file in one step.
func (t Traffic) Save(file string) error {
	data, err := json.Marshal(t)
	if err == nil {
		err = atomicfile.Write(file, append(data, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("write how the traffic fares: %w", err)
	}
	return nil
}

// LoadTraffic reads the file that TrafficVariable names.
func LoadTraffic(file string) (Traffic, error) {
	var t Traffic
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, &t)
	}
	if err != nil {
		return t, fmt.Errorf("read how the traffic fares: %w", err)
	}
	return t, nil
}
