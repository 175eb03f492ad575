package adminapi

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/ister-mq/ister/admin/adminv1"
)

// FuzzRequestJSON reads arbitrary text as the request of each method. What is accepted
// has to survive being written and read again.
func FuzzRequestJSON(f *testing.F) {
	var inputs []protoreflect.MessageDescriptor
	for _, file := range []protoreflect.FileDescriptor{adminv1.File_admin_adminv1_cluster_proto, adminv1.File_admin_adminv1_brokers_proto,
		adminv1.File_admin_adminv1_broker_config_proto,
		adminv1.File_admin_adminv1_topics_proto, adminv1.File_admin_adminv1_operations_proto, adminv1.File_admin_adminv1_access_proto} {
		for s := range file.Services().Len() {
			methods := file.Services().Get(s).Methods()
			for m := range methods.Len() {
				inputs = append(inputs, methods.Get(m).Input())
			}
		}
	}
	codec := jsonCodec{"json"}
	for i, input := range inputs {
		empty, err := codec.Marshal(dynamicpb.NewMessage(input))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(uint8(i), empty)
	}
	f.Add(uint8(0), []byte(`{"name":"/default/a","partitions":1,"config":{"retention.ms":"1"}}`))
	f.Add(uint8(0), []byte(" "))
	f.Add(uint8(0), bytes.Repeat([]byte(`{"a":`), 10_000))
	f.Fuzz(func(t *testing.T, which uint8, text []byte) {
		input := inputs[int(which)%len(inputs)]
		request := dynamicpb.NewMessage(input)
		if codec.Unmarshal(text, request) != nil {
			return
		}
		written, err := codec.Marshal(request)
		if err != nil {
			t.Fatalf("%s: accepted %q and cannot write it: %v", input.FullName(), text, err)
		}
		again := dynamicpb.NewMessage(input)
		if err := codec.Unmarshal(written, again); err != nil || !proto.Equal(request, again) {
			t.Fatalf("%s: %q became %q: %v", input.FullName(), text, written, err)
		}
	})
}
