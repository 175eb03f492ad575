package ops

import (
	"fmt"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// Pace is what is known of the present rate of an operation, its time left and its throttle.
func Pace(op *adminv1.Operation) string {
	var parts []string
	if op.BytesPerSecond != nil {
		parts = append(parts, userinput.FormatSize(op.GetBytesPerSecond())+"/s")
	}
	if op.SecondsLeft != nil {
		parts = append(parts, fmt.Sprintf("about %s left", time.Duration(op.GetSecondsLeft())*time.Second))
	}
	if op.ThrottleBytesPerSecond != nil {
		throttle := userinput.FormatSize(op.GetThrottleBytesPerSecond())
		parts = append(parts, fmt.Sprintf("throttled to %s/s per broker", throttle))
	}
	return strings.Join(parts, ", ")
}
