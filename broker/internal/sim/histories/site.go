package histories

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/sim/realnode"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	sitesMax, machinesMax = 2, 8
	// readyBound is how long brokers may take to start, and to form a cluster.
	readyBound = 30 * time.Second
)

// site is a cluster with what the operator and the model know of it.
type site struct {
	realnode.Cluster
	name     string
	seeds    int        // how many brokers it began with
	machines []*machine // without those that are gone
	racks    []string   // nil: its brokers have none
	store    *realnode.Store
	// backupChunkBytes is the size of the chunks of its backups.
	backupChunkBytes int
	// outages end what the operator has done to machines and to the store.
	outages []func()
	// slowdowns outlast the outages, and end only when the operator settles the site.
	slowdowns []slowdown
	flood     *flood // nil: there is none
	// damages are what has been done to files since the operator last had the replicas verified.
	damages []*damagedReplica
	// client finds coordinators and the controller.
	client *kgo.Client
	// token is an admin's, tokenFile has it, and login presents it to Kafka's port. They are set if there are ACLs.
	token, tokenFile string
	login            []kgo.Opt

	topics []*topic
	// expected makes the models of topics that a command under way may create, by their full names.
	expected map[string]func() *topic
	// offsetLosses counts how often a command has given up records of the groups' topic.
	offsetLosses int
	// areSchemasLost says that the registry has lost schemas, as a command said it would.
	areSchemasLost bool
	// lostObjects were taken out of the store behind the brokers' backs.
	lostObjects map[string][]byte
	// openPurges are the prefixes that were being emptied when the metadata was lost or put back. Their objects stay.
	openPurges []string
	snapshot   *snapshot
	single     singleCopies
}

// machine is a computer of a site.
type machine struct {
	realnode.Machine
	id     model.NodeID // NoNode until it is a member
	isOut  bool         // off, paused or cut off until the site's outages end
	client *kgo.Client  // sends to this broker alone
	writes int          // of the clients, under way

	// isFull and isBlocked say that its disk is full, and its Kafka port blocked, until the site's outages end.
	isFull, isBlocked bool
}

// newSite starts a cluster.
func (h *history) newSite(brokers int, hasStore bool) *site {
	var store *realnode.Store
	if hasStore {
		store = h.stage.NewStore()
	}
	s := &site{name: h.newName("cluster-"), seeds: brokers, store: store, expected: map[string]func() *topic{}}
	s.single.allowed = map[model.Partition]bool{}
	s.Cluster = h.stage.NewCluster(s.name, brokers, 4<<10<<h.dice.IntN(3))
	if h.has(racks) {
		s.racks = []string{"a", "b", "c"}[:pick(h, []int{2, 3, 3, 3})]
	}
	h.drawLimits(s)
	h.sites = append(h.sites, s)
	isOldFormat := h.has(upgrades) && len(h.sites) == 1
	oldLevel := pick(h, []metadata.Level{metadata.Level1, metadata.Level3, metadata.Level5, metadata.Level6})
	for i := range brokers {
		config := h.newMachine(s).Config()
		if s.racks != nil && i < len(s.racks) {
			config.Rack = s.racks[i]
		}
		if store != nil {
			config.RemoteStore = store.Location // Later brokers learn it from the cluster.
		}
		if isOldFormat {
			config.FormatLevel = int(oldLevel) // The cluster raises itself.
		}
	}
	h.stage.Sayf("operator: %s has %d brokers in the racks %v", s.name, brokers, s.racks)
	for i, m := range s.machines {
		if i > 0 && i == brokers-1 && h.oneIn(8) {
			h.typeTooEarly(s)
		}
		m.On()
	}
	h.waitReady(s)
	h.reconcile(s)
	if h.has(acls) {
		h.logIn(s)
	}
	return s
}

// typeTooEarly types a command while the last seed node has not been started.
func (h *history) typeTooEarly(s *site) {
	h.sleep(2 * time.Second)
	early := h.typeOnce(s, "namespaces", "create", "shop", "--timeout", "3s")
	h.follow(s, early.advice, 0)
}

// newMachine adds a machine that is off.
func (h *history) newMachine(s *site) *machine {
	m := &machine{Machine: s.NewMachine()}
	m.Config().Rack = pick(h, s.racks)
	h.offerMQTT(m)
	if h.has(fullDisks) && h.oneIn(2) {
		m.Config().DiskReserveBytes = reserveBytes
	}
	m.client = h.newClient([]string{m.Config().BrokerAddr}, s.login...)
	s.machines = append(s.machines, m)
	if s.client == nil {
		s.client = h.newClient(s.brokerAddrs())
	}
	if err := s.client.UpdateSeedBrokers(s.brokerAddrs()...); err != nil {
		panic(err) // The addresses are well-formed.
	}
	return m
}

