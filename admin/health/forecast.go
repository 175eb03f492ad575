package health

import (
	"fmt"
	"time"

	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

const (
	// growthLeast is how long a disk has to be watched before its growth is known.
	growthLeast = time.Hour
	// growthReach is how many times longer than it was watched its growth is taken to go on.
	growthReach = 60
	// fillsWithin is how long before a disk is full people are told.
	fillsWithin = 30 * 24 * time.Hour
)

// fullIn tells when a disk with so many bytes free is full, as it grew while it was watched. isKnown is false when it was not watched for
// long enough to say so; a disk that does not fill, or not for years, is full in 0.
func fullIn(free, bytesPerSecond float64, watched time.Duration) (in time.Duration, isKnown bool) {
	if watched < growthLeast {
		return 0, false
	}
	if bytesPerSecond <= 0 || free/bytesPerSecond > (10*365*24*time.Hour).Seconds() {
		return 0, true
	}
	in = time.Duration(free / bytesPerSecond * float64(time.Second))
	return in, in <= growthReach*watched
}

// fills warns of a disk that will be full before long. It reports whether the growth is known.
func (j *judge) fills(n Node, free float64) bool {
	watched := time.Duration(n.Metrics["ister_disk_watched_seconds"] * float64(time.Second))
	grows := n.Metrics["ister_disk_growth_bytes_per_second"]
	in, isKnown := fullIn(free, grows, watched)
	if isKnown && in > 0 && in < fillsWithin {
		j.advise(Warning, "DISK_FILLS", node(n.ID), makeRoom(n, advice.Run("%s says how much is needed", "capacity", "plan")),
			"%s fills its disk by %s: it grew by %.1f GB a day over the last %s", broker(n.ID), j.facts.At.Add(in).Format("2 January 2006, 15:04 MST"),
			grows*86400/1e9, span(watched))
	}
	return isKnown
}

// span is a time in words, to the hour.
func span(d time.Duration) string {
	if d < 48*time.Hour {
		return plural.Count(int(d.Round(time.Hour).Hours()), "hour")
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}
