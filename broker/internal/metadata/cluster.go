package metadata

import (
	"cmp"
	"fmt"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&FormCluster{}, "form_cluster", ControllerOnly)
	registerRecord(&ClusterFormed{}, "cluster_formed")
}

// FormCluster writes the first image: the cluster id and the nodes that form
// it, all active (fenced until they register).
type FormCluster struct {
	Cluster model.ClusterID `json:"cluster"`
	Nodes   []NewNode       `json:"nodes"`
	Level   Level           `json:"level,omitempty"` // 0: the newest
	Voters  int             `json:"voters,omitempty"`
	// Security is how the first nodes have found each other. With it, the first admin switches authorization on.
	Security *Security `json:"security,omitempty"`
}

func (c *FormCluster) decide(im *Image, env Env) (Decision, error) {
	if im.Cluster == c.Cluster {
		return Decision{}, nil
	}
	if im.Cluster != "" {
		return Decision{}, refusal.New(refusal.WrongCluster, string(im.Cluster),
			fmt.Sprintf("this is cluster %s, it cannot be formed again as %s", im.Cluster, c.Cluster), "check --seed-nodes and --data-dir")
	}
	level := cmp.Or(c.Level, LevelNewest)
	d := Decision{Records: []Record{&ClusterFormed{Cluster: c.Cluster, Level: level}}}
	for _, n := range c.Nodes {
		d.Records = append(d.Records, &NodeChanged{Node: &Node{
			ID: n.ID, Incarnation: n.Incarnation, State: NodeActive, Fenced: true,
			Endpoints: n.Endpoints, Rack: n.Rack, Version: n.Version, Levels: n.Levels, Key: n.Key,
		}})
	}
	if err := c.Security.check(); err != nil {
		return Decision{}, err
	}
	if c.Security != nil {
		d.Records = append(d.Records, &SecurityChanged{Security: c.Security})
		d.Records = append(d.Records, &TokenChanged{Token: access.BootstrapToken(env.Now)})
	}
	d.Records = append(d.Records, &NamespaceCreated{Namespace: &Namespace{Name: model.DefaultNamespace, CreatedAt: env.Now}})
	return im.handVoters(d, c.Voters), nil
}

// ClusterFormed opens the log of a new cluster.
type ClusterFormed struct {
	Cluster model.ClusterID `json:"cluster"`
	Level   Level           `json:"level,omitempty"` // absent: Level1
}

func (r *ClusterFormed) apply(d *draft) {
	im := d.image
	im.Cluster, im.Level = r.Cluster, max(r.Level, Level1)
}
