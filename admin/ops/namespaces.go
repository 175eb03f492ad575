package ops

import (
	"context"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// ListNamespaces lists the namespaces.
var ListNamespaces = define(Op[None, *adminv1.ListNamespacesResponse]{
	Info: Info{Command: "namespaces list", Tool: "namespaces_list", Risk: ReadOnly, Short: "List namespaces"},
	Send: func(ctx context.Context, c Cluster, _ None) (*adminv1.ListNamespacesResponse, error) {
		return c.Namespaces.ListNamespaces(ctx, &adminv1.ListNamespacesRequest{})
	},
	Summary: func(_ None, r *adminv1.ListNamespacesResponse) string {
		return plural.Count(len(r.GetNamespaces()), "namespace")
	},
})

// CreateNamespaceInput names a new namespace.
type CreateNamespaceInput struct {
	Name   string `arg:"NAME" of:"namespace" doc:"name of the namespace"`
	DryRun bool
}

// CreateNamespace creates a namespace.
var CreateNamespace = define(Op[CreateNamespaceInput, *adminv1.CreateNamespaceResponse]{
	Info: Info{
		Command: "namespaces create NAME", Tool: "namespaces_create", Verb: "namespace.create", Risk: Additive,
		Short: "Create a namespace",
	},
	Send: func(ctx context.Context, c Cluster, in CreateNamespaceInput) (*adminv1.CreateNamespaceResponse, error) {
		return c.Namespaces.CreateNamespace(ctx, &adminv1.CreateNamespaceRequest{Name: in.Name, DryRun: in.DryRun})
	},
	Summary: func(in CreateNamespaceInput, r *adminv1.CreateNamespaceResponse) string {
		if in.DryRun {
			return "Dry run: namespace " + r.GetName() + " would be created; nothing was changed"
		}
		return "Created namespace " + r.GetName()
	},
})

// DeleteNamespaceInput names an empty namespace.
type DeleteNamespaceInput struct {
	Name              string `arg:"NAME" of:"namespace" doc:"name of the namespace"`
	PlacementRevision uint64
	DryRun            bool
}

// DeleteNamespace deletes a namespace.
var DeleteNamespace = define(Op[DeleteNamespaceInput, *adminv1.DeleteNamespaceResponse]{
	Info: Info{
		Command: "namespaces delete NAME", Tool: "namespaces_delete", Verb: "namespace.delete", Risk: Destructive,
		Short: "Delete an empty namespace",
	},
	Send: func(ctx context.Context, c Cluster, in DeleteNamespaceInput) (*adminv1.DeleteNamespaceResponse, error) {
		return c.Namespaces.DeleteNamespace(ctx, &adminv1.DeleteNamespaceRequest{
			Name: in.Name, PlacementRevision: in.PlacementRevision, DryRun: in.DryRun,
		})
	},
	Plan: func(_ context.Context, _ Cluster, in DeleteNamespaceInput, _ *adminv1.DeleteNamespaceResponse) (*Plan, error) {
		return &Plan{
			What: map[string]any{"deletes_namespace": in.Name}, Summary: "the empty namespace " + in.Name + " is deleted",
		}, nil
	},
	Summary: func(in DeleteNamespaceInput, r *adminv1.DeleteNamespaceResponse) string {
		return Deleted("namespace "+r.GetName(), in.DryRun)
	},
})