// startJoiner starts a broker with --join in a rack, or in any if that is empty, and returns it once it listens.
func (h *history) startJoiner(s *site, rack string) *machine {
	m := h.newMachine(s)
	if rack != "" {
		m.Config().Rack = rack
	}
	m.On()
	h.within(readyBound, func() string { return lacking(m.Node() != nil) })
	return m
}

// lacking is the answer of a poll whose condition needs no words.
func lacking(holds bool) string {
	if holds {
		return ""
	}
	return "not yet"
}

// waitReady waits until every broker that is not out serves. The health check judges those that do not.
func (h *history) waitReady(s *site) {
	h.within(readyBound, func() string {
		return lacking(!slices.ContainsFunc(s.machines, func(m *machine) bool { return !m.isOut && !m.isReady() }))
	})
}

func (m *machine) isReady() bool {
	n := m.Node()
	if n == nil {
		return false
	}
	isReady, _ := n.Ready()
	return isReady
}

// retire takes a machine away for ever.
func (s *site) retire(m *machine) {
	m.Retire()
	m.client.Close()
	s.machines = xslices.Filter(s.machines, func(other *machine) bool { return other != m })
}

// abandon takes a whole site away for ever.
func (h *history) abandon(s *site) {
	h.hushed(func() {
		h.stage.Sayf("operator: %s is lost", s.name)
		h.endOutages(s)
		h.endSlowdowns(s)
		for _, t := range s.topics {
			h.detachFollowers(t)
		}
		s.close()
		h.sites = xslices.Filter(h.sites, func(other *site) bool { return other != s })
	})
}

func (s *site) close() {
	for _, m := range s.machines {
		s.retire(m)
	}
	s.client.Close()
}

// pickSite draws a site, and prefers the oldest, which has seen most.
func (h *history) pickSite() *site {
	if h.oneIn(3) {
		return pick(h, h.sites)
	}
	return h.sites[0]
}

func (s *site) brokerAddrs() []string {
	return xslices.Map(s.machines, func(m *machine) string { return m.Config().BrokerAddr })
}

// up are the machines that are not out.
func (s *site) up() []*machine {
	return xslices.Filter(s.machines, func(m *machine) bool { return !m.isOut })
}

// isTroubled reports an outage or a slowdown, during which commands may fail.
func (s *site) isTroubled() bool { return len(s.outages)+len(s.slowdowns) > 0 }

// machineOf is nil for a node whose machine is gone.
func (s *site) machineOf(id model.NodeID) *machine {
	m, _ := xslices.Find(s.machines, func(m *machine) bool { return m.id == id && id != model.NoNode })
	return m
}

// pickBroker draws the id of a broker, as a command takes it.
func (h *history) pickBroker(s *site) string {
	if n := pick(h, s.Image().SortedNodes()); n != nil {
		return fmt.Sprint(n.ID)
	}
	return "1"
}

// voters are those that the broker with the newest metadata knows.
func (s *site) voters() (voters []model.NodeID) {
	var newest model.Revision
	for _, m := range s.up() {
		if n := m.Node(); n != nil && n.Image().Revision > newest {
			newest, voters = n.Image().Revision, n.Voters()
		}
	}
	return voters
}

// keepsQuorum reports whether most voters would be up without some machines.
func (s *site) keepsQuorum(without ...*machine) bool {
	voters := s.voters()
	left := xslices.Count(voters, func(id model.NodeID) bool {
		m := s.machineOf(id)
		return m != nil && !m.isOut && !slices.Contains(without, m)
	})
	return 2*left > len(voters)
}

// takeOut has a machine be out until the site's outages end. begin makes it so, and returns how that ends.
func (h *history) takeOut(s *site, m *machine, begin func() (end func())) {
	m.isOut = true
	var end func()
	h.yield(func() { end = begin() })
	s.outages = append(s.outages, func() {
		end()
		m.isOut = false
	})
}

// stop ends a machine's broker until the site's outages end.
func (h *history) stop(s *site, m *machine, isOrderly bool) {
	h.stage.Sayf("operator: stops %v (in order: %v)", m, isOrderly)
	h.takeOut(s, m, func() func() {
		m.Stop(isOrderly)
		return m.On
	})
}

func (h *history) endOutages(s *site) {
	if len(s.outages) > 0 {
		h.stage.Sayf("operator: ends the outages of %s", s.name)
	}
	for _, end := range s.outages {
		end()
	}
	s.outages = nil
}

// endLastOutage ends the outage that began last, and leaves the others.
func (s *site) endLastOutage() {
	last := len(s.outages) - 1
	s.outages[last]()
	s.outages = s.outages[:last]
}

// restart stops a broker that is up in order, and starts it again.
func (h *history) restart(s *site, m *machine) {
	h.stop(s, m, true)
	s.endLastOutage()
	h.waitReady(s)
}

// whileStopped stops every broker in order, calls work, and starts them again.
func (h *history) whileStopped(s *site, work func()) {
	h.endOutages(s)
	inParallel(h, s.machines, func(m *machine) { h.stop(s, m, true) })
	work()
	h.endOutages(s)
	h.waitReady(s)
}
