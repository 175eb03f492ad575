// Package changenote tells a front end that its command is about to change a cluster, so that it can say which one.
package changenote

import (
	"context"
	"fmt"
	"strings"
)

type key struct{}

// With returns a context under which each change calls note, before it is sent.
func With(ctx context.Context, note func()) context.Context {
	return context.WithValue(ctx, key{}, note)
}

// Announce is called before each request that may change the cluster.
func Announce(ctx context.Context) {
	if note, ok := ctx.Value(key{}).(func()); ok {
		note()
	}
}

// Line names a stored context for standard error.
func Line(name string, endpoints []string) string {
	return fmt.Sprintf("Using context %s (%s).", name, strings.Join(endpoints, ", "))
}
