package runfile

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
)

// EndpointsFile is the name of the Endpoints in a run's directory.
const EndpointsFile = "endpoints.json"

// Endpoints say how a run's cluster is reached. They hold only while the run is live or its cluster is kept: later,
// another cluster may have the same ports.
type Endpoints struct {
	Admin []string `json:"admin"` // of the brokers that ran after the last step
}

// Save writes the endpoints in one step.
func (e Endpoints) Save(dir string) error {
	data, err := json.Marshal(e)
	if err == nil {
		err = atomicfile.Write(filepath.Join(dir, EndpointsFile), append(data, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("write the endpoints of the run: %w", err)
	}
	return nil
}

// LoadEndpoints reads the endpoints of the run in dir. Before its first broker starts, the error is fs.ErrNotExist.
func LoadEndpoints(dir string) (Endpoints, error) {
	var e Endpoints
	data, err := os.ReadFile(filepath.Join(dir, EndpointsFile))
	if err == nil {
		err = json.Unmarshal(data, &e)
	}
	if err != nil {
		return e, fmt.Errorf("read the endpoints of the run: %w", err)
	}
	return e, nil
}
