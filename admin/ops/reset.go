package ops

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// SetResetTarget reads where a person wants a group's offsets to go. The arguments and errors are those of
// userinput.ParsePosition.
func SetResetTarget(request *adminv1.ResetOffsetsRequest, to string, now time.Time, local *time.Location) error {
	p, err := userinput.ParsePosition(to, now, local)
	switch p.Kind {
	case userinput.AtEarliest:
		request.Target = &adminv1.ResetOffsetsRequest_ToEarliest{ToEarliest: true}
	case userinput.AtLatest:
		request.Target = &adminv1.ResetOffsetsRequest_ToLatest{ToLatest: true}
	case userinput.AtShift:
		request.Target = &adminv1.ResetOffsetsRequest_ShiftBy{ShiftBy: p.Number}
	case userinput.AtOffset:
		request.Target = &adminv1.ResetOffsetsRequest_ToOffset{ToOffset: p.Number}
	case userinput.AtTime:
		request.Target = &adminv1.ResetOffsetsRequest_ToTime{ToTime: timestamppb.New(p.Time)}
	}
	return err
}
