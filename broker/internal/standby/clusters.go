package standby

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// Cluster is how to reach another cluster.
type Cluster struct {
	Brokers []string `yaml:"brokers"` // each host:port
	// TLS is implied by a file: CAFile has the certificates that its brokers are trusted by, CertificateFile the own one with its key.
	TLS             bool   `yaml:"tls"`
	CAFile          string `yaml:"ca_file"`
	CertificateFile string `yaml:"certificate_file"`
	User            string `yaml:"user"`
	Password        string `yaml:"password"`
	Mechanism       string `yaml:"mechanism"` // SCRAM-SHA-256 when empty, SCRAM-SHA-512 or PLAIN
	// CommandConfig is the properties file of a Java or librdkafka client, in place of all fields but Brokers.
	CommandConfig string `yaml:"command_config"`

	properties [sha256.Size]byte // of that file, so that a change to it is seen
}

// findCluster reads how to reach a cluster, which is named by its brokers or by its name in the file.
func findCluster(file, name string) (Cluster, error) {
	if strings.Contains(name, ":") {
		return Cluster{Brokers: strings.Split(name, ",")}, nil
	}
	if file == "" {
		return Cluster{}, fmt.Errorf("cluster %q is not known: start this broker with --clusters-file", name)
	}
	raw, err := readPrivate(file)
	if err != nil {
		return Cluster{}, fmt.Errorf("read the file of clusters: %w", err)
	}
	all := map[string]Cluster{}
	if err := userinput.DecodeYAML(raw, &all); err != nil {
		return Cluster{}, fmt.Errorf("read %s: %w", file, err)
	}
	c, isKnown := all[name]
	if !isKnown || len(c.Brokers) == 0 && c.CommandConfig == "" {
		return c, fmt.Errorf("%s has no cluster %q with brokers", file, name)
	}
	if c.CommandConfig == "" {
		return c, nil
	}
	if c.TLS || c.CAFile+c.CertificateFile+c.User+c.Password+c.Mechanism != "" {
		return c, fmt.Errorf("%s: cluster %q has command_config, which goes only with brokers", file, name)
	}
	if raw, err = readPrivate(c.CommandConfig); err != nil {
		return c, fmt.Errorf("read command_config of cluster %q: %w", name, err)
	}
	c.properties = sha256.Sum256(raw)
	return c, nil
}

func readPrivate(file string) ([]byte, error) {
	info, err := os.Stat(file)
	if err != nil {
		return nil, err
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		return nil, fmt.Errorf("%s has passwords, and others may read it (%v); correct that with: chmod 600 %[1]s", file, mode)
	}
	return userinput.ReadFile(file, userinput.FileBytesMax)
}

func (c Cluster) login() (login kafkalogin.Login, err error) {
	if c.CommandConfig != "" {
		login, err = kafkalogin.Read(c.CommandConfig)
	} else if c.TLS || c.CAFile != "" || c.CertificateFile != "" {
		login.TLS, err = certs.ClientConfig(c.CAFile, c.CertificateFile)
	}
	if err == nil && c.User != "" {
		login.SASL, err = kafkalogin.Password(c.Mechanism, c.User, c.Password)
	}
	if login = login.At(c.Brokers...); err == nil && len(login.Brokers) == 0 {
		err = fmt.Errorf("it has no brokers, and %s has no bootstrap.servers", c.CommandConfig)
	}
	return login, err
}

// options connect a client, through dial if that is not nil.
func (c Cluster) options(dial peer.Dial) ([]kgo.Opt, error) {
	login, err := c.login()
	if err != nil {
		return nil, err
	}
	if dial != nil && login.TLS == nil {
		login.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			return dial(ctx, network, address)
		}
	}
	return login.Options(kgo.DialTimeout(dialTimeout)), nil
}
