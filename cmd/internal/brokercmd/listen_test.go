package brokercmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/ister-mq/ister/broker"
)

func TestDefaultListenHostGivesWayToEverySetting(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "ister.yaml")
	if err := os.CopyFS(dir, fstest.MapFS{"ister.yaml": {Data: []byte("rack: a\n")}, "tls/ca.crt": {}}); err != nil {
		t.Fatal(err)
	}
	for _, one := range []struct{ host, variable, value, want string }{
		{"", "", "", "127.0.0.1:6650 127.0.0.1:50051 false"},
		{"::", "ISTER_INSECURE", "true", "[::]:6650 [::]:50051 true"},
		{"0.0.0.0", "ISTER_SECURE", "true", "0.0.0.0:6650 0.0.0.0:50051 false"},
		{"0.0.0.0", "ISTER_DATA_DIR", dir, "0.0.0.0:6650 0.0.0.0:50051 false"},
		{"0.0.0.0", "ISTER_BROKER_ADDR", "0.0.0.0:9092", "0.0.0.0:9092 127.0.0.1:50051 false"},
		{"0.0.0.0", "ISTER_CONFIG_FILE", file, "127.0.0.1:6650 127.0.0.1:50051 false"},
	} {
		config, err := loadWith(one.host, one.variable, one.value)
		got := fmt.Sprint(config.BrokerAddr, " ", config.AdminAddr, " ", config.Insecure)
		if err != nil || got != one.want {
			t.Errorf("%+v: got %s, %v", one, got, err)
		}
	}
}

// loadWith loads the settings of a broker that has a default host and one environment variable.
func loadWith(host, variable, value string) (broker.Config, error) {
	sources, err := withDefaultHost(broker.Sources{
		Env:  func(name string) (string, bool) { return value, name == variable },
		Flag: func(string) (string, bool) { return "", false },
	}, host)
	if err != nil {
		return broker.Config{}, err
	}
	return broker.Load(sources)
}

func TestOnlyInsecureOpensAContainer(t *testing.T) {
	for _, s := range broker.Settings() {
		for _, value := range []string{"", "true", "false", "1", "0.0.0.0:9092", s.Default} {
			isAsked := s.Name == "insecure" && (value == "true" || value == "1")
			if config, err := loadWith("0.0.0.0", s.Env(), value); err == nil && config.Insecure && !isAsked {
				t.Errorf("%s=%s serves everybody", s.Env(), value)
			}
		}
	}
	_, err := loadWith("0.0.0.0", "", "")
	if err == nil || !strings.Contains(err.Error(), "ISTER_SECURE=true") || broker.ExitStatus(err) != 2 {
		t.Errorf("without a choice: got %v", err)
	}
}
