package operate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"gopkg.in/yaml.v3"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// markName is beside the data directory, since a broker takes no directory that has something in it.
	markName = "ister-volume.json"
	// beginEvery is how often a pod that waits looks again.
	beginEvery = 500 * time.Millisecond
	zoneLabel  = "topology.kubernetes.io/zone"
)

// beginning is what the first container of a broker's pod was told.
type beginning struct {
	set, pod     string
	dataDir      string
	out          string // the directory for what the broker reads
	raftAddress  string
	peers        string // addresses that lead to the other brokers
	machine      string // "": the broker has no rack
	joinSecret   string
	caSecret     string // NAME/KEY
	external     string // address for clients outside, of the first broker when byOrdinal is set
	byOrdinal    bool
	certificate  string
	kube         *kubernetes
	say          func(string)
	ordinal      int
	createMarkID func() string
}

// run waits until the broker may start, and writes its settings.
func (b *beginning) run(ctx context.Context) error {
	var ours bool
	if b.ordinal, ours = ordinalOf(b.set, b.pod); !ours {
		return fmt.Errorf("POD_NAME is %q, which is no pod of StatefulSet %s", b.pod, b.set)
	}
	said := ""
	for {
		done, why, err := b.try(ctx)
		if done {
			b.say(why)
			return nil
		}
		if err != nil {
			why = err.Error()
		}
		if why != said {
			b.say("waits: " + why)
			said = why
		}
		if sleep.For(ctx, beginEvery) != nil {
			return ctx.Err()
		}
	}
}

// try looks once, and writes the settings when the broker may start.
func (b *beginning) try(ctx context.Context) (done bool, why string, err error) {
	start, token, err := b.look(ctx)
	if err != nil {
		return false, "", err
	}
	role, why := Begin(start)
	if role == Waits {
		return false, why, nil
	}
	if err := b.mark(ctx, start, role); err != nil {
		return false, "", err
	}
	if err := b.write(ctx, role, token); err != nil {
		return false, "", err
	}
	return true, fmt.Sprintf("%s: %s", role, why), nil
}

func (b *beginning) look(ctx context.Context) (Start, []byte, error) {
	s := Start{Ordinal: b.ordinal}
	text, err := os.ReadFile(b.markFile())
	switch {
	case err == nil:
		s.Volume = new(Mark)
		if err := json.Unmarshal(text, s.Volume); err != nil {
			return s, nil, fmt.Errorf("read the mark of the volume: %w", err)
		}
	case !errors.Is(err, fs.ErrNotExist):
		return s, nil, fmt.Errorf("read the mark of the volume: %w", err)
	}
	if _, err := os.Stat(filepath.Join(b.dataDir, "raft")); err == nil {
		s.Member = true
	} else if !errors.Is(err, fs.ErrNotExist) {
		return s, nil, fmt.Errorf("look for data on the volume: %w", err)
	}
	list, err := b.kube.in(claims).List(ctx, metav1.ListOptions{})
	if err != nil {
		return s, nil, fmt.Errorf("list the volume claims: %w", err)
	}
	for _, claim := range list.Items {
		ordinal, ours := ordinalOf(claimPrefix+b.set, claim.GetName())
		switch mark := claim.GetAnnotations()[markAnnotation]; {
		case !ours || mark == "":
		case ordinal == b.ordinal:
			s.Claim, s.HadData = mark, claim.GetAnnotations()[nodeAnnotation] != ""
		default:
			s.Others = true
		}
	}
	if !s.Member && !s.Others { // Only a new cluster needs to know its first pod.
		set, err := b.kube.in(statefulSets).Get(ctx, b.set, metav1.GetOptions{})
		if err != nil {
			return s, nil, fmt.Errorf("read StatefulSet %s: %w", b.set, err)
		}
		if s.First, err = firstOrdinal(set); err != nil {
			return s, nil, err
		}
	}
	token, err := b.kube.secret(ctx, b.joinSecret, tokenKey)
	s.Token = token != nil
	return s, token, err
}

func (b *beginning) markFile() string { return filepath.Join(filepath.Dir(b.dataDir), markName) }

