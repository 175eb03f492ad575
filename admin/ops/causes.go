package ops

import (
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Causes has one finding for each cause among these. Its message counts the others.
func Causes(found []*adminv1.Finding) []*adminv1.Finding {
	plain := xslices.Map(found, func(f *adminv1.Finding) advice.Finding {
		code := f.GetSeverity().String() + " " + f.GetCode() // A warning must not stand for an error.
		return advice.Finding{Code: code, Object: f.GetObject(), Message: f.GetMessage(), Remedy: f.GetRemedy()}
	})
	return xslices.Map(advice.Causes(plain), func(cause advice.Cause) *adminv1.Finding {
		first := proto.CloneOf(found[cause.First])
		first.Message = cause.Message
		return first
	})
}
