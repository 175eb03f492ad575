package console

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// resetTarget answers GET /ui/reset-target?to=15m&zone=Europe/Berlin&utc_offset=3600 with a ResetOffsetsRequest that
// has only its target. So the page parses no offset or time itself, and an age means the same moment in the dry run and
// in the reset.
func resetTarget(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	to, err := userinput.ParsePosition(query.Get("to"), time.Now(), zoneOf(query))
	if err != nil {
		writeError(w, http.StatusBadRequest, fmt.Errorf("reset to: got %.40q: %w", query.Get("to"), err))
		return
	}
	writeJSON(w, encode(ops.ResetInput{To: to}.Request()))
}

// zoneOf is the time zone of the browser. A broker without a time zone database uses the browser's current UTC offset
// in seconds.
func zoneOf(query url.Values) *time.Location {
	if name := query.Get("zone"); name != "" {
		if zone, err := time.LoadLocation(name); err == nil {
			return zone
		}
	}
	seconds, _ := strconv.Atoi(query.Get("utc_offset")) // Without one, it is UTC.
	return time.FixedZone("", seconds)
}
