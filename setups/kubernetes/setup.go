package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/ister-mq/ister/setups"
)

// Setup implements setups.Setup.
type Setup struct {
	// Image has the ister binary at /usr/bin/ister, as the image of `make dist` does. New needs it.
	Image string
	// PullSecret is NAMESPACE/NAME of a Secret with the login of the image's registry; "" if it needs none.
	PullSecret string
	// Kubeconfig and Context choose the Kubernetes cluster; "" is the one that kubectl would use.
	Kubeconfig, Context string
	// StorageClass is that of the brokers' volumes; "" is the cluster's default.
	StorageClass string
	// Chart installs the Helm chart, so that Kubernetes decides which brokers run.
	Chart bool
}

var (
	_ setups.Cleaner      = Setup{}
	_ setups.Configured   = Setup{}
	_ setups.Limited      = Setup{}
	_ setups.Inner        = (*bare)(nil)
	_ setups.Joiner       = (*bare)(nil)
	_ setups.Scheduled    = (*bare)(nil)
	_ setups.Strained     = (*cluster)(nil)
	_ setups.Orchestrated = (*release)(nil)
)

// Name implements setups.Setup.
func (Setup) Name() string { return "kubernetes" }

// Flags implements setups.Configured.
func (s Setup) Flags() (words []string) {
	for _, flag := range [][]string{
		{"--image", s.Image}, {"--image-pull-secret", s.PullSecret}, {"--kubeconfig", s.Kubeconfig},
		{"--kube-context", s.Context}, {"--storage-class", s.StorageClass},
	} {
		if flag[1] != "" {
			words = append(words, flag...)
		}
	}
	return words
}

// Cannot implements setups.Limited.
func (s Setup) Cannot(ability setups.Ability) *setups.Refused {
	switch {
	case ability == setups.AbilityAdmin, ability == setups.AbilityKill, ability == setups.AbilityFollow:
		return nil
	case ability == setups.AbilityInspect, ability == setups.AbilityAdminister, ability == setups.AbilitySettings:
		return nil
	case s.Chart && ability == setups.AbilityScale, !s.Chart && ability == setups.AbilityJoin:
		return nil
	case s.Chart:
		return notWithChart(ability)
	}
	return setups.StartsBrokers(s.Name(), ability)
}

func notWithChart(ability setups.Ability) *setups.Refused {
	return &setups.Refused{
		Setup:  "kubernetes",
		What:   ability.What(),
		Why:    "the scenario has steps for pods, so the Helm chart is installed and decides how brokers run",
		Remedy: "keep this step and the steps pods.scale, pods.restart and pods.lose in different scenarios",
	}
}

// Check implements setups.Setup. It changes nothing in the cluster.
func (s Setup) Check(ctx context.Context) []setups.Finding {
	a, err := connect(kubeconfigs(s.Kubeconfig), s.Context)
	if err != nil {
		return []setups.Finding{finding(codeKubeconfig, "", err)}
	}
	return s.check(ctx, a)
}

func (s Setup) check(ctx context.Context, a *api) []setups.Finding {
	var version struct{ GitVersion string }
	err := a.get(ctx, "/version", &version)
	message := fmt.Sprintf("context %s: Kubernetes %s at %s", a.Context, version.GitVersion, a.URL)
	reached := finding(codeAPI, message, err)
	if err != nil {
		return []setups.Finding{reached}
	}
	return []setups.Finding{reached, s.checkRights(ctx, a), s.checkStorage(ctx, a)}
}

// checkRights asks for the rights outside the namespace. Those inside are not asked for, since some clusters grant
// them only to whoever has made the namespace.
func (s Setup) checkRights(ctx context.Context, a *api) setups.Finding {
	resources := []string{"namespaces"}
	if s.Chart {
		resources = append(resources, "clusterroles."+accessGroup, "clusterrolebindings."+accessGroup)
	}
	var rights []string
	for _, resource := range resources {
		rights = append(rights, "create "+resource, "list "+resource, "delete "+resource)
	}
	return finding(codeRights, "namespaces may be made and deleted", a.allowed(ctx, "", rights))
}

// allowed returns an error that names the rights which the user lacks. A right is "VERB RESOURCE[.GROUP][/PART]".
func (a *api) allowed(ctx context.Context, namespace string, rights []string) error {
	var missing []string
	for _, right := range rights {
		verb, resource, _ := strings.Cut(right, " ")
		resource, part, _ := strings.Cut(resource, "/")
		resource, group, _ := strings.Cut(resource, ".")
		asked := object{"resourceAttributes": object{
			"namespace": namespace, "verb": verb, "group": group, "resource": resource, "subresource": part,
		}}
		var review struct{ Status struct{ Allowed bool } }
		const path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
		if err := a.call(ctx, http.MethodPost, path, object{"spec": asked}, &review); err != nil {
			return err
		}
		if !review.Status.Allowed {
			missing = append(missing, right)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return &problem{codeRights, fmt.Errorf("the user of context %s may not %s", a.Context, strings.Join(missing, ", "))}
}

// checkStorage is never fatal, since volumes that somebody has made by hand need no StorageClass.
func (s Setup) checkStorage(ctx context.Context, a *api) setups.Finding {
	classes, err := list[named](ctx, a, "/apis/storage.k8s.io/v1/storageclasses")
	if apierrors.IsForbidden(err) {
		return finding(codeVolume, "not checked, since storage classes may not be listed", nil)
	}
	var names []string
	for _, class := range classes {
		isDefault := class.Metadata.Annotations["storageclass.kubernetes.io/is-default-class"] == "true"
		if class.Metadata.Name == s.StorageClass || s.StorageClass == "" && isDefault {
			return finding(codeVolume, "volumes are of the storage class "+class.Metadata.Name, nil)
		}
		names = append(names, class.Metadata.Name)
	}
	if err == nil {
		wanted := "a default storage class"
		if s.StorageClass != "" {
			wanted = "the storage class " + s.StorageClass
		}
		err = fmt.Errorf("expected %s, found %q", wanted, names)
	}
	f := finding(codeVolume, "", err)
	f.Fatal = false
	return f
}

// New implements setups.Setup. It makes the namespace and tries the image, so that a slow pull is no part of a step.
func (s Setup) New(ctx context.Context, options setups.Options) (setups.Cluster, error) {
	if options.Say == nil {
		options.Say = func(string) {}
	}
	if options.CAFile != "" {
		return nil, setups.StartsBrokers(s.Name(), "start brokers that speak TLS")
	}
	a, err := connect(kubeconfigs(s.Kubeconfig), s.Context)
	if err != nil {
		return nil, err
	}
	for _, f := range s.check(ctx, a) {
		if f.OK {
			continue
		}
		err := &problem{f.Code, errors.New(f.Message)}
		if f.Fatal {
			return nil, err
		}
		options.Say(err.Error())
	}
	space, err := noteNamespace(a, options.Dir, s.Chart)
	if err != nil {
		return nil, err
	}
	options.Say(fmt.Sprintf("namespace %s in context %s (%s)", space.name, a.Context, a.URL))
	c := newCluster(ctx, s, options, space)
	if err := c.prepare(ctx); err != nil {
		if left := c.Close(context.WithoutCancel(ctx)); len(left) > 0 {
			err = fmt.Errorf("%w; left behind for `ister scenario clean`: %s", err, strings.Join(left, ", "))
		}
		return nil, err
	}
	if s.Chart {
		return &release{cluster: c}, nil
	}
	return &bare{cluster: c}, nil
}
