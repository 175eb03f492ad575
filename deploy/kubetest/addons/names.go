package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/netip"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
	core "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	corelisters "k8s.io/client-go/listers/core/v1"
	discoverylisters "k8s.io/client-go/listers/discovery/v1"
	"k8s.io/utils/ptr"
)

// names is the cluster's DNS. It knows the A records of Services, and of the pods behind headless Services.
type names struct {
	services corelisters.ServiceLister
	slices   discoverylisters.EndpointSliceLister
}

func (n names) serve(ctx context.Context, address string) error {
	socket, err := net.ListenPacket("udp", address)
	if err != nil {
		return fmt.Errorf("listen for DNS: %w", err)
	}
	context.AfterFunc(ctx, func() { socket.Close() })
	packet := make([]byte, 1500)
	for {
		size, from, err := socket.ReadFrom(packet)
		if err != nil {
			return fmt.Errorf("read a DNS question: %w", err)
		}
		var query dnsmessage.Message
		if query.Unpack(packet[:size]) != nil || len(query.Questions) != 1 {
			continue
		}
		answer, err := n.answer(query.ID, query.Questions[0])
		if err == nil {
			_, err = socket.WriteTo(answer, from)
		}
		if err != nil {
			log.Printf("answer %s: %v", from, err)
		}
	}
}

func (n names) answer(id uint16, question dnsmessage.Question) ([]byte, error) {
	reply := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: id, Response: true, Authoritative: true},
		Questions: []dnsmessage.Question{question},
	}
	addresses := n.find(strings.ToLower(question.Name.String()))
	if len(addresses) == 0 {
		reply.RCode = dnsmessage.RCodeNameError
	}
	for _, text := range addresses {
		if address, err := netip.ParseAddr(text); err == nil && address.Is4() && question.Type == dnsmessage.TypeA {
			reply.Answers = append(reply.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET},
				Body:   &dnsmessage.AResource{A: address.As4()},
			})
		}
	}
	return reply.Pack()
}

// find returns the addresses of [POD.]SERVICE.NAMESPACE.svc.cluster.local.
func (n names) find(name string) (addresses []string) {
	name, ours := strings.CutSuffix(name, ".svc.cluster.local.")
	pod, parts := "", strings.Split(name, ".")
	if len(parts) == 3 {
		pod, parts = parts[0], parts[1:]
	}
	if !ours || len(parts) != 2 {
		return nil
	}
	service, err := n.services.Services(parts[1]).Get(parts[0])
	if err != nil {
		return nil
	}
	if pod == "" && service.Spec.ClusterIP != core.ClusterIPNone {
		return service.Spec.ClusterIPs
	}
	selector := labels.Set{discovery.LabelServiceName: service.Name}.AsSelector()
	slices, _ := n.slices.EndpointSlices(service.Namespace).List(selector) // It reads from memory and cannot fail.
	for _, slice := range slices {
		for _, endpoint := range slice.Endpoints {
			if ptr.Deref(endpoint.Conditions.Ready, true) && (pod == "" || pod == ptr.Deref(endpoint.Hostname, "")) {
				addresses = append(addresses, endpoint.Addresses...)
			}
		}
	}
	return addresses
}
