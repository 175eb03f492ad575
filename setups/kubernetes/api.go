package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"
)

const (
	// requestMax bounds a request that is no stream.
	requestMax  = 30 * time.Second
	accessGroup = "rbac.authorization.k8s.io"
)

// target says how a Kubernetes cluster is found again. It holds no credentials.
type target struct {
	Kubeconfigs []string `json:"kubeconfigs"`
	Context     string   `json:"context"`
	URL         string   `json:"url"`
}

// api is a client of the API server. It knows no types of objects, which keeps those of Kubernetes out of the binary.
type api struct {
	target
	rest *rest.RESTClient
	// upgrades speaks HTTP/1.1, since a connection of HTTP/2 cannot change to another protocol.
	upgrades *http.Client
}

// kubeconfigs returns the given file or else those that kubectl reads, as paths that hold in any directory.
func kubeconfigs(given string) []string {
	files := []string{given}
	if given == "" {
		files = clientcmd.NewDefaultClientConfigLoadingRules().Precedence
	}
	files = slices.DeleteFunc(files, func(file string) bool { return file == "" })
	for i, file := range files {
		if path, err := filepath.Abs(file); err == nil {
			files[i] = path
		}
	}
	return files
}

// connect reads the kubeconfig and sends nothing. Without one it fails, even inside a pod.
func connect(files []string, contextName string) (*api, error) {
	unusable := func(err error) (*api, error) {
		return nil, &problem{codeKubeconfig, fmt.Errorf("read the kubeconfig %s: %w", strings.Join(files, ", "), err)}
	}
	loaded, err := (&clientcmd.ClientConfigLoadingRules{Precedence: files}).Load()
	if err != nil {
		return unusable(err)
	}
	if len(loaded.Contexts) == 0 {
		return unusable(errors.New("the file is missing or has no context"))
	}
	contextName = cmp.Or(contextName, loaded.CurrentContext)
	if loaded.Contexts[contextName] == nil {
		known := slices.Sorted(maps.Keys(loaded.Contexts))
		return unusable(fmt.Errorf("got the context %q, expected one of %q", contextName, known))
	}
	chosen := clientcmd.NewNonInteractiveClientConfig(*loaded, contextName, &clientcmd.ConfigOverrides{}, nil)
	config, err := chosen.ClientConfig()
	if err != nil {
		return unusable(err)
	}
	config.UserAgent, config.WarningHandler = "ister-scenario", rest.NoWarnings{}
	config.QPS = -1 // Every loop has a pace of its own.
	a := &api{target: target{Kubeconfigs: files, Context: contextName, URL: config.Host}}
	if a.rest, err = rest.UnversionedRESTClientFor(dynamic.ConfigFor(config)); err != nil {
		return unusable(err)
	}
	config.NextProtos = []string{"http/1.1"}
	if a.upgrades, err = rest.HTTPClientFor(config); err != nil {
		return unusable(err)
	}
	return a, nil
}

// request begins a request for a path, which may have a query.
func (a *api) request(method, path string) *rest.Request {
	path, query, _ := strings.Cut(path, "?")
	r := a.rest.Verb(method).AbsPath(path)
	values, _ := url.ParseQuery(query) // This package has written it.
	for name, all := range values {
		for _, value := range all {
			r.Param(name, value)
		}
	}
	return r
}

// call sends body and reads the answer into out; either may be nil. The functions of apierrors work on its error.
func (a *api) call(ctx context.Context, method, path string, body object, out any) error {
	bounded, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	r := a.request(method, path)
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return fmt.Errorf("encode the request for %s: %w", path, err)
		}
		r.Body(text).SetHeader("Content-Type", "application/json")
	}
	if method == http.MethodPatch {
		r.SetHeader("Content-Type", "application/merge-patch+json")
	}
	result := r.Do(klog.NewContext(bounded, klog.Logger{})) // Errors are returned, so client-go need not log them.
	if err := result.Error(); err != nil {
		return cmp.Or(ctx.Err(), failure(err))
	}
	if out == nil {
		return nil
	}
	text, _ := result.Raw() // Its error was seen above.
	if err := json.Unmarshal(text, out); err != nil {
		return &problem{codeAPI, fmt.Errorf("read the answer of %s%s: %w", a.URL, path, err)}
	}
	return nil
}

func (a *api) get(ctx context.Context, path string, out any) error {
	return a.call(ctx, http.MethodGet, path, nil, out)
}

// delete is content when the object is gone already.
func (a *api) delete(ctx context.Context, path string, options object) error {
	if err := a.call(ctx, http.MethodDelete, path, options, nil); !apierrors.IsNotFound(err) {
		return err
	}
	return nil
}

func list[T any](ctx context.Context, a *api, path string) ([]T, error) {
	var all struct{ Items []T }
	err := a.get(ctx, path, &all)
	return all.Items, err
}

// object is a Kubernetes object, or a part of one, that is sent.
type object = map[string]any

// at returns a part of an object, and adds it if it is missing.
func at(o object, names ...string) object {
	for _, name := range names {
		if o[name] == nil {
			o[name] = object{}
		}
		o = o[name].(object)
	}
	return o
}

// named is what is read of any object.
type named struct{ Metadata metav1.ObjectMeta }

// pod is what is read of a pod.
type pod struct {
	Metadata metav1.ObjectMeta
	Status   struct {
		Phase, Reason, Message                   string
		Conditions                               []condition
		InitContainerStatuses, ContainerStatuses []container
	}
}

type condition struct{ Type, Status, Message string }

// container is the status of a container. At most one field of State is set.
type container struct {
	Name, ContainerID, ImageID string
	State                      struct {
		Waiting    *struct{ Reason, Message string }
		Running    *struct{}
		Terminated *struct {
			ExitCode        int
			Reason, Message string
		}
	}
}

func (p pod) containers() []container {
	return slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
}

// broker is the container of the broker, or the zero value while the pod reports none.
func (p pod) broker() container {
	for _, c := range p.Status.ContainerStatuses {
		if c.Name == brokerContainer {
			return c
		}
	}
	return container{}
}

func (p pod) ready() bool {
	isReady := func(c condition) bool { return c.Type == "Ready" && c.Status == "True" }
	return slices.ContainsFunc(p.Status.Conditions, isReady)
}

// event is what is read of an event.
type event struct {
	Metadata              metav1.ObjectMeta
	InvolvedObject        struct{ Kind, Name string }
	Type, Reason, Message string
}
