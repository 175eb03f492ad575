package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
)

const mountingFile = `
services:
  app: {build: ., volumes: ["./src:/src", "./$$etc:/etc/app:z", "model:/model:ro", "/scratch", "shared:/shared"]}
  db:
    image: postgres
    volumes: ["own:/a", "named:/b", "shared:/c", "nfs:/d", {type: bind, source: ./data, target: /e}]
volumes:
  own: {}
  named: {name: production}
  shared: {external: true}
  model: {external: true}
  nfs: {driver_opts: {type: nfs, device: ":/data"}}
`

// The library that merges the two files here is that of Compose.
func TestNoServiceCanWriteToTheUsersData(t *testing.T) {
	file, own := filepath.Join(t.TempDir(), "compose.yaml"), filepath.Join(t.TempDir(), "own.yaml")
	if err := os.WriteFile(file, []byte(mountingFile), 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := readCompose(file, nil, 1)
	if err != nil {
		t.Fatal(err)
	}
	override, err := l.compose.override("run")
	if err == nil {
		err = os.WriteFile(own, override, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	options, err := cli.NewProjectOptions([]string{file, own}, cli.WithName("run"))
	if err != nil {
		t.Fatal(err)
	}
	project, err := options.LoadProject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for name, service := range project.Services {
		if len(service.Volumes) != 5 {
			t.Errorf("%s has the mounts %v, expected five", name, service.Volumes)
		}
		for _, mount := range service.Volumes {
			volume := project.Volumes[mount.Source]
			isOfRun := strings.HasPrefix(volume.Name, "run_") && len(volume.DriverOpts) == 0
			isAnonymous := mount.Type == types.VolumeTypeVolume && mount.Source == ""
			if !mount.ReadOnly && !isOfRun && !isAnonymous {
				t.Errorf("%s can write to %s", name, mount.Source)
			}
			if mount.Target == "/model" && volume.Name != "model" {
				t.Errorf("the volume that is only read became %s", volume.Name)
			}
		}
	}
}
