package httpapi

import "net/http"

// The probes need no login, since load balancers have none. They mean what those of the admin port do.

func health(w http.ResponseWriter, _ *http.Request) {
	jsonResponse(http.StatusOK, map[string]string{"status": "alive"}).send(w)
}

func (cfg Config) ready(w http.ResponseWriter, _ *http.Request) {
	isReady, waits := cfg.Ready()
	select {
	case <-cfg.Gateway.Stopping():
		isReady, waits = false, []string{errStopping.Message}
	default:
	}
	status := http.StatusOK
	if !isReady {
		status = http.StatusServiceUnavailable
	}
	jsonResponse(status, map[string]any{"ready": isReady, "reasons": append([]string{}, waits...)}).send(w)
}
