package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	core "k8s.io/api/core/v1"
	storage "k8s.io/api/storage/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
)

const (
	className       = "local"
	provisionerName = "ister-mq.io/kubetest"
	reconcileEvery  = 250 * time.Millisecond
)

// provisioner is the default storage class. It makes a directory for each claim, and deletes it after the claim.
type provisioner struct {
	client  kubernetes.Interface
	dir     string
	claims  corelisters.PersistentVolumeClaimLister
	volumes corelisters.PersistentVolumeLister
}

func (p provisioner) run(ctx context.Context) error {
	class := &storage.StorageClass{
		ObjectMeta: meta.ObjectMeta{
			Name:        className,
			Annotations: map[string]string{"storageclass.kubernetes.io/is-default-class": "true"},
		},
		Provisioner:       provisionerName,
		VolumeBindingMode: new(storage.VolumeBindingWaitForFirstConsumer),
	}
	if _, err := p.client.StorageV1().StorageClasses().Create(ctx, class, meta.CreateOptions{}); err != nil {
		return fmt.Errorf("create the storage class: %w", err)
	}
	wait.UntilWithContext(ctx, p.reconcile, reconcileEvery)
	return ctx.Err()
}

func (p provisioner) reconcile(ctx context.Context) {
	claims, claimsErr := p.claims.List(labels.Everything())
	volumes, volumesErr := p.volumes.List(labels.Everything())
	err := errors.Join(claimsErr, volumesErr)
	for _, claim := range claims {
		if node := claim.Annotations["volume.kubernetes.io/selected-node"]; node != "" && claim.Spec.VolumeName == "" {
			err = errors.Join(err, p.create(ctx, claim, node))
		}
	}
	for _, volume := range volumes {
		if volume.Status.Phase == core.VolumeReleased && volume.DeletionTimestamp == nil {
			err = errors.Join(err, os.RemoveAll(filepath.Join(p.dir, volume.Name)),
				p.client.CoreV1().PersistentVolumes().Delete(ctx, volume.Name, meta.DeleteOptions{}))
		}
	}
	if err != nil {
		log.Printf("reconcile the volumes: %v", err)
	}
}

// create makes a local volume that belongs to root. As with a real disk, a pod can write to it only by its fsGroup.
func (p provisioner) create(ctx context.Context, claim *core.PersistentVolumeClaim, node string) error {
	name := "pvc-" + string(claim.UID)
	if _, err := p.volumes.Get(name); err == nil {
		return nil
	}
	path := filepath.Join(p.dir, name)
	if err := os.MkdirAll(path, 0o755); err != nil {
		return err
	}
	onNode := []core.NodeSelectorTerm{{MatchExpressions: []core.NodeSelectorRequirement{
		{Key: core.LabelHostname, Operator: core.NodeSelectorOpIn, Values: []string{node}},
	}}}
	_, err := p.client.CoreV1().PersistentVolumes().Create(ctx, &core.PersistentVolume{
		ObjectMeta: meta.ObjectMeta{Name: name},
		Spec: core.PersistentVolumeSpec{
			StorageClassName:       className,
			Capacity:               claim.Spec.Resources.Requests,
			AccessModes:            claim.Spec.AccessModes,
			ClaimRef:               &core.ObjectReference{Namespace: claim.Namespace, Name: claim.Name, UID: claim.UID},
			PersistentVolumeSource: core.PersistentVolumeSource{Local: &core.LocalVolumeSource{Path: path}},
			NodeAffinity:           &core.VolumeNodeAffinity{Required: &core.NodeSelector{NodeSelectorTerms: onNode}},
		},
	}, meta.CreateOptions{})
	return err
}
