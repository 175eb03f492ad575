// Command addons gives the test cluster the two things that Kubernetes leaves to others: names and volumes.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

func main() {
	address := flag.String("dns", "", "address at which names are answered")
	dir := flag.String("volumes", "", "directory that holds the volumes")
	flag.Parse()
	log.Fatal(run(context.Background(), *address, *dir))
}

func run(ctx context.Context, address, dir string) error {
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	if err != nil {
		return fmt.Errorf("read the kubeconfig: %w", err)
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return fmt.Errorf("connect to Kubernetes: %w", err)
	}
	watched := informers.NewSharedInformerFactory(client, 0)
	core := watched.Core().V1()
	n := names{services: core.Services().Lister(), slices: watched.Discovery().V1().EndpointSlices().Lister()}
	p := provisioner{
		client:  client,
		dir:     dir,
		claims:  core.PersistentVolumeClaims().Lister(),
		volumes: core.PersistentVolumes().Lister(),
	}
	group, ctx := errgroup.WithContext(ctx)
	watched.Start(ctx.Done())
	watched.WaitForCacheSync(ctx.Done())
	group.Go(func() error { return n.serve(ctx, address) })
	group.Go(func() error { return p.run(ctx) })
	return group.Wait()
}
