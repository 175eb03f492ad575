package brokercmd

import (
	"fmt"
	"os"
	"path/filepath"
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
		{"0.0.0.0", "", "", "0.0.0.0:6650 0.0.0.0:50051 true"},
		{"::", "ISTER_ADVERTISED_BROKER_ADDR", "kafka:9092", "[::]:6650 [::]:50051 true"},
		{"0.0.0.0", "ISTER_SECURE", "true", "0.0.0.0:6650 0.0.0.0:50051 false"},
		{"0.0.0.0", "ISTER_DATA_DIR", dir, "0.0.0.0:6650 0.0.0.0:50051 false"},
		{"0.0.0.0", "ISTER_BROKER_ADDR", "0.0.0.0:9092", "0.0.0.0:9092 127.0.0.1:50051 false"},
		{"0.0.0.0", "ISTER_CONFIG_FILE", file, "127.0.0.1:6650 127.0.0.1:50051 false"},
	} {
		config, err := broker.Load(withDefaultHost(broker.Sources{
			Env: func(name string) (string, bool) {
				value, ok := map[string]string{one.variable: one.value}[name]
				return value, ok
			},
			Flag: func(string) (string, bool) { return "", false },
		}, one.host))
		got := fmt.Sprint(config.BrokerAddr, " ", config.AdminAddr, " ", config.Insecure)
		if err != nil || got != one.want {
			t.Errorf("%+v: got %s, %v", one, got, err)
		}
	}
}
