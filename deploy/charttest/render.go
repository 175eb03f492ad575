// Package charttest renders the Helm chart as Helm does, and looks at what comes out. It is a module of its own, since
// Helm's library is heavy and nothing else needs it.
package charttest

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	v2 "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// ChartDir is the chart, seen from this directory.
const ChartDir = "../helm/ister"

// Object is one Kubernetes object as YAML.
type Object struct {
	File, APIVersion, Kind, Name string
	YAML                         []byte
}

// chart is read once; nothing changes it.
var chart = sync.OnceValues(loadChart)

func loadChart() (*v2.Chart, error) {
	before := slog.Default()
	defer slog.SetDefault(before)
	slog.SetDefault(slog.New(slog.DiscardHandler)) // it tells of each symbolic link
	return loader.LoadDir(ChartDir)
}

// Render is what `helm template NAME ister --namespace apps` prints with these values, in the order of the files.
func Render(release string, values map[string]any) ([]Object, error) {
	chart, err := chart()
	if err != nil {
		return nil, fmt.Errorf("load the chart: %w", err)
	}
	return install{chart: chart, release: release, namespace: "apps"}.render(values)
}

// install is where and as what a chart is rendered.
type install struct {
	chart              *v2.Chart
	release, namespace string
	apis               []string              // that the cluster has beside the usual ones
	cluster            engine.ClientProvider // nil: as helm template, which looks nothing up
}

func (i install) render(values map[string]any) ([]Object, error) {
	options := common.ReleaseOptions{Name: i.release, Namespace: i.namespace, IsInstall: true, Revision: 1}
	capabilities := common.DefaultCapabilities.Copy()
	capabilities.APIVersions = slices.Concat(capabilities.APIVersions, i.apis)
	capabilities.KubeVersion = common.KubeVersion{Version: "v1.34.0", Major: "1", Minor: "34"}
	all, err := util.ToRenderValues(i.chart, values, options, capabilities)
	if err != nil {
		return nil, err
	}
	var files map[string]string
	if i.cluster == nil {
		files, err = engine.Render(i.chart, all)
	} else {
		files, err = engine.RenderWithClientProvider(i.chart, all, i.cluster)
	}
	if err != nil {
		return nil, err
	}
	var out []Object
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if !strings.HasSuffix(name, ".yaml") {
			continue
		}
		documents := yaml.NewYAMLReader(bufio.NewReader(strings.NewReader(files[name])))
		for {
			text, err := documents.Read()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			var head struct {
				APIVersion string
				Kind       string
				Metadata   struct{ Name string }
			}
			if err := yaml.Unmarshal(text, &head); err != nil {
				return nil, fmt.Errorf("%s: %w in\n%s", name, err, text)
			}
			if head.Kind != "" {
				out = append(out, Object{File: name, APIVersion: head.APIVersion, Kind: head.Kind, Name: head.Metadata.Name, YAML: bytes.TrimSpace(text)})
			}
		}
	}
	return out, nil
}
