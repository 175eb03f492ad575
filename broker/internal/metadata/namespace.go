package metadata

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/names"
)

func init() {
	registerCommand(&CreateNamespace{}, "create_namespace")
	registerCommand(&DeleteNamespace{}, "delete_namespace")
	registerRecord(&NamespaceCreated{}, "namespace_created")
	registerRecord(&NamespaceDeleted{}, "namespace_deleted")
}

// CreateNamespace and DeleteNamespace manage namespaces. The default namespace
// cannot be deleted, nor one that holds topics.
type CreateNamespace struct {
	Name string `json:"name"`
}

func (c *CreateNamespace) decide(im *Image, env Env) (Decision, error) {
	if err := names.CheckNamespace(c.Name); err != nil {
		return Decision{}, refusal.New(refusal.InvalidName, c.Name, err.Error(), "choose another name")
	}
	if im.Namespaces[c.Name] != nil {
		return Decision{}, refusal.New(refusal.NamespaceExists, c.Name, fmt.Sprintf("namespace %q exists", c.Name), "use it, or choose another name")
	}
	return Decision{Records: []Record{&NamespaceCreated{Namespace: &Namespace{Name: c.Name, CreatedAt: env.Now}}}}, nil
}

// DeleteNamespace removes an empty namespace. PlacementRevision, when not zero,
// must be current.
type DeleteNamespace struct {
	Name              string         `json:"name"`
	PlacementRevision model.Revision `json:"placement_revision,omitempty"`
}

func (c *DeleteNamespace) decide(im *Image, _ Env) (Decision, error) {
	switch {
	case im.Namespaces[c.Name] == nil:
		return Decision{}, refusal.New(refusal.NamespaceNotFound, c.Name, fmt.Sprintf("namespace %q does not exist", c.Name), "see `namespaces list`")
	case c.Name == model.DefaultNamespace:
		return Decision{}, refusal.New(refusal.NamespaceProtected, c.Name, "the default namespace cannot be deleted", "delete its topics instead")
	}
	if err := im.CheckPlacement(c.PlacementRevision); err != nil {
		return Decision{}, err
	}
	if topics := im.topicsIn.Get(c.Name); topics > 0 {
		return Decision{}, refusal.New(refusal.NamespaceNotEmpty, c.Name,
			fmt.Sprintf("namespace %q holds %d topics", c.Name, topics), "delete the topics first, which loses their records")
	}
	return Decision{Records: []Record{&NamespaceDeleted{Name: c.Name}}}, nil
}

// NamespaceCreated is a new namespace.
type NamespaceCreated struct {
	Namespace *Namespace `json:"namespace"`
}

func (r *NamespaceCreated) apply(d *draft) {
	own(&d.namespaces, &d.image.Namespaces)[r.Namespace.Name] = r.Namespace
}

// NamespaceDeleted removes an empty namespace.
type NamespaceDeleted struct {
	Name string `json:"name"`
}

func (r *NamespaceDeleted) apply(d *draft) {
	delete(own(&d.namespaces, &d.image.Namespaces), r.Name)
}
