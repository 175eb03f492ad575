package health

import (
	"math"
	"time"

	"github.com/ister-mq/ister/internal/leaf/plural"
)

// Brokers renew their certificates a month before the end, so one that has less left was not
// renewed. Replacing a CA takes people, who need longer.
const (
	certificateLow = 20 * 24 * time.Hour
	certificateOut = 3 * 24 * time.Hour
	authorityLow   = 180 * 24 * time.Hour
)

// certificates looks at how long they are good.
func (j *judge) certificates() string {
	least := math.Inf(1)
	for _, n := range j.facts.Nodes {
		left, known := n.Metrics[`ister_certificate_remaining_seconds{of="node"}`]
		if !known {
			continue
		}
		least = min(least, left)
		severity := Warning
		if left < certificateOut.Seconds() {
			severity = Error
		}
		if left < certificateLow.Seconds() {
			j.found(severity, "CERTIFICATE_NOT_RENEWED", node(n.ID), "see the broker's log for why it was not renewed, and cluster tls status",
				"the certificate of %s expires in %s, and should have been renewed a month before that", broker(n.ID), days(left))
		}
	}
	if math.IsInf(least, 1) {
		return "none: TLS is off"
	}
	for _, n := range j.facts.Nodes {
		if left, known := n.Metrics[`ister_certificate_remaining_seconds{of="ca"}`]; known && left < authorityLow.Seconds() {
			j.found(Warning, "CA_EXPIRES", object{name: "ca"}, "cluster tls rotate-ca", "the cluster's CA expires in %s, and no certificate outlives it", days(left))
			break // they all have the same
		}
	}
	return "valid for " + days(least) + " or more"
}

func days(seconds float64) string {
	return plural.Count(int(max(0, seconds)/(24*60*60)), "day")
}
