package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// completeFor bounds how long a shell waits for names.
const completeFor = time.Second

type completer = func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective)

// words completes from a fixed list.
func words(list ...string) completer {
	return cobra.FixedCompletions(list, cobra.ShellCompDirectiveNoFileComp)
}

// complete asks the cluster for words; without a cluster there are none.
func (a *app) complete(ask func(context.Context, *client.Client) []string) completer {
	return func(command *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		_, options, err := a.options()
		if err != nil || len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		options.RetryFor = completeFor
		admin, err := client.New(options)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer admin.Close()
		ctx, cancel := context.WithTimeout(context.Background(), completeFor)
		defer cancel()
		return ask(ctx, admin), cobra.ShellCompDirectiveNoFileComp
	}
}

// The functions that follow ignore errors: without a response there are no words.

func topicNames(ctx context.Context, admin *client.Client) []string {
	answer, _ := admin.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{})
	return xslices.Map(answer.GetTopics(), (*adminv1.Topic).GetName)
}

func groupIDs(ctx context.Context, admin *client.Client) []string {
	answer, _ := admin.Groups.ListGroups(ctx, &adminv1.ListGroupsRequest{})
	return xslices.Map(answer.GetGroups(), func(g *adminv1.Group) string {
		return shown(g.GetGroupId()) + "\t" + g.GetState()
	})
}

func transactionalIDs(ctx context.Context, admin *client.Client) []string {
	answer, _ := admin.Transactions.ListTransactions(ctx, &adminv1.ListTransactionsRequest{})
	return xslices.Map(answer.GetTransactions(), func(t *adminv1.Transaction) string {
		return shown(t.GetTransactionalId()) + "\t" + t.GetState()
	})
}

func namespaceNames(ctx context.Context, admin *client.Client) []string {
	answer, _ := admin.Namespaces.ListNamespaces(ctx, &adminv1.ListNamespacesRequest{})
	return xslices.Map(answer.GetNamespaces(), (*adminv1.Namespace).GetName)
}

func nodeIDs(ctx context.Context, admin *client.Client) []string {
	answer, _ := admin.Cluster.ListMembers(ctx, &adminv1.ListMembersRequest{})
	return xslices.Map(answer.GetMembers(), func(m *adminv1.Member) string {
		return number(m.GetNodeId()) + "\t" + lower(m.GetRole()) + ", " + lower(m.GetState())
	})
}

func liveOperations(ctx context.Context, admin *client.Client) []string {
	answer, _ := admin.Operations.ListOperations(ctx, &adminv1.ListOperationsRequest{Live: true})
	return xslices.Map(answer.GetOperations(), func(op *adminv1.Operation) string {
		return ops.OperationName(op.GetOperationId()) + "\t" + lower(op.GetKind()) + " " + op.GetSubject()
	})
}
