package dataplane

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

func init() { checks = append(checks, (*Checks).checkSaturation, (*Checks).checkFollowers) }

const (
	// saturatedLasting is from when on saturation is reported. A shorter one is a burst.
	saturatedLasting = 2 * time.Second
	// usersNamed is how many clients the finding names.
	usersNamed = 3
	// Consumers and copies are named from one part in notablePart of what is admitted.
	notablePart = 10
	// saturatedKept is how long the controller is told of a saturation that has ended. A node at its limit goes in and
	// out of saturation every few seconds.
	saturatedKept = 10 * time.Second
	// throttlingKept is a little more than the period in which saturation is judged.
	throttlingKept = 1300 * time.Millisecond
)

func isLasting(r admission.Report) bool {
	return r.By != "" && r.Until.Sub(r.Since) >= saturatedLasting
}

func (a *Admitter) wasSaturated(now time.Time) bool {
	at := a.saturatedAt.Load()
	return at != nil && now.Sub(*at) < saturatedKept
}

// checkSaturation reports that producers wait for admission. It is information: the broker works as it should, and
// adding a broker, which is the remedy, must not be blocked.
func (c *Checks) checkSaturation() (found refusal.Findings) {
	r := c.admitter.Saturation()
	if !isLasting(r) {
		return c.checkHeldReaders()
	}
	self, _ := c.control.Self()
	cause := "its CPU"
	switch r.By {
	case admission.Disk:
		cause = "its disk"
	case admission.Replication:
		cause = fmt.Sprintf("replication to broker %d", r.Follower)
	}
	message := fmt.Sprintf("broker %d is saturated by %s, and throttles its heaviest producers: it admits %s",
		self, cause, megabytesPerSecond(r.BytesPerSecond))
	if len(r.Users) > 0 {
		message += ", most of it from " + nameUsers(r.Users)
	}
	message += c.usage().describe(r.BytesPerSecond / notablePart)
	found.Advise(refusal.SeverityInfo, "BROKER_SATURATED", refusal.OfNode(self), message,
		advice.Say("if those clients need more, add a broker, or give the brokers more of what they are short of"))
	return found
}

// checkHeldReaders names the consumers whose old reads take all that producers leave. They explain a full link.
func (c *Checks) checkHeldReaders() (found refusal.Findings) {
	used := c.usage()
	if !used.isReaderHeld {
		return nil
	}
	self, _ := c.control.Self()
	found.Advise(refusal.SeverityInfo, "BROKER_SATURATED", refusal.OfNode(self),
		fmt.Sprintf("broker %d gives consumers that are behind only what producers leave%s", self, used.describe(0)),
		advice.Say("if they have to catch up sooner, add a broker"))
	return found
}

func nameUsers(heaviest []admission.Usage) string {
	var names []string
	for _, u := range heaviest[:min(len(heaviest), usersNamed)] {
		names = append(names,
			fmt.Sprintf("%.100q with client id %.100q (%s)", u.Principal, u.ID, megabytesPerSecond(u.BytesPerSecond)))
	}
	return strings.Join(names, ", ")
}

// describe continues a sentence with those who use more than so many bytes a second.
func (u usage) describe(notable int) (clauses string) {
	var readers []admission.Usage
	read := 0
	for who, rate := range u.readers {
		who.BytesPerSecond = rate
		readers = append(readers, who)
		read += rate
	}
	slices.SortFunc(readers, func(a, b admission.Usage) int {
		return cmp.Or(b.BytesPerSecond-a.BytesPerSecond, cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.ID, b.ID))
	})
	if read > notable {
		clauses += fmt.Sprintf("; it sends %s to consumers, most of it to %s", megabytesPerSecond(read), nameUsers(readers))
	}
	if u.copiesSent+u.copiesReceived > notable {
		clauses += fmt.Sprintf("; for replicas that move or catch up, it sends %s and receives %s",
			megabytesPerSecond(u.copiesSent), megabytesPerSecond(u.copiesReceived))
	}
	return clauses
}

// checkFollowers names the followers that have held producers back, and are still much slower than the others.
func (c *Checks) checkFollowers() (found refusal.Findings) {
	self, _ := c.control.Self()
	for _, f := range c.admitter.slowFollowers() {
		message := fmt.Sprintf("broker %d copies from broker %d at %s, and other followers at %s: "+
			"it holds producers back while it is in sync, and leaves each ISR in which it falls behind",
			f.Node, self, megabytesPerSecond(f.BytesPerSecond), megabytesPerSecond(f.OthersBytesPerSecond))
		found.Advise(refusal.SeverityWarning, "FOLLOWER_SLOW", refusal.OfNode(f.Node), message,
			advice.Say("check the disk, the network and the processors of that broker"))
	}
	return found
}

func megabytesPerSecond(bytes int) string { return fmt.Sprintf("%.1f MB/s", float64(bytes)/1e6) }
