package command

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/kubernetes"
)

// kubernetesFlags choose the cluster and the image of the setup kubernetes.
type kubernetesFlags struct{ kubernetes.Setup }

func (f *kubernetesFlags) add(cmd *cobra.Command) {
	add := func(value *string, name, help string) {
		cmd.Flags().StringVar(value, name, "", "with --setup kubernetes: "+help)
	}
	add(&f.Image, "image", "the image of ister that the cluster pulls")
	add(&f.PullSecret, "image-pull-secret", "NAMESPACE/NAME of the Secret with the login of its registry")
	add(&f.Kubeconfig, "kubeconfig", "the kubeconfig file (default: that of kubectl)")
	add(&f.Context, "kube-context", "the context in it (default: the current one)")
	add(&f.StorageClass, "storage-class", "the storage class of volumes (default: that of the cluster)")
}

// given is the first of the flags that is set, or "".
func (f *kubernetesFlags) given() string {
	if words := f.Flags(); len(words) > 0 {
		return words[0]
	}
	return ""
}

var secretName = regexp.MustCompile(`^[a-z0-9-]+/[a-z0-9][a-z0-9.-]*$`)

// applied is the setup with what the flags tell. Another setup is returned as it is, unless a flag is set.
func (f *kubernetesFlags) applied(setup setups.Setup) (setups.Setup, error) {
	bare, ok := setup.(kubernetes.Setup)
	switch {
	case !ok && f.given() != "":
		err := fmt.Errorf("%s goes with --setup kubernetes, and the setup is %s", f.given(), setup.Name())
		return nil, &usageError{err, "add --setup kubernetes"}
	case !ok:
		return setup, nil
	case f.PullSecret != "" && !secretName.MatchString(f.PullSecret):
		err := fmt.Errorf("--image-pull-secret %q: expected NAMESPACE/NAME", f.PullSecret)
		return nil, &usageError{err, "such as default/registry"}
	}
	configured := f.Setup
	configured.Chart = bare.Chart
	return configured, nil
}

// checkImage refuses a run on Kubernetes without an image. The image has no default, so no run reaches a cluster only
// because there is a kubeconfig.
func checkImage(setup setups.Setup, binary string) error {
	const hint = "`make dist` makes an image; push it to a registry and give --image REGISTRY/ister:TAG"
	switch k, ok := setup.(kubernetes.Setup); {
	case ok && k.Image == "":
		return &usageError{errors.New("--setup kubernetes: no image is given"), hint}
	case ok && binary != "":
		return &usageError{errors.New("--ister-bin does not go with --setup kubernetes"), "the brokers run --image"}
	}
	return nil
}

// signalCommand is what the setup kubernetes runs inside a broker's pod.
func signalCommand() *cobra.Command {
	return &cobra.Command{
		Use: kubernetes.SignalCommand + " SIGNAL", Short: "Send a signal to the broker of this pod",
		Hidden: true, Args: exactly("SIGNAL"),
		RunE: func(cmd *cobra.Command, args []string) error { return kubernetes.Signal(args[0], cmd.OutOrStdout()) },
	}
}