// mark notes on the volume, and then on its claim, that a broker has started there.
func (b *beginning) mark(ctx context.Context, s Start, role Role) error {
	if s.Volume == nil {
		s.Volume = &Mark{ID: b.createMarkID(), Forms: role == Forms}
		text, err := json.Marshal(s.Volume)
		if err != nil {
			return err
		}
		if err := atomicfile.WriteSynced(b.markFile(), text); err != nil {
			return fmt.Errorf("write the mark of the volume: %w", err)
		}
	}
	if s.Claim == s.Volume.ID {
		return nil
	}
	claim, err := b.kube.in(claims).Get(ctx, claimPrefix+b.pod, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("read the volume claim: %w", err)
	}
	// The claim has other data than before. That its earlier broker has left must not have this data deleted.
	return b.kube.annotate(ctx, claim, map[string]string{markAnnotation: s.Volume.ID, leavingAnnotation: ""})
}

// write gives the broker what depends on its pod: whom it asks, its rack, its address outside.
func (b *beginning) write(ctx context.Context, role Role, token []byte) error {
	seeds := []string{b.raftAddress}
	if role == Joins {
		seeds = slices.DeleteFunc(strings.Split(b.peers, ","), func(peer string) bool { return peer == b.raftAddress })
	}
	config := map[string]any{"seed_nodes": seeds}
	rack, err := b.rack(ctx)
	if err != nil {
		return err
	}
	if rack != "" {
		config["rack"] = rack
	}
	if b.external != "" {
		if config["listeners"], err = b.listener(); err != nil {
			return err
		}
	}
	if b.caSecret != "" && role == Forms { // the others get to know the CA by their token
		name, key, _ := strings.Cut(b.caSecret, "/")
		text, err := b.kube.secret(ctx, name, key)
		if err != nil {
			return err
		}
		if text == nil {
			return fmt.Errorf("there is no Secret %s with the key %s yet", name, key)
		}
		file := filepath.Join(b.out, "ca.pem")
		if err := os.WriteFile(file, text, 0o600); err != nil {
			return fmt.Errorf("write the CA: %w", err)
		}
		config["ca_file"] = file
	}
	if err := os.WriteFile(filepath.Join(b.out, "join-token"), append(bytes.TrimSpace(token), '\n'), 0o600); err != nil {
		return fmt.Errorf("write the join token: %w", err)
	}
	text, err := yaml.Marshal(config)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(b.out, "broker.yaml"), text, 0o600); err != nil {
		return fmt.Errorf("write the broker's settings: %w", err)
	}
	return nil
}

// rack is the zone of the machine that the pod is on.
func (b *beginning) rack(ctx context.Context) (string, error) {
	if b.machine == "" {
		return "", nil
	}
	machine, err := b.kube.client.Resource(machines).Get(ctx, b.machine, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return "", fmt.Errorf("machine %s is not known to Kubernetes", b.machine)
	}
	if err != nil {
		return "", fmt.Errorf("read the zone of machine %s: %w", b.machine, err)
	}
	return machine.GetLabels()[zoneLabel], nil
}

// listener is the port for clients outside of the Kubernetes cluster, with this broker's own address there.
func (b *beginning) listener() (string, error) {
	// Kubernetes puts an IPv6 address of the machine in without brackets, so the last colon counts.
	address := strings.ReplaceAll(b.external, "{ordinal}", strconv.Itoa(b.ordinal))
	colon := strings.LastIndex(address, ":")
	if colon < 1 {
		return "", fmt.Errorf("--external-address: got %q, expected HOST:PORT", address)
	}
	host, port := strings.Trim(address[:colon], "[]"), address[colon+1:]
	number, err := strconv.Atoi(port)
	if err != nil {
		return "", fmt.Errorf("--external-address: port %q is no number", port)
	}
	if b.byOrdinal {
		number += b.ordinal
	}
	query := url.Values{"advertised": {net.JoinHostPort(host, strconv.Itoa(number))}}
	if b.certificate != "" {
		query.Set("certificate", b.certificate)
		query.Set("tls", "required")
	}
	return "external://0.0.0.0:9094?" + query.Encode(), nil
}

func newMarkID() string { return uuid.NewString() }
