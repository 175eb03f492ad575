package adminapi

import (
	"context"
	"errors"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// viewer is a caller with the ACLs and the metadata of one moment. While authorization is off it may do everything.
type viewer struct {
	caller
	state *access.State
	im    *metadata.Image
}

func (s *service) viewer(c caller) viewer { return viewer{c, s.backend.Access(), s.backend.Image()} }

func topicResource(kafkaName string) access.Resource {
	return access.Resource{Type: access.Topic, Name: kafkaName}
}

func groupResource(id string) access.Resource { return access.Resource{Type: access.Group, Name: id} }

func (v viewer) may(a access.Action, r access.Resource) bool {
	return v.state.Authorize(v.principal, v.host, a, r).Allowed
}

// sees reports whether the caller may know of a resource.
func (v viewer) sees(r access.Resource) bool { return v.may(access.Describe, r) }

// need refuses a caller that may not take all of the actions on a resource.
func (v viewer) need(r access.Resource, actions ...access.Action) error {
	for _, a := range actions {
		if d := v.state.Authorize(v.principal, v.host, a, r); !d.Allowed {
			return d.Refusal(v.principal, a, r)
		}
	}
	return nil
}

// needCreate asks for the rights that Kafka's CreateTopics needs.
func (v viewer) needCreate(kafkaName string) error {
	if v.may(access.Create, access.ClusterResource) {
		return nil
	}
	return v.need(topicResource(kafkaName), access.Create)
}

// refuse is the error that a caller gets for a denial.
func (s *service) refuse(c caller, err error) error {
	denied, isDenial := errors.AsType[*access.DeniedError](err)
	if !isDenial || c.principal == access.Anonymous { // To be asked for a login is right however old the ACLs are.
		return err
	}
	return &access.DeniedError{Denial: denied.Denial, Refusal: s.unlessOutOfDate(denied.Refusal)}
}

// reportDenial logs and counts an error that is a denial. It returns true if the log has no room for it.
func (s *service) reportDenial(ctx context.Context, request string, err error) (isSuppressed bool) {
	denied, isDenial := errors.AsType[*access.DeniedError](err)
	if !isDenial {
		return false
	}
	d := denied.Denial
	d.Request, d.Host = request, originOf(ctx).shown
	return !s.denied.Report(d)
}
