package load

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestClientOfOneAddressDoesNotNameTheBrokerThatItWants(t *testing.T) {
	client, err := kgo.NewClient(onlyOptions("127.0.0.1:1", nil)...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	versions := client.OptValue(kgo.MaxVersions).(*kversion.Versions)
	if highest, _ := versions.LookupMaxKeyVersion(kmsg.ApiVersions.Int16()); highest >= 5 {
		t.Errorf("it sends ApiVersions %d, and so is sent away by the one broker that it reaches", highest)
	}
}
